#pragma once
// Reads the CPU time of each thread of this process.

#include <cstdint>
#include <filesystem>
#include <fstream>
#include <map>
#include <string>
#include <utility>

namespace klamm::bench {

/// Nanoseconds, by a thread's id and name.
using ThreadTimes = std::map<std::pair<std::string, std::string>, std::int64_t>;

inline ThreadTimes readThreadTimes() {
  ThreadTimes times;
  for (const auto& task : std::filesystem::directory_iterator("/proc/self/task")) {
    std::ifstream comm(task.path() / "comm"), schedstat(task.path() / "schedstat");
    std::string name;
    std::int64_t nanos = 0;
    if (std::getline(comm, name) && schedstat >> nanos) times[{task.path().filename(), name}] = nanos;
  }
  return times;
}

/// Returns a JSON list with the name of each thread in `end`, and its nanoseconds since `begin`.
inline std::string threadTimesAsJson(const ThreadTimes& begin, const ThreadTimes& end) {
  std::string text;
  for (const auto& [thread, nanos] : end) {
    const std::int64_t used = nanos - (begin.contains(thread) ? begin.at(thread) : 0);
    text += (text.empty() ? "[\"" : ", [\"") + thread.second + "\", " + std::to_string(used) + "]";
  }
  return "[" + text + "]";
}

}  // namespace klamm::bench

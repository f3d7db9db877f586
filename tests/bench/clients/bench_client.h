#pragma once
// Shared by the C++ benchmark clients: command line, payload, open-loop schedule and JSON output.

#include <time.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <fstream>
#include <iterator>
#include <map>
#include <random>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace klamm::bench {

using Clock = std::chrono::steady_clock;
using Nanos = std::chrono::nanoseconds;

/// Ends the process at once, because other threads may be blocked in the client.
[[noreturn]] inline void exitWithError(std::string_view reason) {
  std::fprintf(stderr, "%.*s\n", static_cast<int>(reason.size()), reason.data());
  std::_Exit(1);
}

/// Parses "--name value" pairs, and any number of client settings given as "--set key=value".
class Arguments {
 public:
  Arguments(int count, char** words) {
    if (count < 2)
      throw std::runtime_error(
          "usage: PROGRAM produce|consume|strings|latency|end-to-end --bootstrap HOST:PORT --topic TOPIC ...");
    mode_ = words[1];
    for (int at = 2; at + 1 < count; at += 2) {
      const std::string_view name = words[at];
      const std::string value = words[at + 1];
      const std::size_t equals = value.find('=');
      if (name == "--set" && equals != std::string::npos)
        settings_.emplace_back(value.substr(0, equals), value.substr(equals + 1));
      else
        values_[std::string(name.substr(name.rfind('-', 1) + 1))] = value;
    }
  }
  [[nodiscard]] const std::string& mode() const noexcept { return mode_; }
  [[nodiscard]] const std::vector<std::pair<std::string, std::string>>& settings() const noexcept { return settings_; }
  [[nodiscard]] const std::string& text(const std::string& name) const {
    const auto found = values_.find(name);
    if (found == values_.end()) throw std::runtime_error("--" + name + " is required");
    return found->second;
  }
  [[nodiscard]] bool has(const std::string& name) const { return values_.contains(name); }
  [[nodiscard]] std::int64_t number(const std::string& name) const { return std::stoll(text(name)); }
  [[nodiscard]] std::int64_t numberOr(const std::string& name, std::int64_t otherwise) const {
    return has(name) ? number(name) : otherwise;
  }

 private:
  std::string mode_;
  std::map<std::string, std::string> values_;
  std::vector<std::pair<std::string, std::string>> settings_;
};

/// Picks random lines from a file, as Kafka's own tool does. Threading: one thread.
class Payload {
 public:
  explicit Payload(const std::string& path) {
    std::ifstream file(path, std::ios::binary);
    for (std::string line; std::getline(file, line);) lines_.push_back(line);
    if (lines_.empty()) throw std::runtime_error("no payload in " + path);
  }
  /// Picks one line ahead and prefetches it, as producer-perf-test does, so that no client stalls on cache misses.
  [[nodiscard]] const std::string& next() {
    const std::string& line = lines_[picked_];
    picked_ = random_() % lines_.size();
    constexpr std::size_t cacheLine = 64;
    for (std::size_t at = 0; at < std::min(lines_[picked_].size(), 4 * cacheLine); at += cacheLine)
      __builtin_prefetch(lines_[picked_].data() + at);
    return line;
  }

 private:
  std::minstd_rand random_{1};
  std::vector<std::string> lines_;
  std::size_t picked_ = 0;
};

/// Record n is due n/rate seconds after the start, regardless of earlier records. Threading: one thread.
class Schedule {
 public:
  explicit Schedule(double rate) : start_(Clock::now() + std::chrono::milliseconds(20)), step_(1e9 / rate) {}
  /// Waits until record `n` is due, and returns that time.
  Clock::time_point await(std::int64_t n) const {
    const auto due = start_ + Nanos(static_cast<std::int64_t>(static_cast<double>(n) * step_));
    const auto since = due.time_since_epoch();
    const timespec at{static_cast<time_t>(since / std::chrono::seconds(1)),
                      static_cast<long>((since % std::chrono::seconds(1)).count())};
    while (Clock::now() < due) ::clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &at, nullptr);
    return due;
  }

 private:
  Clock::time_point start_;
  double step_;
};

/// Collects two latencies per record: from its due time and from its send call. Threading: one thread at a time.
class Latencies {
 public:
  explicit Latencies(std::int64_t count) {
    due_.reserve(static_cast<std::size_t>(count));
    sent_.reserve(static_cast<std::size_t>(count));
  }
  void add(Clock::time_point due, Clock::time_point sent) {
    const auto now = Clock::now();
    due_.push_back((now - due).count());
    sent_.push_back((now - sent).count());
  }
  [[nodiscard]] std::size_t count() const noexcept { return due_.size(); }
  void print(const std::map<std::string, double>& otherFigures = {}) {
    std::printf("{\"records\": %zu", due_.size());
    for (const auto& [name, figure] : otherFigures) std::printf(", \"%s\": %.2f", name.c_str(), figure);
    printPercentiles("", due_);
    printPercentiles("call_", sent_);
    std::printf("}\n");
  }

 private:
  static void printPercentiles(const char* prefix, std::vector<std::int64_t>& latencies) {
    std::sort(latencies.begin(), latencies.end());
    const auto at = [&latencies](double share) {
      if (latencies.empty()) return 0.0;
      const auto index = static_cast<std::size_t>(share * static_cast<double>(latencies.size()));
      return static_cast<double>(latencies[std::min(index, latencies.size() - 1)]) / 1000.0;
    };
    std::printf(", \"%sp50_us\": %.1f, \"%sp99_us\": %.1f, \"%sp999_us\": %.1f, \"%smax_us\": %.1f", prefix, at(0.5),
                prefix, at(0.99), prefix, at(0.999), prefix, at(1.0));
  }
  std::vector<std::int64_t> due_;
  std::vector<std::int64_t> sent_;
};

/// Prints the CPU time of all threads in ns per record. `work` returns its number of records, which must be --count.
template <class Work>
void printCpuPerRecord(const Arguments& arguments, Work work) {
  const std::clock_t start = std::clock();
  const auto records = static_cast<std::int64_t>(work());
  if (records != arguments.number("count")) throw std::runtime_error(std::to_string(records) + " records were read");
  std::printf("%.1f\n",
              1e9 * static_cast<double>(std::clock() - start) / CLOCKS_PER_SEC / static_cast<double>(records));
}

/// Prints the CPU time of all threads for the first record to each of --count topics: TOPIC-1, TOPIC-2, ...
template <class Send, class Flush>
void timeFirstSends(const Arguments& arguments, Send send, Flush flush) {
  const std::string prefix = arguments.text("topic") + "-";
  send(prefix + "0");  // connects, which would otherwise count as a cost of the topics
  flush();
  const std::clock_t start = std::clock();
  for (std::int64_t n = 1, count = arguments.number("count"); n <= count; ++n) send(prefix + std::to_string(n));
  flush();
  std::printf("{\"cpu_ms\": %.2f}\n", 1e3 * static_cast<double>(std::clock() - start) / CLOCKS_PER_SEC);
}

using Modes = std::map<std::string, void (*)(const Arguments&)>;

/// The body of main(). Returns the exit code.
inline int runProgram(const char* name, int count, char** words, const Modes& modes) {
  try {
    const Arguments arguments(count, words);
    if (!modes.contains(arguments.mode())) throw std::runtime_error("unknown mode " + arguments.mode());
    modes.at(arguments.mode())(arguments);
    return 0;
  } catch (const std::exception& error) {
    std::fprintf(stderr, "%s: %s\n", name, error.what());
    return 1;
  }
}

}  // namespace klamm::bench

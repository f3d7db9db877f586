#include "client/stderr_log.h"

#include <fmt/format.h>
#include <unistd.h>

#include "base/mutex.h"
#include "base/never_destroyed.h"
#include "base/process.h"

namespace klamm::client {
namespace {

constexpr Duration kPause = std::chrono::minutes(1);
constexpr std::size_t kRemembered = 1000;

/// Threading: any thread.
class StderrSink {
 public:
  void write(std::string_view line) {
    const MutexLock lock(mutex_);
    const std::string text = filter_.pass(line, systemClock().now());
    if (text.empty()) return;
    const WithoutSigpipe held;  // standard error may be a pipe that nobody reads
    const std::string whole = "klamm: " + text + "\n";
    [[maybe_unused]] const auto written = ::write(STDERR_FILENO, whole.data(), whole.size());
  }

 private:
  Mutex mutex_;
  RepeatFilter filter_ KLAMM_GUARDED_BY(mutex_);
};

}  // namespace

std::string RepeatFilter::pass(std::string_view line, TimePoint now) {
  if (seen_.size() > kRemembered) seen_.clear();
  auto at = seen_.find(line);
  if (at == seen_.end()) at = seen_.emplace(line, Seen{}).first;
  Seen& seen = at->second;
  if (now < seen.again) {
    ++seen.heldBack;
    return {};
  }
  seen.again = now + kPause;
  const int heldBack = std::exchange(seen.heldBack, 0);
  return heldBack == 0 ? std::string(line) : fmt::format("{} (repeated {} more times)", line, heldBack);
}

Log stderrLog() {
  static NeverDestroyed<StderrSink> sink;
  static NeverDestroyed<Log> log([](LogLevel, std::string_view line) { (*sink).write(line); }, LogLevel::Warn);
  return *log;
}

}  // namespace klamm::client

#include "client/logging/stderr_log.h"

#include <unistd.h>

#include <iterator>
#include <utility>

#include "base/fork_guard.h"
#include "base/format.h"
#include "base/mutex.h"
#include "base/never_destroyed.h"
#include "base/peer_text.h"
#include "base/platform/system.h"
#include "base/process.h"
#include "base/text.h"
#include "base/time_text.h"
#include "client/logging/sanitized_log.h"

namespace klamm::client {
namespace {

constexpr Duration kPause = std::chrono::minutes(1);
constexpr std::size_t kRemembered = 1000;

constexpr std::string_view kLevelNames[] = {"debug", "info", "warn", "error"};

void writeWhole(const std::string& text) {
  const WithoutSigpipe held;  // standard error may be a pipe that nobody reads
  [[maybe_unused]] const auto written = ::write(STDERR_FILENO, text.data(), text.size());
}

struct SharedFilter {
  Mutex mutex;
  RepeatFilter filter KLAMM_GUARDED_BY(mutex);
};

/// A forked child needs this lock too, so nothing that may block runs under it.
std::string unlessRepeated(std::string_view line) {
  const ForkGuard noFork;
  static NeverDestroyed<SharedFilter> instance;
  SharedFilter& shared = *instance;
  const MutexLock lock(shared.mutex);
  return shared.filter.pass(line, systemClock().now());
}

}  // namespace

std::string RepeatFilter::pass(std::string_view line, TimePoint now) {
  if (histories_.size() > kRemembered) histories_.clear();
  auto at = histories_.find(line);
  if (at == histories_.end()) at = histories_.emplace(line, LineHistory{}).first;
  LineHistory& history = at->second;
  if (now < history.quietUntil) {
    ++history.suppressed;
    return {};
  }
  history.quietUntil = now + kPause;
  const int suppressed = std::exchange(history.suppressed, 0);
  return suppressed == 0 ? std::string(line) : formatted("{} (repeated {} more times)", line, suppressed);
}

std::optional<LogLevel> parseLogLevel(std::string_view text) {
  const std::string name = lowerCase(text);
  for (std::size_t level = 0; level < std::size(kLevelNames); ++level) {
    if (name == kLevelNames[level]) return static_cast<LogLevel>(level);
  }
  return name == "warning" ? std::optional(LogLevel::Warn) : std::nullopt;
}

std::optional<LogLevel> requestedLogLevel() {
  static const std::optional<LogLevel> level = []() -> std::optional<LogLevel> {
    const char* text = platform::trustedVariable("KLAMM_LOG");
    if (text == nullptr || *text == '\0') return std::nullopt;
    const auto parsed = parseLogLevel(text);
    if (!parsed)
      writeWhole(formatted("klamm: KLAMM_LOG={} is ignored: use debug, info, warn or error\n", printableText(text)));
    return parsed;
  }();
  return level;
}

void writeToStderr(LogLevel level, std::string_view line, std::string_view clientId) {
  // The filter ignores the client, or a program that creates a client for each request could flood its log.
  const std::string text = level >= LogLevel::Warn ? unlessRepeated(line) : std::string(line);
  if (text.empty()) return;
  std::string client = clientId.empty() ? "" : printableText(clientId) + ": ";
  if (text.starts_with(client)) client.clear();  // the line of a request would name its client twice
  writeWhole(formatted("klamm: {}Z {}: {}{}\n", dateTimeText(systemClock().wallMillis(), 3).value_or(""),
                       kLevelNames[static_cast<std::size_t>(level)], client, text));
}

Log stderrLog(std::string clientId) {
  auto write = [id = std::move(clientId)](LogLevel level, std::string_view line) { writeToStderr(level, line, id); };
  return sanitizedLog(std::move(write), requestedLogLevel().value_or(LogLevel::Warn));
}

}  // namespace klamm::client

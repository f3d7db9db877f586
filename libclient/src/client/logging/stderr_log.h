#pragma once
// The default client log, which writes to standard error.

#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "base/logging.h"

namespace klamm::client {

/// Passes each distinct line at most once a minute, with a count of suppressed repeats. Threading: one at a time.
class RepeatFilter {
 public:
  /// Returns the line to print, or an empty string to suppress it.
  [[nodiscard]] std::string pass(std::string_view line, TimePoint now);

 private:
  struct LineHistory {
    TimePoint quietUntil = {};
    int suppressed = 0;
  };
  std::map<std::string, LineHistory, std::less<>> histories_;
};

/// Parses a value of KLAMM_LOG, in any case.
[[nodiscard]] std::optional<LogLevel> parseLogLevel(std::string_view text);
/// Returns the level in the environment variable KLAMM_LOG. The first call reads it, and reports an invalid value.
[[nodiscard]] std::optional<LogLevel> requestedLogLevel();
/// Writes a line of any level, after the time, the level and the client's id if it has one. Warnings and errors pass
/// through one RepeatFilter for the whole process.
void writeToStderr(LogLevel level, std::string_view line, std::string_view clientId = {});
/// Returns a client's default log. Its level is that of KLAMM_LOG, or Warn.
[[nodiscard]] Log stderrLog(std::string clientId = {});

}  // namespace klamm::client

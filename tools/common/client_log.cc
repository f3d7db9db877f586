#include "common/client_log.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "client/logging/stderr_log.h"

namespace klamm::tools {

Config withWarnings(Config config, LogSink warn) {
  const auto level = client::requestedLogLevel();
  if (!level) return std::move(config).setLogger(std::move(warn), LogLevel::Warn);
  auto sink = [warn = std::move(warn), least = *level](LogLevel lineLevel, std::string_view line) {
    if (warn && lineLevel >= LogLevel::Warn)
      warn(lineLevel, line);
    else if (lineLevel >= least)
      client::writeToStderr(lineLevel, line);
  };
  return std::move(config).setLogger(std::move(sink), std::min(*level, LogLevel::Warn));
}

}  // namespace klamm::tools

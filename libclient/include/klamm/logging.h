#pragma once
// Client logging. Warnings and errors go to standard error unless you set a sink with Config::setLogger.

#include <klamm/detail/cxx23.h>

#include <klamm/callback.h>

#include <string_view>

namespace klamm {

enum class LogLevel { Debug, Info, Warn, Error };

/// Receives formatted log lines, without a newline:
///
///     config.setLogger([](klamm::LogLevel, std::string_view line) { std::cerr << line << '\n'; });
///
/// Threading: may be called from several threads at once. Must not block for long or call the client.
using LogSink = Callback<void(LogLevel, std::string_view line)>;

}  // namespace klamm

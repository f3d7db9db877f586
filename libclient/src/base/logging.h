#pragma once
// Logging. Each client or broker passes its own sink to its components.

#include <klamm/detail/cancellation.h>
#include <klamm/logging.h>

#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "base/format.h"

namespace klamm {

class HealthBoard;

/// A handle to a log sink. Copies share the sink. If the sink throws or memory runs out, the line is dropped and the
/// caller continues. Threading: any thread.
class Log {
 public:
  Log() = default;
  explicit Log(LogSink sink, LogLevel threshold = LogLevel::Info)
      : sink_(std::make_shared<const LogSink>(std::move(sink))), threshold_(threshold) {}

  [[nodiscard]] bool enabled(LogLevel level) const noexcept { return sink_ && *sink_ && level >= threshold_; }

  /// A client's log also leads to its HealthBoard, so that all code that can warn can report a problem.
  void setHealthBoard(std::shared_ptr<HealthBoard> board) noexcept { healthBoard_ = std::move(board); }
  [[nodiscard]] HealthBoard* healthBoard() const noexcept { return healthBoard_.get(); }

  template <class... Args>
  void debug(std::format_string<Args...> format, Args&&... args) const {
    line(LogLevel::Debug, format, std::forward<Args>(args)...);
  }
  template <class... Args>
  void info(std::format_string<Args...> format, Args&&... args) const {
    line(LogLevel::Info, format, std::forward<Args>(args)...);
  }
  template <class... Args>
  void warn(std::format_string<Args...> format, Args&&... args) const {
    line(LogLevel::Warn, format, std::forward<Args>(args)...);
  }
  template <class... Args>
  void error(std::format_string<Args...> format, Args&&... args) const {
    line(LogLevel::Error, format, std::forward<Args>(args)...);
  }

 private:
  template <class... Args>
  void line(LogLevel level, std::format_string<Args...> format, Args&&... args) const noexcept {
    if (!enabled(level)) return;
    const detail::CancellationGuard noCancel;
    try {
      (*sink_)(level, formatted(format, std::forward<Args>(args)...));
    } catch (...) {
    }
  }
  std::shared_ptr<const LogSink> sink_;
  std::shared_ptr<HealthBoard> healthBoard_;
  LogLevel threshold_ = LogLevel::Info;
};

}  // namespace klamm

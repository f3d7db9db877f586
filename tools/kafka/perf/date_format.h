#pragma once
// The numeric patterns of java.text.SimpleDateFormat.

#include <chrono>
#include <string>
#include <string_view>

namespace klamm::tools {

/// Formats local time. A pattern consists of the letters y M d H m s S, quoted text and punctuation, e.g. "yyyy-MM-dd
/// HH:mm:ss:SSS". Threading: immutable.
class DateFormat {
 public:
  /// Throws UsageError for any other letter.
  explicit DateFormat(std::string pattern);
  [[nodiscard]] std::string format(std::chrono::system_clock::time_point time) const;

 private:
  std::string pattern_;
};

}  // namespace klamm::tools

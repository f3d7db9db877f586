#pragma once
// std::format, compiled once. Each source that calls std::format itself gets 100 kB of code, and takes twice as long to
// optimize.

#include <format>
#include <string>
#include <string_view>

namespace klamm {

/// Runs std::vformat, and adds the result to `text`.
void appendArguments(std::string& text, std::string_view format, std::format_args arguments);
[[nodiscard]] std::string formatArguments(std::string_view format, std::format_args arguments);

/// Works like std::format. Note that "{}" prints 100000.0 as "1e+05"; see float_text.h.
template <class... Args>
[[nodiscard]] std::string formatted(std::format_string<Args...> format, Args&&... args) {
  return formatArguments(format.get(), std::make_format_args(args...));
}

template <class... Args>
void appendFormatted(std::string& text, std::format_string<Args...> format, Args&&... args) {
  appendArguments(text, format.get(), std::make_format_args(args...));
}

/// Formats each item with "{}", and puts `separator` between them.
template <class Range>
[[nodiscard]] std::string joinedWith(Range&& items, std::string_view separator) {
  std::string text;
  std::string_view before;
  for (const auto& item : items) {
    appendFormatted(text, "{}{}", before, item);
    before = separator;
  }
  return text;
}

}  // namespace klamm

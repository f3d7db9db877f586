#pragma once
// Shortens a peer's text for messages and logs.

#include <algorithm>
#include <cstddef>
#include <string>
#include <string_view>

namespace klamm {

/// Truncates text to `maxBytes` bytes, ending it with "..." if shortened. Keeps control characters, which the log
/// escapes.
[[nodiscard]] inline std::string shortened(std::string_view text, std::size_t maxBytes = 100) {
  if (text.size() <= maxBytes) return std::string(text);
  std::size_t end = maxBytes > 3 ? maxBytes - 3 : 0;
  while (end > 0 && (static_cast<unsigned char>(text[end]) & 0xC0) == 0x80) --end;  // do not split a character
  return std::string(text.substr(0, end)).append("...");
}

/// Shortens text and makes it one line of ASCII.
[[nodiscard]] inline std::string printableText(std::string_view text, std::size_t maxBytes = 400) {
  std::string line = shortened(text, maxBytes);
  std::replace_if(line.begin(), line.end(), [](char c) { return c < ' ' || c > '~'; }, ' ');
  return line;
}

}  // namespace klamm

#pragma once
// Helpers for text that people type: configuration keys, values and options. None depends on the locale.

#include <charconv>
#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <system_error>
#include <vector>

namespace klamm {

/// Removes spaces and control characters from both ends, like Java's trim().
[[nodiscard]] std::string_view trimmed(std::string_view text) noexcept;
/// Converts ASCII letters to lower case.
[[nodiscard]] std::string lowerCase(std::string_view text);
/// Splits at commas, trims the entries and drops the empty ones.
[[nodiscard]] std::vector<std::string> splitList(std::string_view text);
/// Like splitList(), but keeps only the first occurrence of each entry.
[[nodiscard]] std::vector<std::string> splitDistinct(std::string_view text);

/// Parses a decimal number with an optional sign. Returns nothing unless the trimmed text is a number that fits in T.
template <class T>
[[nodiscard]] std::optional<T> parseDecimal(std::string_view text) noexcept {
  text = trimmed(text);
  if (text.starts_with('+') && !text.starts_with("+-")) text.remove_prefix(1);
  T value{};
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
  if (error != std::errc() || end != text.data() + text.size()) return std::nullopt;
  return value;
}

/// Returns the candidate closest to `word`, or an empty string if all are more than `maxEdits` away. An edit inserts,
/// deletes or replaces a character, or swaps two neighbours. The first candidate wins a tie.
[[nodiscard]] std::string_view nearestWord(std::string_view word, std::span<const std::string_view> candidates,
                                           std::size_t maxEdits);

}  // namespace klamm

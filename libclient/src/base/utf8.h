#pragma once
// UTF-8 as Kafka's Java classes read it.

#include <string>
#include <string_view>

namespace klamm {

/// Returns true if readUtf8() would leave the text unchanged.
[[nodiscard]] bool isUtf8(std::string_view text) noexcept;

/// Replaces invalid UTF-8 with U+FFFD, as Java does. The longest prefix of a valid sequence becomes one replacement
/// character, and so does a surrogate.
///
///     E2 82 61        ->  FFFD 'a'             a three-byte sequence truncated after two bytes
///     ED A0 80        ->  FFFD                 a surrogate
///     C0 80           ->  FFFD FFFD            no sequence begins with C0 or with 80
[[nodiscard]] std::string readUtf8(std::string_view text);

/// Removes the first character from a text that is not empty, and returns what readUtf8() would make of it.
[[nodiscard]] char32_t takeCodePoint(std::string_view& text) noexcept;

}  // namespace klamm

#pragma once
// Colours, and text that is safe to write to a terminal.

#include <string>
#include <string_view>

namespace klamm::tools {

/// Escapes everything that could control a terminal or reorder its text: C0 characters and DEL (\n, \x1b), C1 and
/// bidirectional controls (\u009b), and invalid UTF-8 (\xff). Backslashes stay, so a second call changes nothing.
[[nodiscard]] std::string printable(std::string_view text);
/// Like printable(), but keeps newlines and tabs.
[[nodiscard]] std::string printableLines(std::string_view text);

enum class Style { Plain, Bold, Dim, Red, Yellow, Green, Cyan };

/// Returns true if `descriptor` is a terminal, NO_COLOR is unset or empty, and TERM is not "dumb".
[[nodiscard]] bool usesColor(int descriptor = 1) noexcept;
/// Wraps `text` in the ANSI codes of a style. The caller checks usesColor(), and makes the text printable first.
[[nodiscard]] std::string styled(std::string_view text, Style style);

}  // namespace klamm::tools

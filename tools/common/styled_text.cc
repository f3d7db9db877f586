#include "common/styled_text.h"

#include <cstdint>
#include <cstdlib>

#include "base/format.h"
#include "base/utf8.h"
#include "common/terminal.h"

namespace klamm::tools {
namespace {

std::uint32_t codePointOf(std::string_view character) { return takeCodePoint(character); }

bool isWideControl(std::uint32_t code) {
  return code <= 0x9F || code == 0x61C || code == 0x200E || code == 0x200F || (code >= 0x2028 && code <= 0x202E) ||
         (code >= 0x2066 && code <= 0x2069);
}

std::size_t utf8LengthOf(unsigned char firstByte) {
  if (firstByte < 0xC0) return 1;
  if (firstByte < 0xE0) return 2;
  if (firstByte < 0xF0) return 3;
  return 4;
}

std::string escapedByte(unsigned char byte) {
  if (byte == '\n') return "\\n";
  if (byte == '\t') return "\\t";
  if (byte == '\r') return "\\r";
  return formatted("\\x{:02x}", byte);
}

std::string escapeControls(std::string_view text, bool keepsLines) {
  std::string result;
  result.reserve(text.size());
  while (!text.empty()) {
    const auto byte = static_cast<unsigned char>(text[0]);
    std::string_view character = text.substr(0, utf8LengthOf(byte));
    if (byte >= 0x80 && !isUtf8(character)) character = text.substr(0, 1);
    text.remove_prefix(character.size());
    if (character.size() > 1 && isWideControl(codePointOf(character)))
      result += formatted("\\u{:04x}", codePointOf(character));
    else if (character.size() > 1 || (byte >= 0x20 && byte < 0x7F) || (keepsLines && (byte == '\n' || byte == '\t')))
      result += character;
    else
      result += escapedByte(byte);
  }
  return result;
}

}  // namespace

std::string printable(std::string_view text) { return escapeControls(text, /*keepsLines=*/false); }

std::string printableLines(std::string_view text) { return escapeControls(text, /*keepsLines=*/true); }

bool usesColor(int descriptor) noexcept {
  const char* const noColor = std::getenv("NO_COLOR");
  const char* const terminal = std::getenv("TERM");
  return isTerminal(descriptor) && (noColor == nullptr || *noColor == 0) &&
         (terminal == nullptr || std::string_view(terminal) != "dumb");
}

std::string styled(std::string_view text, Style style) {
  constexpr int kCodes[] = {0, 1, 2, 31, 33, 32, 36};
  if (style == Style::Plain || text.empty()) return std::string(text);
  return formatted("\033[{}m{}\033[0m", kCodes[static_cast<int>(style)], text);
}

}  // namespace klamm::tools

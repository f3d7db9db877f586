#include "base/utf8.h"

#include <cstddef>
#include <cstdint>
#include <cstring>

namespace klamm {
namespace {

/// The first character of a text, or the invalid bytes that map to one replacement character.
struct Character {
  std::size_t length;
  bool valid;
};

/// Returns the length of the multi-byte sequence that starts with `first`, or 0 if none does.
std::size_t sequenceLength(unsigned char first) noexcept {
  if (first < 0xC2) return 0;
  if (first < 0xE0) return 2;
  if (first < 0xF0) return 3;
  return first < 0xF5 ? 4 : 0;
}

Character characterAt(std::string_view text) noexcept {
  const auto at = [&text](std::size_t i) { return static_cast<unsigned char>(text[i]); };
  const unsigned char first = at(0);
  if (first < 0x80) return {1, true};
  const std::size_t length = sequenceLength(first);
  if (length == 0) return {1, false};
  for (std::size_t i = 1; i < length; ++i) {
    if (i == text.size()) return {i, false};
    const bool overlong = i == 1 && ((first == 0xE0 && at(1) < 0xA0) || (first == 0xF0 && at(1) < 0x90));
    const bool beyond = i == 1 && first == 0xF4 && at(1) >= 0x90;
    if ((at(i) & 0xC0) != 0x80 || overlong || beyond) return {i, false};
  }
  return {length, !(first == 0xED && at(1) >= 0xA0)};
}

/// Counts leading ASCII bytes, eight at a time. Almost all Kafka strings are pure ASCII.
std::size_t asciiPrefix(std::string_view text) noexcept {
  constexpr std::uint64_t kHighBits = 0x8080808080808080ULL;
  std::size_t at = 0;
  for (; at + sizeof(std::uint64_t) <= text.size(); at += sizeof(std::uint64_t)) {
    std::uint64_t eight;
    std::memcpy(&eight, text.data() + at, sizeof eight);
    if ((eight & kHighBits) != 0) break;
  }
  while (at < text.size() && static_cast<unsigned char>(text[at]) < 0x80) ++at;
  return at;
}

}  // namespace

bool isUtf8(std::string_view text) noexcept {
  for (text.remove_prefix(asciiPrefix(text)); !text.empty(); text.remove_prefix(asciiPrefix(text))) {
    const Character character = characterAt(text);
    if (!character.valid) return false;
    text.remove_prefix(character.length);
  }
  return true;
}

std::string readUtf8(std::string_view text) {
  std::string out;
  out.reserve(text.size());
  while (!text.empty()) {
    const Character character = characterAt(text);
    if (character.valid)
      out += text.substr(0, character.length);
    else
      out += "\xEF\xBF\xBD";
    text.remove_prefix(character.length);
  }
  return out;
}

char32_t takeCodePoint(std::string_view& text) noexcept {
  const auto [length, valid] = characterAt(text);
  char32_t code = static_cast<unsigned char>(text[0]) & (length == 1 ? 0x7FU : 0x7FU >> length);
  for (const char byte : text.substr(1, length - 1)) code = code << 6 | (static_cast<unsigned char>(byte) & 0x3FU);
  text.remove_prefix(length);
  return valid ? code : U'\uFFFD';
}

}  // namespace klamm

#include "base/encoding.h"

#include <algorithm>
#include <charconv>
#include <iterator>

#include "base/format.h"

namespace klamm {
namespace {

constexpr std::string_view kBase64Digits = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

/// The value of each character, or -1.
constexpr auto kBase64Values = [] {
  std::array<std::int8_t, 256> values{};
  values.fill(-1);
  for (std::size_t i = 0; i < kBase64Digits.size(); ++i)
    values[static_cast<unsigned char>(kBase64Digits[i])] = static_cast<std::int8_t>(i);
  return values;
}();

constexpr std::size_t kUuidDashes[] = {8, 13, 18, 23};

}  // namespace

std::string toBase64(std::string_view bytes) {
  std::string text((bytes.size() + 2) / 3 * 4, '\0');
  writeBase64(bytes, text.data());
  return text;
}

char* writeBase64(std::string_view bytes, char* to) noexcept {
  const auto byteAt = [bytes](std::size_t i) { return i < bytes.size() ? static_cast<unsigned char>(bytes[i]) : 0U; };
  for (std::size_t i = 0; i < bytes.size(); i += 3) {
    const unsigned bits = byteAt(i) << 16 | byteAt(i + 1) << 8 | byteAt(i + 2);
    *to++ = kBase64Digits[bits >> 18];
    *to++ = kBase64Digits[bits >> 12 & 63];
    *to++ = i + 1 < bytes.size() ? kBase64Digits[bits >> 6 & 63] : '=';
    *to++ = i + 2 < bytes.size() ? kBase64Digits[bits & 63] : '=';
  }
  return to;
}

std::optional<std::string> fromBase64(std::string_view text) {
  if (text.size() % 4 == 0 && text.ends_with('=')) text.remove_suffix(text.ends_with("==") ? 2 : 1);
  if (text.size() % 4 == 1) return std::nullopt;
  std::string bytes;
  bytes.reserve(text.size() * 3 / 4);
  unsigned bits = 0;
  for (std::size_t i = 0; i < text.size(); ++i) {
    const int value = kBase64Values[static_cast<unsigned char>(text[i])];
    if (value < 0) return std::nullopt;
    bits = bits << 6 | static_cast<unsigned>(value);
    if (i % 4 != 0) bytes += static_cast<char>(bits >> (6 - 2 * (i % 4)));  // the other digits each complete a byte
  }
  return bytes;
}

std::string toBase64Url(std::string_view bytes) {
  std::string text = toBase64(bytes);
  std::erase(text, '=');
  std::replace(text.begin(), text.end(), '+', '-');
  std::replace(text.begin(), text.end(), '/', '_');
  return text;
}

std::optional<std::string> fromBase64Url(std::string_view text) {
  if (text.find_first_of("+/") != std::string_view::npos) return std::nullopt;
  std::string standard(text);
  std::replace(standard.begin(), standard.end(), '-', '+');
  std::replace(standard.begin(), standard.end(), '_', '/');
  return fromBase64(standard);
}

std::string toHex(BytesView bytes) {
  std::string text;
  for (const std::byte byte : bytes) appendFormatted(text, "{:02x}", static_cast<unsigned>(byte));
  return text;
}

std::optional<std::uint32_t> parseHex(std::string_view text, std::size_t count) noexcept {
  if (count > text.size()) return std::nullopt;
  std::uint32_t value = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + count, value, 16);
  if (error != std::errc() || end != text.data() + count) return std::nullopt;
  return value;
}

std::string percentEncoded(std::string_view text, bool (*keeps)(unsigned char)) {
  std::string result;
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    result += keeps(byte) ? std::string(1, c) : formatted("%{:02X}", byte);
  }
  return result;
}

std::string urlEncoded(std::string_view text) {
  return percentEncoded(text, [](unsigned char c) {
    const bool isAlphanumeric = (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9');
    return isAlphanumeric || c == '-' || c == '_' || c == '.' || c == '~';
  });
}

std::string urlDecoded(std::string_view text) {
  std::string result;
  for (std::size_t at = 0; at < text.size(); ++at) {
    const auto byte = text[at] == '%' ? parseHex(text.substr(at + 1), 2) : std::nullopt;
    result += byte ? static_cast<char>(*byte) : text[at];
    if (byte) at += 2;
  }
  return result;
}

std::string uuidText(BytesView bytes) {
  std::string text = toHex(bytes);
  for (const std::size_t at : kUuidDashes) text.insert(at, 1, '-');
  return text;
}

std::optional<std::array<std::byte, 16>> uuidBytes(std::string_view text) {
  if (text.size() != 36) return std::nullopt;
  std::array<std::byte, 16> bytes{};
  for (std::size_t i = 0, at = 0; i < bytes.size(); ++i, at += 2) {
    if (std::ranges::count(kUuidDashes, at) != 0) {
      if (text[at] != '-') return std::nullopt;
      ++at;
    }
    const auto byte = parseHex(text.substr(at), 2);
    if (!byte) return std::nullopt;
    bytes[i] = static_cast<std::byte>(*byte);
  }
  return bytes;
}

std::optional<std::string> addressText(std::string_view bytes) {
  const auto octet = [bytes](std::size_t i) -> unsigned { return static_cast<unsigned char>(bytes[i]); };
  if (bytes.size() == 4) return formatted("{}.{}.{}.{}", octet(0), octet(1), octet(2), octet(3));
  if (bytes.size() != 16) return std::nullopt;
  std::string text;
  for (std::size_t i = 0; i < bytes.size(); i += 2)
    text += formatted("{}{:x}", i == 0 ? "" : ":", octet(i) << 8 | octet(i + 1));
  return text;
}

}  // namespace klamm

#include "security/kerberos_tokens.h"

#include <cstddef>
#include <cstdint>
#include <optional>

namespace klamm::security::kerberos {
namespace {

/// Kerberos needs 10 levels outside its encrypted parts.
constexpr int kMaxDerDepth = 16;

struct DerValue {
  std::uint8_t tag = 0;
  std::string_view body = {};
};

/// Removes one value from the front of `rest`. Refuses indefinite lengths and long tags, which Kerberos never uses.
[[nodiscard]] std::optional<DerValue> takeDer(std::string_view& rest) {
  if (rest.size() < 2) return std::nullopt;
  const auto byte = [&](std::size_t at) { return static_cast<std::uint8_t>(rest[at]); };
  const std::size_t lengthBytes = byte(1) < 0x80 ? 0 : byte(1) - 0x80U;
  const std::size_t start = 2 + lengthBytes;
  if ((byte(0) & 0x1fU) == 0x1f || byte(1) == 0x80 || lengthBytes > 4 || start > rest.size()) return std::nullopt;
  std::size_t length = lengthBytes == 0 ? byte(1) : 0;
  for (std::size_t at = 2; at < start; ++at) length = length << 8U | byte(at);
  if (length > rest.size() - start) return std::nullopt;
  const DerValue value{byte(0), rest.substr(start, length)};
  rest.remove_prefix(start + length);
  return value;
}

[[nodiscard]] bool isDer(std::string_view values, int depth) {
  constexpr unsigned kConstructed = 0x20;
  while (!values.empty()) {
    const auto value = takeDer(values);
    if (!value || depth > kMaxDerDepth) return false;
    if ((value->tag & kConstructed) != 0 && !isDer(value->body, depth + 1)) return false;
  }
  return true;
}

/// Returns the body of a framed token with this id, or nothing.
[[nodiscard]] std::string_view framedBody(std::string_view token, char idHigh, char idLow) {
  constexpr std::string_view kOid = "\x06\x09\x2a\x86\x48\x86\xf7\x12\x01\x02\x02";
  const auto frame = takeDer(token);
  if (!frame || frame->tag != 0x60 || !token.empty() || !frame->body.starts_with(kOid)) return {};
  const std::string_view rest = frame->body.substr(kOid.size());
  return rest.size() >= 2 && rest[0] == idHigh && rest[1] == idLow ? rest.substr(2) : std::string_view();
}

[[nodiscard]] bool isContextToken(std::string_view token, char id, std::uint8_t tag) {
  std::string_view body = framedBody(token, id, 0);
  const auto message = takeDer(body);
  return message && message->tag == tag && body.empty() && isDer(message->body, 1);
}

}  // namespace

bool isRequestToken(std::string_view token) { return isContextToken(token, 1, 0x6e); }

bool isReplyToken(std::string_view token) { return isContextToken(token, 2, 0x6f) || isContextToken(token, 3, 0x7e); }

bool isSignedToken(std::string_view token) {
  constexpr std::size_t kHeaderBytes = 16;
  constexpr int kSealed = 2;
  if (token.starts_with("\5\4") && token.size() > kHeaderBytes) {
    const std::size_t checksumBytes = static_cast<std::uint8_t>(token[5]);
    const bool hasPayload = token[4] == 0 && token.size() > kHeaderBytes + checksumBytes;  // an empty one would leak
    return hasPayload && (token[2] & kSealed) == 0;
  }
  const std::string_view body = framedBody(token, 2, 1);
  return body.size() > kHeaderBytes && body.substr(2, 4) == "\xff\xff\xff\xff";
}

}  // namespace klamm::security::kerberos

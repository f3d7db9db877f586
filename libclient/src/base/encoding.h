#pragma once
// Bytes as text: base64, hexadecimal digits, %XX, UUIDs and IP addresses.

#include <klamm/bytes.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace klamm {

[[nodiscard]] std::string toBase64(std::string_view bytes);
/// Like toBase64(), but allocates nothing. `to` needs four characters for every three bytes or fewer. Returns the end.
char* writeBase64(std::string_view bytes, char* to) noexcept;
/// Returns nullopt unless `text` is base64. Padding is optional.
[[nodiscard]] std::optional<std::string> fromBase64(std::string_view text);
/// Uses the URL alphabet without padding, as JWTs do.
[[nodiscard]] std::string toBase64Url(std::string_view bytes);
[[nodiscard]] std::optional<std::string> fromBase64Url(std::string_view text);

/// Writes two lower-case digits for each byte.
[[nodiscard]] std::string toHex(BytesView bytes);
/// Parses the first `count` characters of `text`. Returns nullopt unless there are that many hexadecimal digits.
[[nodiscard]] std::optional<std::uint32_t> parseHex(std::string_view text, std::size_t count) noexcept;

/// Replaces each byte with %XX, unless `keeps` returns true for it.
[[nodiscard]] std::string percentEncoded(std::string_view text, bool (*keeps)(unsigned char));
/// Escapes all but RFC 3986's unreserved characters.
[[nodiscard]] std::string urlEncoded(std::string_view text);
/// Replaces each valid %XX.
[[nodiscard]] std::string urlDecoded(std::string_view text);

/// Prints 16 bytes as 8-4-4-4-12 hexadecimal digits. For Kafka's own ids, see base/uuid.h.
[[nodiscard]] std::string uuidText(BytesView bytes);
[[nodiscard]] std::optional<std::array<std::byte, 16>> uuidBytes(std::string_view text);

/// Formats an IP address of 4 or 16 bytes like Java's InetAddress. Returns nullopt for any other length.
[[nodiscard]] std::optional<std::string> addressText(std::string_view bytes);

}  // namespace klamm

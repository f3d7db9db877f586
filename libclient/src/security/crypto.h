#pragma once
// The primitives of logins, from OpenSSL. Bytes are passed as strings. Threading: any thread.

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace klamm::security {

enum class Hash : std::uint8_t { Sha256, Sha512 };

// These throw std::bad_alloc if OpenSSL fails, for which it has no other reason.
[[nodiscard]] std::string digest(Hash hash, std::string_view data);
/// For identifiers only: anyone can construct two inputs with the same result.
[[nodiscard]] std::string md5(std::string_view data);
[[nodiscard]] std::string hmac(Hash hash, std::string_view key, std::string_view data);
/// Returns a key as long as the hash's digest. Requires `iterations` >= 1.
[[nodiscard]] std::string pbkdf2(Hash hash, std::string_view password, std::string_view salt, std::int32_t iterations);
/// Returns unpredictable bytes, for nonces and salts.
[[nodiscard]] std::string randomBytes(std::size_t count);
/// Compares secrets in a time that does not depend on where they differ.
[[nodiscard]] bool secretsEqual(std::string_view a, std::string_view b);

}  // namespace klamm::security

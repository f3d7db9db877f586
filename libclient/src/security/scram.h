#pragma once
// SCRAM-SHA-256 and SCRAM-SHA-512 (RFC 5802), without channel binding. Like Kafka, it does not normalize passwords.

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "security/crypto.h"
#include "security/sasl.h"

namespace klamm::security {

/// The iteration counts that Kafka stores.
inline constexpr std::int32_t kMinScramIterations = 4096;
inline constexpr std::int32_t kMaxScramIterations = 16384;

/// What a broker stores instead of a password. Threading: value type.
struct ScramCredential {
  std::string salt = {};
  std::string storedKey = {};
  std::string serverKey = {};
  std::int32_t iterations = 0;
};

/// Returns the hash of "SCRAM-SHA-256" or "SCRAM-SHA-512", or nullopt for any other name.
[[nodiscard]] std::optional<Hash> scramHashOf(std::string_view mechanism) noexcept;
[[nodiscard]] std::string_view scramName(Hash hash) noexcept;

[[nodiscard]] std::string saltedPassword(Hash hash, std::string_view password, std::string_view salt,
                                         std::int32_t iterations);
[[nodiscard]] ScramCredential credentialOf(Hash hash, std::string_view saltedPassword, std::string salt,
                                           std::int32_t iterations);

/// Returns a new random nonce. Tests pass their own.
using NonceSource = std::function<std::string()>;
[[nodiscard]] std::string randomNonce();

[[nodiscard]] std::shared_ptr<const Credential> scramPassword(Hash hash, std::string user, std::string password,
                                                              NonceSource nonces = randomNonce);

using ScramUsers = std::function<std::optional<ScramCredential>(const std::string& user)>;
[[nodiscard]] std::unique_ptr<ServerMechanism> scramServer(Hash hash, ScramUsers users,
                                                           NonceSource nonces = randomNonce);

}  // namespace klamm::security

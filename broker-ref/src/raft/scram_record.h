#pragma once
// Builds the metadata record that holds a SCRAM user's credential.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "protocol/records/user_scram_credential_record.h"
#include "security/scram.h"

namespace klamm::broker::raft {

/// Convert between a hash and the number of its mechanism in requests and records.
[[nodiscard]] std::int8_t scramMechanismOf(security::Hash hash) noexcept;
[[nodiscard]] std::optional<security::Hash> hashOfScramMechanism(std::int8_t mechanism) noexcept;

[[nodiscard]] protocol::UserScramCredentialRecord scramRecord(std::string user, security::Hash hash,
                                                              const security::ScramCredential& credential);
/// Hashes the password with a random salt and Kafka's default number of iterations, which takes a few milliseconds.
[[nodiscard]] protocol::UserScramCredentialRecord scramRecord(std::string user, security::Hash hash,
                                                              std::string_view password);

}  // namespace klamm::broker::raft

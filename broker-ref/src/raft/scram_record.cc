#include "raft/scram_record.h"

#include <utility>

namespace klamm::broker::raft {

std::int8_t scramMechanismOf(security::Hash hash) noexcept { return hash == security::Hash::Sha256 ? 1 : 2; }

std::optional<security::Hash> hashOfScramMechanism(std::int8_t mechanism) noexcept {
  for (const security::Hash hash : {security::Hash::Sha256, security::Hash::Sha512})
    if (scramMechanismOf(hash) == mechanism) return hash;
  return std::nullopt;
}

protocol::UserScramCredentialRecord scramRecord(std::string user, security::Hash hash,
                                                const security::ScramCredential& credential) {
  return {.name = std::move(user),
          .mechanism = scramMechanismOf(hash),
          .salt = Buffer::copyOf(asBytes(credential.salt)),
          .storedKey = Buffer::copyOf(asBytes(credential.storedKey)),
          .serverKey = Buffer::copyOf(asBytes(credential.serverKey)),
          .iterations = credential.iterations};
}

protocol::UserScramCredentialRecord scramRecord(std::string user, security::Hash hash, std::string_view password) {
  const std::string salt = security::randomNonce();
  const std::string salted = security::saltedPassword(hash, password, salt, security::kMinScramIterations);
  return scramRecord(std::move(user), hash, security::credentialOf(hash, salted, salt, security::kMinScramIterations));
}

}  // namespace klamm::broker::raft

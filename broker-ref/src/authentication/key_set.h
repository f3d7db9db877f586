#pragma once
// An OAuth server's public keys (JWKS, RFC 7517). cjose checks the signatures, and is loaded on first use.

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace klamm::security {
struct SignedJwt;
}

namespace klamm::broker::authentication {

/// Threading: immutable; one thread at a time.
class KeySet {
 public:
  enum class Verdict : std::uint8_t { Valid, UnsupportedAlgorithm, UnknownKey, WrongSignature };

  /// Keeps the RSA keys of 2048 bits or more and the EC keys, unless they are for encryption. Skips shared secrets,
  /// because anyone who can read the set could sign with them. Fails if `json` is not a JWKS or cjose is missing.
  [[nodiscard]] static Result<std::shared_ptr<const KeySet>> parse(std::string_view json);

  /// Checks a token's signature. A token without a key id matches every key.
  [[nodiscard]] Verdict verify(const security::SignedJwt& token) const;
  [[nodiscard]] std::size_t size() const noexcept { return keys_.size(); }

 private:
  struct Key {
    std::string id;
    std::string family;     ///< "RSA", or the name of a curve
    std::string algorithm;  ///< empty if the key allows every algorithm of its family
    std::shared_ptr<void> imported;
  };
  std::vector<Key> keys_;
};

}  // namespace klamm::broker::authentication

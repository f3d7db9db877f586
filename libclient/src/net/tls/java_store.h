#pragma once
// Reads the binary formats of Java's key stores and trust stores, PKCS12 and JKS. Threading: any thread.

#include <cstdint>
#include <string>
#include <string_view>

#include "base/result.h"

namespace klamm::net {

inline constexpr std::string_view kPemAdvice = "convert DER to PEM with openssl's -inform DER, and save PEM as UTF-8";

/// How to open a store. Threading: value type.
struct StoreAccess {
  bool needsKey = false;         ///< true for a key store, false for a trust store
  std::string password = {};     ///< may be empty for a trust store, whose integrity is then not checked
  std::string keyPassword = {};  ///< if empty, the key has the store's password
  /// Limits the iterations of all password hashes in the file together. keytool uses 30,000 for a store with one key.
  std::int64_t maxIterations = 2'000'000;

  [[nodiscard]] const std::string& passwordOfKey() const noexcept {
    return keyPassword.empty() ? password : keyPassword;
  }
};

/// What a store holds, as PEM text. Threading: value type.
struct StoreContents {
  std::string privateKey = {};        ///< the first key, decrypted; empty for a trust store
  std::string certificateChain = {};  ///< the certificates of that key, leaf first
  std::string trusted = {};           ///< as in Java: the trusted entries, and the leaf certificate of each key
};

/// Detects the format from the bytes, because keytool writes PKCS12 even into files named .jks. Fails with
/// InvalidConfig and a message that says what to set, also if the store lacks the key or certificates that it is for.
[[nodiscard]] Result<StoreContents> readJavaStore(std::string_view bytes, const StoreAccess& access);

/// Returns true if the bytes start like a binary store. Such a store may well contain "-----BEGIN".
[[nodiscard]] bool isJavaStore(std::string_view bytes) noexcept;

}  // namespace klamm::net

#pragma once
// Parses and validates Kafka's ssl.* keys, for both clients and broker listeners.

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace klamm::net {

/// Our side of the session.
enum class TlsRole { Client, Server };

/// Certificates and keys as PEM text, regardless of their source. Threading: value type.
struct TlsSettings {
  enum class ClientAuth { None, Requested, Required };

  bool tls12 = true;
  bool tls13 = true;
  std::vector<std::string> cipherSuites = {};        ///< Java's (IANA's) names; empty: OpenSSL's defaults
  std::optional<std::string> trusted = {};           ///< trusted certificates; if unset, the system's trust store
  std::string trustedFrom = {};                      ///< key or file, for errors
  std::optional<std::string> certificateChain = {};  ///< our own certificates, leaf first
  std::optional<std::string> privateKey = {};
  std::string keyFrom = {};  ///< key or file, for errors
  std::string keyPassword = {};
  bool checkHost = true;                     ///< client: verify the server's host name
  ClientAuth clientAuth = ClientAuth::None;  ///< server only
};

/// Looks up an unprefixed key such as "ssl.protocol". Returns its value, Kafka's default, or nullopt.
using TlsLookUp = std::function<std::optional<std::string>(std::string_view key)>;

/// Reads the ssl.* keys and the files they name. Fails with `code` and a message that says what to fix. A file's
/// bytes decide whether it is read as PEM, PKCS12 or JKS.
[[nodiscard]] Result<TlsSettings> tlsSettings(const TlsLookUp& lookUp, TlsRole role, ErrorCode code);

/// Fails without quoting `path` if it is PEM text, which may be a private key.
[[nodiscard]] Status refusePemAsPath(std::string_view key, std::string_view path, ErrorCode code);

}  // namespace klamm::net

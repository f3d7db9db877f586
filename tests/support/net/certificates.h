#pragma once
// Generates test certificates on demand, so that the repository contains none that could expire.

#include <string>
#include <vector>

namespace klamm::test {

/// A certificate, followed by its chain without the root, and its key, both as PEM text. Threading: value type.
struct Identity {
  std::string certificate = {};
  std::string key = {};
  /// Returns the contents of a Kafka PEM key store.
  [[nodiscard]] std::string keystore() const { return key + certificate; }
};

/// What to write into a certificate.
struct CertificateRequest {
  std::string commonName = {};
  std::string organization = "Klamm";
  std::vector<std::string> hosts = {};  ///< names and numeric addresses for the subject's alternative names
  int validFromDays = -1;
  int validToDays = 30;
  bool client = false;               ///< true for a client certificate, false for a server certificate
  std::string outerCommonName = {};  ///< a less specific common name, which precedes `commonName`
  bool hasBasicConstraints = true;
  std::string digest = "SHA256";  ///< of the issuer's signature
};

/// A certificate authority. Threading: one thread at a time.
class Authority {
 public:
  explicit Authority(const std::string& name, bool hasBasicConstraints = true);
  /// Issues a certificate signed by this authority.
  [[nodiscard]] Identity issue(const CertificateRequest& request) const;
  /// Returns this authority's certificate, for use in a trust store.
  [[nodiscard]] const std::string& certificate() const noexcept { return self_.certificate; }

 private:
  Identity self_;
};

/// Returns a self-signed certificate.
[[nodiscard]] Identity selfSigned(const CertificateRequest& request);
/// Returns the same key, encrypted with a password (PKCS#8, AES-256).
[[nodiscard]] std::string encryptedKey(const std::string& key, const std::string& password);

/// The certificates for the TLS tests. `authority` signs them unless noted otherwise.
struct Certificates {
  Certificates();
  Authority authority{"Klamm test CA"};
  Authority stranger{"Another CA"};
  Identity server;            ///< for localhost, 127.0.0.1 and ::1
  Identity client;            ///< CN=client,O=Klamm
  Identity expired;           ///< a server certificate that expired yesterday
  Identity wrongName;         ///< for elsewhere.example
  Identity selfSignedServer;  ///< for localhost
  Identity strangeClient;     ///< signed by the stranger
};

}  // namespace klamm::test

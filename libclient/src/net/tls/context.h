#pragma once
// The state shared by all TLS sessions of one client or listener: certificates, key, versions and ciphers.

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "net/tls/settings.h"

extern "C" {
typedef struct ssl_ctx_st SSL_CTX;  // forward-declared so that other layers need no OpenSSL headers
typedef struct ssl_st SSL;
}

namespace klamm::net {

/// The names in a certificate. Threading: value type.
struct CertificateNames {
  std::string subject = {};
  std::vector<std::string> alternatives = {};  ///< such as "DNS:localhost" and "IP Address:127.0.0.1"
};

class TlsContext;

/// The files that a context was made from. Threading: value type.
struct TlsSource {
  std::string bytes = {};  ///< what they held
  /// Reads them again, which may block. Returns null if they still hold `bytes`. Otherwise returns a new context and
  /// updates `bytes`.
  std::function<Result<std::shared_ptr<const TlsContext>>(std::string& bytes)> reload = {};
};

/// Wraps an SSL_CTX, which never changes. Threading: any thread.
class TlsContext {
 public:
  /// Parses certificates and key. Fails with `code` and one sentence that names the key or file.
  [[nodiscard]] static Result<std::shared_ptr<const TlsContext>> make(const TlsSettings& settings, TlsRole role,
                                                                      ErrorCode code, TlsSource source = {});
  ~TlsContext();
  TlsContext(const TlsContext&) = delete;
  TlsContext& operator=(const TlsContext&) = delete;

  [[nodiscard]] TlsRole role() const noexcept { return role_; }
  [[nodiscard]] bool checksHost() const noexcept { return checkHost_; }
  /// Returns true if we have a certificate to present.
  [[nodiscard]] bool hasCertificate() const noexcept { return hasCertificate_; }
  /// Returns the enabled versions for error messages, such as "TLSv1.2, TLSv1.3".
  [[nodiscard]] const std::string& versions() const noexcept { return versions_; }
  [[nodiscard]] SSL_CTX* get() const noexcept { return context_; }
  /// Returns the names in our certificate, which are empty without one.
  [[nodiscard]] CertificateNames names() const;

  /// Returns an empty source unless make() was given one.
  [[nodiscard]] const TlsSource& source() const noexcept { return source_; }

  /// Makes the sessions that are created from this context use `replacement` from now on. Open sessions are unaffected.
  void replaceWith(std::shared_ptr<const TlsContext> replacement) const;
  /// Returns the latest replacement of `context`, or `context` itself.
  [[nodiscard]] static std::shared_ptr<const TlsContext> current(const std::shared_ptr<const TlsContext>& context);

 private:
  TlsContext(SSL_CTX* context, TlsRole role, const TlsSettings& settings, TlsSource source);

  SSL_CTX* context_;
  TlsRole role_;
  bool checkHost_;
  bool hasCertificate_;
  std::string versions_;
  TlsSource source_;
  mutable Mutex mutex_;
  mutable std::shared_ptr<const TlsContext> replacement_ KLAMM_GUARDED_BY(mutex_);
};

/// Reads the ssl.* keys and creates a context from them.
[[nodiscard]] Result<std::shared_ptr<const TlsContext>> makeTlsContext(const TlsLookUp& lookUp, TlsRole role,
                                                                       ErrorCode code);

}  // namespace klamm::net

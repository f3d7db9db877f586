#pragma once
// Error messages for TLS failures. Each names the peer, the cause and the fix.

#include <cstddef>
#include <string>

#include "net/tls/context.h"

extern "C" {
typedef struct x509_st X509;
}

namespace klamm::net {

/// The input to describeFailure(). Use it right after the failed call, while OpenSSL's error queue is intact.
struct FailedSession {
  SSL* ssl = nullptr;
  const TlsContext* context = nullptr;
  const std::string& peer;
};

/// Threading: value type.
struct FailureText {
  std::string text = {};
  bool isRetriableFailure = false;  ///< the alert reports a problem at the peer, so it is retriable, as in Java
};

/// Makes this context's sessions compare the host with only the last common name, and remember a rejected certificate
/// for describeFailure(). Passes `mode` to SSL_CTX_set_verify().
void verifyPeers(SSL_CTX* context, int mode);
/// "localhost:9093: the certificate of the broker (CN=broker) expired on Jan  1 00:00:00 2025 GMT: it must be renewed".
[[nodiscard]] FailureText describeFailure(const FailedSession& session);
/// Explains why OpenSSL rejects the signature of `certificate`: "is signed with SHA-1, which is too weak: ...".
[[nodiscard]] std::string weakSignature(X509* certificate);
/// Returns the message for a stream that does not start with a TLS record.
[[nodiscard]] std::string notTls(const std::string& peer, TlsRole role);
/// Returns the message for a stream that ended during or right after the handshake.
[[nodiscard]] std::string earlyEnd(const std::string& peer, const TlsContext& context, bool established,
                                   std::size_t received);

}  // namespace klamm::net

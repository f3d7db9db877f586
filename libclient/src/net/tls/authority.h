#pragma once
// Which certificates may issue others.

#include "net/tls/settings.h"

extern "C" {
typedef struct x509_st X509;  // forward-declared so that other layers need no OpenSSL headers
}

namespace klamm::net {

/// As in Java, only basicConstraints or version 1 make a CA. OpenSSL also trusts the key usage of a chain's top.
[[nodiscard]] bool isAuthority(X509* certificate);

/// For libraries that check chains on their own. Fails with `code` if OpenSSL would take a trusted certificate for a CA
/// that is none, so that its holder could pose as the holders of the others.
[[nodiscard]] Status refuseFalseAuthorities(const TlsSettings& settings, ErrorCode code);

}  // namespace klamm::net

#pragma once
// The program klamm-broker loads OpenSSL when it first needs it (see openssl_loader.cc).

#include "base/result.h"

namespace klamm::broker {

/// Loads OpenSSL, unless it is linked or already loaded. A failed load can be retried. Call this before the first use
/// of TLS or of security/crypto.h, which would otherwise end the process if the load fails. Threading: any thread.
[[nodiscard]] Status loadOpenSsl();

}  // namespace klamm::broker

#include "work/openssl.h"

namespace klamm::broker {

/// For programs that link OpenSSL. The definition in openssl_loader.cc replaces this one.
[[gnu::weak]] Status loadOpenSsl() { return {}; }

}  // namespace klamm::broker

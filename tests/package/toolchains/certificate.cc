// Prints a key and a certificate for the broker.

#include <cstdio>

#include "security/local_certificate.h"

int main() {
  const auto local = klamm::security::makeLocalCertificate().value();
  std::printf("%s%s", local.key.c_str(), local.certificate.c_str());
}

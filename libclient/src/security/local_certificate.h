#pragma once
// Generates the certificate of a cluster that runs on this machine.

#include <string>

#include "base/result.h"

namespace klamm::security {

/// Both are PEM text. Threading: value type.
struct LocalCertificate {
  std::string certificate = {};
  std::string key = {};
};

/// Returns a self-signed certificate for localhost, 127.0.0.1 and ::1, valid for ten years. It cannot sign others.
[[nodiscard]] Result<LocalCertificate> makeLocalCertificate();

}  // namespace klamm::security

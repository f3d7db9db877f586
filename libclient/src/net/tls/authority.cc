#include "net/tls/authority.h"

#include <fmt/format.h>
#include <openssl/x509v3.h>

#include <utility>
#include <vector>

#include "net/tls/openssl.h"
#include "net/tls/subject.h"

namespace klamm::net {

bool isAuthority(X509* certificate) { return (X509_get_extension_flags(certificate) & (EXFLAG_CA | EXFLAG_V1)) != 0; }

Status refuseFalseAuthorities(const TlsSettings& settings, ErrorCode code) {
  if (!settings.trusted) return {};
  const BioOwner bio = memoryBio(*settings.trusted);
  std::vector<CertificateOwner> trusted;
  while (CertificateOwner next = nextCertificate(bio.get())) trusted.push_back(std::move(next));
  ERR_clear_error();
  if (trusted.size() < 2) return {};
  for (const CertificateOwner& certificate : trusted) {
    if (X509_check_ca(certificate.get()) == 0 || isAuthority(certificate.get())) continue;
    return fail(code, fmt::format("{}: the certificate {} may sign others, but has no basicConstraints: remove it, or "
                                  "trust only it",
                                  settings.trustedFrom, shownSubject(X509_get_subject_name(certificate.get()))));
  }
  return {};
}

}  // namespace klamm::net

#include "net/tls/authority.h"

#include <fmt/format.h>
#include <openssl/x509v3.h>

#include <string_view>
#include <utility>
#include <vector>

#include "net/tls/openssl.h"
#include "net/tls/subject.h"

namespace klamm::net {
namespace {

void freePemBlocks(STACK_OF(X509_INFO) * blocks) { sk_X509_INFO_pop_free(blocks, X509_INFO_free); }

/// Returns the certificates that libcurl finds in a store. Unlike Java, it also reads a TRUSTED CERTIFICATE block.
std::vector<CertificateOwner> readAsLibcurl(std::string_view store) {
  char noPassword[] = "";
  const Owner<STACK_OF(X509_INFO), &freePemBlocks> blocks(
      PEM_X509_INFO_read_bio(memoryBio(store).get(), nullptr, nullptr, noPassword));
  ERR_clear_error();  // libcurl reports a malformed store
  std::vector<CertificateOwner> certificates;
  for (int i = 0; i < sk_X509_INFO_num(blocks.get()); ++i) {
    CertificateOwner certificate(std::exchange(sk_X509_INFO_value(blocks.get(), i)->x509, nullptr));
    if (certificate) certificates.push_back(std::move(certificate));
  }
  return certificates;
}

}  // namespace

bool isAuthority(X509* certificate) { return (X509_get_extension_flags(certificate) & (EXFLAG_CA | EXFLAG_V1)) != 0; }

Status refuseFalseAuthorities(const TlsSettings& settings, ErrorCode code) {
  if (!settings.trusted) return {};
  const std::vector<CertificateOwner> trusted = readAsLibcurl(*settings.trusted);
  if (trusted.size() < 2) return {};
  for (const CertificateOwner& certificate : trusted) {
    if (X509_check_ca(certificate.get()) == 0 || isAuthority(certificate.get())) continue;
    return fail(code, fmt::format("{}: the certificate {} may sign others, but has no basic constraints: remove it, or "
                                  "trust only it",
                                  settings.trustedFrom, shownSubject(X509_get_subject_name(certificate.get()))));
  }
  return {};
}

}  // namespace klamm::net

#include "security/local_certificate.h"

#include <openssl/ec.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <cstdint>
#include <memory>

#include "base/bytes.h"
#include "net/tls/openssl.h"
#include "security/crypto.h"

namespace klamm::security {
namespace {

constexpr int kValidDays = 3650;

bool addExtension(X509* certificate, int id, const char* value) {
  const std::unique_ptr<X509_EXTENSION, net::OpenSslFree<&X509_EXTENSION_free>> extension(
      X509V3_EXT_conf_nid(nullptr, nullptr, id, value));
  return extension && X509_add_ext(certificate, extension.get(), -1) == 1;
}

bool fillAndSign(X509* certificate, EVP_PKEY* key) {
  const std::string random = randomBytes(sizeof(std::uint64_t));
  const auto serial = loadBigEndian<std::uint64_t>(asBytes(random).data());
  const auto* commonName = reinterpret_cast<const unsigned char*>("localhost");
  const std::unique_ptr<X509_NAME, net::OpenSslFree<&X509_NAME_free>> name(X509_NAME_new());
  return name && X509_set_version(certificate, X509_VERSION_3) == 1 &&
         ASN1_INTEGER_set_uint64(X509_get_serialNumber(certificate), serial) == 1 &&
         X509_time_adj_ex(X509_getm_notBefore(certificate), -1, 0, nullptr) != nullptr &&
         X509_time_adj_ex(X509_getm_notAfter(certificate), kValidDays, 0, nullptr) != nullptr &&
         X509_NAME_add_entry_by_txt(name.get(), "CN", MBSTRING_UTF8, commonName, -1, -1, 0) == 1 &&
         X509_set_subject_name(certificate, name.get()) == 1 && X509_set_issuer_name(certificate, name.get()) == 1 &&
         X509_set_pubkey(certificate, key) == 1 &&
         addExtension(certificate, NID_subject_alt_name, "DNS:localhost,IP:127.0.0.1,IP:::1") &&
         addExtension(certificate, NID_basic_constraints, "critical,CA:FALSE") &&
         X509_sign(certificate, key, EVP_sha256()) > 0;
}

std::string writtenTo(const net::BioOwner& memory) {
  char* data = nullptr;
  const long length = BIO_get_mem_data(memory.get(), &data);
  return {data, static_cast<std::size_t>(length)};
}

}  // namespace

Result<LocalCertificate> makeLocalCertificate() {
  const net::KeyOwner key(EVP_EC_gen("P-256"));
  const net::CertificateOwner certificate(X509_new());
  const net::BioOwner certificateText(BIO_new(BIO_s_mem()));
  const net::BioOwner keyText(BIO_new(BIO_s_mem()));
  if (key && certificate && certificateText && keyText && fillAndSign(certificate.get(), key.get()) &&
      PEM_write_bio_X509(certificateText.get(), certificate.get()) == 1 &&
      PEM_write_bio_PKCS8PrivateKey(keyText.get(), key.get(), nullptr, nullptr, 0, nullptr, nullptr) == 1)
    return LocalCertificate{writtenTo(certificateText), writtenTo(keyText)};
  ERR_clear_error();
  return fail(ErrorCode::IoFailed, "OpenSSL cannot generate a certificate");
}

}  // namespace klamm::security

#include "net/tls/java_store.h"

#include <openssl/pem.h>

#include "base/fork_guard.h"
#include "base/format.h"
#include "net/tls/openssl.h"
#include "net/tls/store_formats.h"

namespace klamm::net {
namespace {

constexpr std::string_view kJksMagic = "\xfe\xed\xfe\xed";
constexpr std::string_view kJceksMagic = "\xce\xce\xce\xce";

/// PKCS12 is an ASN.1 sequence, whose length is indefinite or takes up to four bytes. No text starts like that.
[[nodiscard]] bool isPkcs12(std::string_view bytes) noexcept {
  return bytes.size() >= 2 && bytes[0] == '\x30' && unsignedData(bytes)[1] >= 0x80 && unsignedData(bytes)[1] <= 0x84;
}

[[nodiscard]] Result<StoreContents> readAnyFormat(std::string_view bytes, const StoreAccess& access) {
  if (bytes.starts_with(kJksMagic)) return readJks(bytes, access);
  if (isPkcs12(bytes)) return readPkcs12(bytes, access);
  return fail(ErrorCode::InvalidConfig,
              bytes.starts_with(kJceksMagic)
                  ? "the format JCEKS is not supported: convert it with keytool -importkeystore -deststoretype PKCS12"
                  : formatted("the file is not in PEM, PKCS12 or JKS format; {}", kPemAdvice));
}

}  // namespace

bool isJavaStore(std::string_view bytes) noexcept {
  return bytes.starts_with(kJksMagic) || bytes.starts_with(kJceksMagic) || isPkcs12(bytes);
}

Result<StoreContents> readJavaStore(std::string_view bytes, const StoreAccess& access) {
  const ForkGuard noFork;
  Result<StoreContents> contents = readAnyFormat(bytes, access);
  ERR_clear_error();
  if (!contents) return contents;
  if (!access.needsKey && contents->trusted.empty())
    return fail(ErrorCode::InvalidConfig, "the store has no certificate");
  if (access.needsKey && contents->privateKey.empty())
    return fail(ErrorCode::InvalidConfig, "the store has no private key: is it a trust store?");
  if (access.needsKey && contents->certificateChain.empty())
    return fail(ErrorCode::InvalidConfig, "the store has no certificate for its private key");
  return contents;
}

std::string pemBlock(const char* label, std::string_view der) {
  return textOf([&](BIO* bio) { PEM_write_bio(bio, label, "", unsignedData(der), static_cast<long>(der.size())); });
}

std::unexpected<Error> damagedStore(std::string_view format) {
  return fail(ErrorCode::InvalidConfig, formatted("the file is not a complete {} store{}", format,
                                                  format == "PKCS12" ? ". If it is DER, convert it to PEM" : ""));
}

std::unexpected<Error> wrongStorePassword(const StoreAccess& access) {
  const std::string_view key = access.needsKey ? "ssl.keystore.password" : "ssl.truststore.password";
  return fail(ErrorCode::InvalidConfig, access.password.empty()
                                            ? formatted("the store has a password: set {}", key)
                                            : formatted("{} is wrong, or the file is damaged", key));
}

std::unexpected<Error> wrongKeyPassword(const StoreAccess& access) {
  if (access.passwordOfKey().empty()) return wrongStorePassword(access);
  return fail(ErrorCode::InvalidConfig, access.keyPassword.empty()
                                            ? "the private key has a password of its own: set ssl.key.password"
                                            : "the private key cannot be decrypted: is ssl.key.password correct?");
}

}  // namespace klamm::net

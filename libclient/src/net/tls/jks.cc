// The JKS format. Numbers are big-endian. A text has a 16-bit length, and a blob a 32-bit length.
//
//     store:        FEEDFEED | version: 1 or 2 | count | entry... | SHA-1(password, "Mighty Aphrodite", all before)
//     entry:        1 | alias: text | time: 64 bits | key: blob | count | certificate...
//                   2 | alias: text | time: 64 bits | certificate
//     certificate:  type: text, only in version 2 | DER: blob
//     key:          PKCS#8's EncryptedPrivateKeyInfo of: salt | the key XOR a stream | SHA-1(password, the key)
//
// Each block of the stream is SHA-1(password, the previous block), starting from the salt. Passwords are UTF-16.

#include <openssl/pkcs12.h>
#include <openssl/sha.h>

#include <new>

#include "base/bytes.h"
#include "net/tls/openssl.h"
#include "net/tls/store_formats.h"

namespace klamm::net {
namespace {

constexpr std::size_t kSha1Size = SHA_DIGEST_LENGTH;
constexpr std::uint32_t kKeyEntry = 1;
constexpr std::uint32_t kTrustedEntry = 2;

[[nodiscard]] std::string sha1(std::string_view data) {
  std::string hash(kSha1Size, '\0');
  if (SHA1(unsignedData(data), data.size(), reinterpret_cast<unsigned char*>(hash.data())) == nullptr)
    throw std::bad_alloc();
  return hash;
}

[[nodiscard]] std::string utf16Of(const std::string& password) {
  unsigned char* units = nullptr;
  int size = 0;
  if (OPENSSL_utf82uni(password.data(), static_cast<int>(password.size()), &units, &size) == nullptr) return {};
  std::string text(reinterpret_cast<const char*>(units), static_cast<std::size_t>(size) - 2);  // without the final 0
  OPENSSL_free(units);
  return text;
}

[[nodiscard]] Result<std::string> decryptJksKey(std::string_view der, const StoreAccess& access) {
  const unsigned char* at = unsignedData(der);
  const Owner<X509_SIG, &X509_SIG_free> info(d2i_X509_SIG(nullptr, &at, static_cast<long>(der.size())));
  if (!info) return damagedStore("JKS");
  const ASN1_OCTET_STRING* octets = nullptr;
  X509_SIG_get0(info.get(), nullptr, &octets);
  const std::string_view sealed(reinterpret_cast<const char*>(ASN1_STRING_get0_data(octets)),
                                static_cast<std::size_t>(ASN1_STRING_length(octets)));
  if (sealed.size() <= 2 * kSha1Size) return damagedStore("JKS");

  const std::string password = utf16Of(access.passwordOfKey());
  std::string block(sealed.substr(0, kSha1Size));
  std::string key(sealed.substr(kSha1Size, sealed.size() - 2 * kSha1Size));
  for (std::size_t i = 0; i < key.size(); ++i) {
    if (i % kSha1Size == 0) block = sha1(password + block);
    key[i] = static_cast<char>(key[i] ^ block[i % kSha1Size]);
  }
  if (!sealed.ends_with(sha1(password + key))) return wrongKeyPassword(access);
  return pemBlock("PRIVATE KEY", key);
}

class JksParser {
 public:
  explicit JksParser(std::string_view bytes) : reader_(asBytes(bytes)) {}

  /// Leaves the key encrypted.
  [[nodiscard]] Result<StoreContents> parse() {
    KLAMM_TRY(take(4));
    KLAMM_TRY_ASSIGN(version_, number<std::uint32_t>());
    if (version_ != 1 && version_ != 2) return damagedStore("JKS");
    KLAMM_TRY_ASSIGN(const std::uint32_t count, number<std::uint32_t>());
    for (std::uint32_t i = 0; i < count; ++i) KLAMM_TRY(readEntry());
    return std::move(contents_);
  }
  [[nodiscard]] std::size_t position() const noexcept { return reader_.position(); }

 private:
  [[nodiscard]] Status readEntry() {
    KLAMM_TRY_ASSIGN(const std::uint32_t kind, number<std::uint32_t>());
    KLAMM_TRY(sized<std::uint16_t>());
    KLAMM_TRY(take(8));
    if (kind == kKeyEntry) return readKeyEntry();
    if (kind != kTrustedEntry) return damagedStore("JKS");
    KLAMM_TRY_ASSIGN(const std::string certificate, readCertificate());
    contents_.trusted += certificate;
    return {};
  }

  [[nodiscard]] Status readKeyEntry() {
    const bool isFirst = contents_.privateKey.empty();
    KLAMM_TRY_ASSIGN(const std::string_view key, sized<std::uint32_t>());
    if (isFirst) contents_.privateKey = key;
    KLAMM_TRY_ASSIGN(const std::uint32_t count, number<std::uint32_t>());
    for (std::uint32_t i = 0; i < count; ++i) {
      KLAMM_TRY_ASSIGN(const std::string certificate, readCertificate());
      if (i == 0) contents_.trusted += certificate;
      if (isFirst) contents_.certificateChain += certificate;
    }
    return {};
  }

  [[nodiscard]] Result<std::string> readCertificate() {
    if (version_ == 2) KLAMM_TRY(sized<std::uint16_t>());
    KLAMM_TRY_ASSIGN(const std::string_view der, sized<std::uint32_t>());
    return pemBlock("CERTIFICATE", der);
  }

  template <class T>
  [[nodiscard]] Result<T> number() {
    if (const auto value = reader_.read<T>()) return *value;
    return damagedStore("JKS");
  }
  [[nodiscard]] Result<std::string_view> take(std::size_t size) {
    if (const auto bytes = reader_.readBytes(size)) return asText(*bytes);
    return damagedStore("JKS");
  }
  template <class Length>
  [[nodiscard]] Result<std::string_view> sized() {
    KLAMM_TRY_ASSIGN(const Length size, number<Length>());
    return take(size);
  }

  ByteReader reader_;
  std::uint32_t version_ = 0;
  StoreContents contents_;
};

}  // namespace

Result<StoreContents> readJks(std::string_view bytes, const StoreAccess& access) {
  JksParser parser(bytes);
  KLAMM_TRY_ASSIGN(StoreContents contents, parser.parse());
  const std::string_view hash = bytes.substr(parser.position(), kSha1Size);
  if (hash.size() != kSha1Size) return damagedStore("JKS");
  if (!access.password.empty() &&
      hash != sha1(utf16Of(access.password).append("Mighty Aphrodite").append(bytes.substr(0, parser.position()))))
    return wrongStorePassword(access);
  if (!access.needsKey || contents.privateKey.empty()) return StoreContents{.trusted = std::move(contents.trusted)};
  KLAMM_TRY_ASSIGN(contents.privateKey, decryptJksKey(contents.privateKey, access));
  return contents;
}

}  // namespace klamm::net

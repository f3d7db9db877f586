// Walks the bags of a PKCS12 file. OpenSSL's PKCS12_parse() will not do: it takes one password for store and key, hides
// Java's mark on trusted certificates, runs any number of iterations, and finds old ciphers only in the global context.

#include <openssl/pkcs12.h>
#include <openssl/provider.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <new>
#include <utility>
#include <vector>

#include "base/format.h"
#include "net/tls/openssl.h"
#include "net/tls/store_formats.h"

namespace klamm::net {
namespace {

constexpr const char* kJavaTrustedKeyUsage = "2.16.840.1.113894.746875.1.1";

void freeSafes(STACK_OF(PKCS7) * safes) { sk_PKCS7_pop_free(safes, PKCS7_free); }
void freeBags(STACK_OF(PKCS12_SAFEBAG) * bags) { sk_PKCS12_SAFEBAG_pop_free(bags, PKCS12_SAFEBAG_free); }
using Bags = Owner<STACK_OF(PKCS12_SAFEBAG), &freeBags>;

template <class T>
[[nodiscard]] std::string pemOf(const char* label, const T* object, int (*encode)(const T*, unsigned char**)) {
  unsigned char* der = nullptr;
  const int size = encode(object, &der);
  std::string pem = pemBlock(label, {reinterpret_cast<const char*>(der), static_cast<std::size_t>(std::max(size, 0))});
  OPENSSL_free(der);
  return pem;
}

template <class T, auto Free>
[[nodiscard]] Owner<T, Free> parametersOf(const X509_ALGOR* algorithm, const ASN1_ITEM* type) {
  return Owner<T, Free>(static_cast<T*>(ASN1_TYPE_unpack_sequence(type, algorithm->parameter)));
}

/// Returns the iterations of a password-based cipher or MAC, or -1 if they are unknown.
[[nodiscard]] long iterationsOf(const X509_ALGOR* algorithm) {
  const int nid = OBJ_obj2nid(algorithm->algorithm);
  if (nid != NID_pbes2 && nid != NID_pbmac1) {
    const auto old = parametersOf<PBEPARAM, &PBEPARAM_free>(algorithm, ASN1_ITEM_rptr(PBEPARAM));
    return old ? ASN1_INTEGER_get(old->iter) : -1;
  }
  const auto scheme = parametersOf<PBE2PARAM, &PBE2PARAM_free>(algorithm, ASN1_ITEM_rptr(PBE2PARAM));
  if (!scheme || OBJ_obj2nid(scheme->keyfunc->algorithm) != NID_id_pbkdf2) return -1;
  const auto pbkdf2 = parametersOf<PBKDF2PARAM, &PBKDF2PARAM_free>(scheme->keyfunc, ASN1_ITEM_rptr(PBKDF2PARAM));
  return pbkdf2 ? ASN1_INTEGER_get(pbkdf2->iter) : -1;
}

/// Has RC2, which Java 8 and OpenSSL 1 use for certificates, without enabling it in the rest of the process.
struct LegacyCiphers {
  LegacyCiphers() {
    if (!context) throw std::bad_alloc();
    standard.reset(OSSL_PROVIDER_load(context.get(), "default"));
    legacy.reset(OSSL_PROVIDER_load(context.get(), "legacy"));
  }
  Owner<OSSL_LIB_CTX, &OSSL_LIB_CTX_free> context{OSSL_LIB_CTX_new()};
  Owner<OSSL_PROVIDER, &OSSL_PROVIDER_unload> standard;
  Owner<OSSL_PROVIDER, &OSSL_PROVIDER_unload> legacy;
};

class Pkcs12Reader {
 public:
  explicit Pkcs12Reader(const StoreAccess& access) : access_(access), iterationsLeft_(access.maxIterations) {}

  [[nodiscard]] Result<StoreContents> read(const PKCS12* store, bool matchesPassword) {
    const Owner<STACK_OF(PKCS7), &freeSafes> safes(PKCS12_unpack_authsafes(store));
    if (!safes) return damagedStore("PKCS12");
    for (int i = 0; i < sk_PKCS7_num(safes.get()); ++i) {
      PKCS7* safe = sk_PKCS7_value(safes.get(), i);
      if (!matchesPassword && PKCS7_type_is_encrypted(safe)) continue;
      KLAMM_TRY_ASSIGN(const Bags bags, open(safe));
      for (int j = 0; j < sk_PKCS12_SAFEBAG_num(bags.get()); ++j)
        KLAMM_TRY(readBag(sk_PKCS12_SAFEBAG_value(bags.get(), j)));
    }
    if (!matchesPassword && certificates_.empty()) return wrongStorePassword(access_);
    // Only Java marks certificates as trusted. Without keys, the certificates can have no other purpose.
    for (const Certificate& certificate : certificates_) {
      if (certificate.isMarkedTrusted || certificate.hasKey || !hasKeys_) contents_.trusted += certificate.pem();
    }
    if (key_) takeChain();
    return std::move(contents_);
  }

  /// Returns false for a trust store that has a password although none is set. Java reads its unencrypted part.
  [[nodiscard]] Result<bool> checkPassword(PKCS12* store) {
    if (PKCS12_mac_present(store) == 0) return true;
    const X509_ALGOR* algorithm = nullptr;
    const ASN1_INTEGER* iterations = nullptr;
    PKCS12_get0_mac(nullptr, &algorithm, nullptr, &iterations, store);
    long count = 1;
    if (OBJ_obj2nid(algorithm->algorithm) == NID_pbmac1)
      count = iterationsOf(algorithm);
    else if (iterations != nullptr)
      count = ASN1_INTEGER_get(iterations);
    KLAMM_TRY(spend(count));
    if (PKCS12_verify_mac(store, access_.password.c_str(), -1) == 1) return true;
    if (!access_.password.empty()) return wrongStorePassword(access_);
    hasNullPassword_ = PKCS12_verify_mac(store, nullptr, 0) == 1;
    if (!hasNullPassword_ && access_.needsKey) return wrongStorePassword(access_);
    return hasNullPassword_;
  }

 private:
  struct Certificate {
    CertificateOwner x509;
    bool hasKey = false;
    bool isMarkedTrusted = false;
    [[nodiscard]] std::string pem() const { return pemOf("CERTIFICATE", x509.get(), &i2d_X509); }
  };

  [[nodiscard]] Status spend(long iterations) {
    if (iterations < 1) return fail(ErrorCode::InvalidConfig, "the store's password hash is not supported");
    if (iterations > iterationsLeft_) {
      return fail(ErrorCode::InvalidConfig,
                  formatted("the store needs more than {} iterations of its password hash", access_.maxIterations));
    }
    iterationsLeft_ -= iterations;
    return {};
  }

  /// Returns null if the password is wrong. PKCS12 has two encodings of the empty password.
  template <class T, auto Free>
  [[nodiscard]] Result<Owner<T, Free>> decrypt(const X509_ALGOR* algorithm, const ASN1_OCTET_STRING* data,
                                               const ASN1_ITEM* type, const std::string& password) {
    if (data == nullptr) return damagedStore("PKCS12");
    KLAMM_TRY(spend(iterationsOf(algorithm)));
    const char* text = password.empty() && hasNullPassword_ ? nullptr : password.c_str();
    Owner<T, Free> plain(static_cast<T*>(PKCS12_item_decrypt_d2i_ex(
        algorithm, type, text, static_cast<int>(password.size()), data, 1, ciphers_.context.get(), nullptr)));
    if (!plain && !ciphers_.legacy && OBJ_obj2nid(algorithm->algorithm) == NID_pbe_WithSHA1And40BitRC2_CBC) {
      return fail(ErrorCode::InvalidConfig,
                  "the store is encrypted with RC2, which needs OpenSSL's legacy provider: install it, or convert the "
                  "store with keytool -importkeystore");
    }
    return plain;
  }

  [[nodiscard]] Result<Bags> open(PKCS7* safe) {
    if (safe->d.ptr == nullptr) return damagedStore("PKCS12");
    if (!PKCS7_type_is_encrypted(safe)) {
      if (Bags bags{PKCS12_unpack_p7data(safe)}) return bags;
      return damagedStore("PKCS12");
    }
    const PKCS7_ENC_CONTENT* content = safe->d.encrypted->enc_data;
    auto bags = decrypt<STACK_OF(PKCS12_SAFEBAG), &freeBags>(content->algorithm, content->enc_data,
                                                             ASN1_ITEM_rptr(PKCS12_SAFEBAGS), access_.password);
    if (bags && !*bags) return wrongStorePassword(access_);
    return bags;
  }

  [[nodiscard]] Status readBag(const PKCS12_SAFEBAG* bag) {
    const int kind = PKCS12_SAFEBAG_get_nid(bag);
    if (kind == NID_keyBag || kind == NID_pkcs8ShroudedKeyBag) {
      const bool isFirst = !std::exchange(hasKeys_, true);
      if (!isFirst || !access_.needsKey) return {};
      return kind == NID_keyBag ? setKey(PKCS12_SAFEBAG_get0_p8inf(bag)) : decryptKey(PKCS12_SAFEBAG_get0_pkcs8(bag));
    }
    if (kind != NID_certBag || PKCS12_SAFEBAG_get_bag_nid(bag) != NID_x509Certificate) return {};
    CertificateOwner x509(PKCS12_SAFEBAG_get1_cert(bag));
    if (!x509) return damagedStore("PKCS12");
    const Owner<ASN1_OBJECT, &ASN1_OBJECT_free> mark(OBJ_txt2obj(kJavaTrustedKeyUsage, 1));
    if (!mark) throw std::bad_alloc();
    certificates_.push_back(
        {.x509 = std::move(x509),
         .hasKey = PKCS12_SAFEBAG_get0_attr(bag, NID_localKeyID) != nullptr,
         .isMarkedTrusted = X509at_get_attr_by_OBJ(PKCS12_SAFEBAG_get0_attrs(bag), mark.get(), -1) >= 0});
    return {};
  }

  [[nodiscard]] Status decryptKey(const X509_SIG* sealed) {
    const X509_ALGOR* algorithm = nullptr;
    const ASN1_OCTET_STRING* data = nullptr;
    X509_SIG_get0(sealed, &algorithm, &data);
    const auto key = decrypt<PKCS8_PRIV_KEY_INFO, &PKCS8_PRIV_KEY_INFO_free>(
        algorithm, data, ASN1_ITEM_rptr(PKCS8_PRIV_KEY_INFO), access_.passwordOfKey());
    if (!key) return fail(key.error());
    return *key ? setKey(key->get()) : wrongKeyPassword(access_);
  }

  [[nodiscard]] Status setKey(const PKCS8_PRIV_KEY_INFO* key) {
    key_.reset(EVP_PKCS82PKEY(key));
    if (!key_) return damagedStore("PKCS12");
    contents_.privateKey = pemOf("PRIVATE KEY", key, &i2d_PKCS8_PRIV_KEY_INFO);
    return {};
  }

  /// The file keeps no chains, so this follows the issuers from the key's certificate.
  void takeChain() {
    const auto take = [this](auto matches) {
      const auto found = std::find_if(certificates_.begin(), certificates_.end(), [&](const Certificate& certificate) {
        return certificate.x509 && matches(certificate.x509.get());
      });
      if (found == certificates_.end()) return CertificateOwner();
      contents_.certificateChain += found->pem();
      return std::move(found->x509);
    };
    // A trusted entry may be an older certificate for the same key.
    std::stable_partition(certificates_.begin(), certificates_.end(),
                          [](const auto& certificate) { return certificate.hasKey; });
    CertificateOwner last = take([this](X509* x509) { return X509_check_private_key(x509, key_.get()) == 1; });
    while (last && X509_self_signed(last.get(), 0) != 1)
      last = take([&](X509* issuer) { return X509_check_issued(issuer, last.get()) == X509_V_OK; });
  }

  const StoreAccess& access_;
  const LegacyCiphers ciphers_;
  std::int64_t iterationsLeft_;
  bool hasNullPassword_ = false;
  bool hasKeys_ = false;
  KeyOwner key_;
  std::vector<Certificate> certificates_;
  StoreContents contents_;
};

}  // namespace

Result<StoreContents> readPkcs12(std::string_view bytes, const StoreAccess& access) {
  const unsigned char* at = unsignedData(bytes);
  const Owner<PKCS12, &PKCS12_free> store(d2i_PKCS12(nullptr, &at, static_cast<long>(bytes.size())));
  if (!store) return damagedStore("PKCS12");
  Pkcs12Reader reader(access);
  KLAMM_TRY_ASSIGN(const bool matchesPassword, reader.checkPassword(store.get()));
  return reader.read(store.get(), matchesPassword);
}

}  // namespace klamm::net

#include "net/tls/context.h"

#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <cstring>
#include <utility>

#include "base/fork_guard.h"
#include "base/format.h"
#include "net/tls/failure.h"
#include "net/tls/openssl.h"
#include "net/tls/peer_verification.h"
#include "net/tls/subject.h"

namespace klamm::net {
namespace {

/// By default, OpenSSL frees its state at exit, when a global client may still have records to send or a login to make.
/// Only the first call in the process can prevent that, so this runs before the application's code.
[[gnu::constructor(101)]] void keepOpenSslAtExit() { OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, nullptr); }

[[nodiscard]] std::string opensslMessage() {
  const unsigned long error = ERR_peek_last_error();
  const char* reason = error == 0 ? nullptr : ERR_reason_error_string(error);
  return reason == nullptr ? "unknown reason" : reason;
}

/// OpenSSL's password callback. Without it, OpenSSL would prompt on the terminal.
int passwordCallback(char* buffer, int size, int, void* data) {
  const auto& password = *static_cast<const std::string*>(data);
  const auto length = std::min<std::size_t>(password.size(), static_cast<std::size_t>(size));
  std::memcpy(buffer, password.data(), length);
  return static_cast<int>(length);
}

/// Trusts the system's certificates. A bundled OpenSSL knows only the paths of the distribution that built it.
[[nodiscard]] bool trustSystem(SSL_CTX* context) {
  const auto exists = [](const char* path) { return ::access(path, F_OK) == 0; };
  const bool isChosen = std::getenv("SSL_CERT_FILE") != nullptr || std::getenv("SSL_CERT_DIR") != nullptr;
  if (!isChosen && !exists(X509_get_default_cert_file()) && !exists(X509_get_default_cert_dir())) {
    for (const char* file : {"/etc/ssl/certs/ca-certificates.crt", "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
                             "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem", "/etc/ssl/cert.pem"})
      if (exists(file)) return SSL_CTX_load_verify_file(context, file) == 1;
  }
  return SSL_CTX_set_default_verify_paths(context) == 1;
}

[[nodiscard]] const char* versionsText(const TlsSettings& settings) noexcept {
  if (settings.tls12 && settings.tls13) return "TLSv1.2, TLSv1.3";
  return settings.tls12 ? "TLSv1.2" : "TLSv1.3";
}

/// Builds an SSL_CTX. Each error names the configuration key at fault.
class ContextBuilder {
 public:
  ContextBuilder(SSL_CTX* context, const TlsSettings& settings, TlsRole role, ErrorCode code)
      : context_(context), settings_(settings), role_(role), code_(code) {}

  [[nodiscard]] Status build() {
    setOptions();
    KLAMM_TRY(setCipherSuites());
    KLAMM_TRY(setTrusted());
    if (settings_.privateKey) KLAMM_TRY(setOwnCertificate());
    setVerification();
    return {};
  }

 private:
  template <class... Args>
  [[nodiscard]] auto refuse(std::format_string<Args...> format, Args&&... args) const {
    return fail(code_, formatted(format, std::forward<Args>(args)...));
  }

  void setOptions() {
    SSL_CTX_set_min_proto_version(context_, settings_.tls12 ? TLS1_2_VERSION : TLS1_3_VERSION);
    SSL_CTX_set_max_proto_version(context_, settings_.tls13 ? TLS1_3_VERSION : TLS1_2_VERSION);
    SSL_CTX_set_options(context_, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION | SSL_OP_NO_TICKET);
    // Connections live for hours: resuming sessions would save little and keep secrets in memory.
    SSL_CTX_set_session_cache_mode(context_, SSL_SESS_CACHE_OFF);
    if (role_ == TlsRole::Server) SSL_CTX_set_num_tickets(context_, 0);
    if (role_ == TlsRole::Server)
      SSL_CTX_set_dh_auto(context_, 1);  // otherwise DHE suites are offered but never chosen
    SSL_CTX_set_mode(context_,
                     SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER | SSL_MODE_RELEASE_BUFFERS);
  }

  /// OpenSSL configures TLS 1.3 and 1.2 suites separately. A version with no suites is disabled.
  [[nodiscard]] Status setCipherSuites() {
    if (settings_.cipherSuites.empty()) return {};
    if (SSL_CTX_set_cipher_list(context_, "ALL:!aNULL:!eNULL") != 1)
      return refuse("no cipher suite is available: {}", opensslMessage());
    std::string modern;
    std::string older;
    for (const std::string& name : settings_.cipherSuites) {
      if (name.find(':') != std::string::npos)
        return refuse(
            "ssl.cipher.suites does not take OpenSSL's syntax: separate the names with commas, and include those for "
            "TLS 1.3");
      const SSL_CIPHER* cipher = find(name);
      if (cipher == nullptr)
        return refuse("Invalid value {} for configuration ssl.cipher.suites: no such cipher suite is available", name);
      const bool is13 = std::strcmp(SSL_CIPHER_get_version(cipher), "TLSv1.3") == 0;
      std::string& list = is13 ? modern : older;
      list += formatted("{}{}", list.empty() ? "" : ":", SSL_CIPHER_get_name(cipher));
    }
    const bool use13 = !modern.empty() && settings_.tls13;
    const bool use12 = !older.empty() && settings_.tls12;
    if (!use13 && !use12) return refuse("ssl.cipher.suites has no suite for any version in ssl.enabled.protocols");
    SSL_CTX_set_min_proto_version(context_, use12 ? TLS1_2_VERSION : TLS1_3_VERSION);
    SSL_CTX_set_max_proto_version(context_, use13 ? TLS1_3_VERSION : TLS1_2_VERSION);
    if (!modern.empty() && SSL_CTX_set_ciphersuites(context_, modern.c_str()) != 1)
      return refuse("ssl.cipher.suites: {}", opensslMessage());
    if (!older.empty() && SSL_CTX_set_cipher_list(context_, older.c_str()) != 1)
      return refuse("ssl.cipher.suites: {}", opensslMessage());
    return {};
  }

  [[nodiscard]] const SSL_CIPHER* find(const std::string& name) const {
    const STACK_OF(SSL_CIPHER)* all = SSL_CTX_get_ciphers(context_);
    for (int i = 0; i < sk_SSL_CIPHER_num(all); ++i) {
      const SSL_CIPHER* cipher = sk_SSL_CIPHER_value(all, i);
      const char* standard = SSL_CIPHER_standard_name(cipher);
      if (name == SSL_CIPHER_get_name(cipher) || (standard != nullptr && name == standard)) return cipher;
    }
    return nullptr;
  }

  [[nodiscard]] Status setTrusted() {
    if (!settings_.trusted) {
      if (!trustSystem(context_)) return refuse("cannot read the system's trusted certificates: {}", opensslMessage());
      return {};
    }
    X509_STORE* store = SSL_CTX_get_cert_store(context_);
    const BioOwner bio = memoryBio(*settings_.trusted);
    int count = 0;
    while (const CertificateOwner certificate = nextCertificate(bio.get())) {
      if (X509_STORE_add_cert(store, certificate.get()) != 1)
        return refuse("{}: {}", settings_.trustedFrom, opensslMessage());
      // Tell clients which CAs we accept.
      if (role_ == TlsRole::Server) SSL_CTX_add_client_CA(context_, certificate.get());
      ++count;
    }
    KLAMM_TRY(checkEnd(settings_.trustedFrom, count));
    if (count == 0) return refuse("{}: found no certificate (-----BEGIN CERTIFICATE-----)", settings_.trustedFrom);
    // As in Java, trust every certificate in the store, including intermediate and leaf certificates.
    X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(context_), X509_V_FLAG_PARTIAL_CHAIN);
    return {};
  }

  /// Checks that reading stopped after `count` certificates because the text ended, not because one is damaged.
  [[nodiscard]] Status checkEnd(const std::string& from, int count) const {
    const bool ended = ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE;
    if (!ended) return refuse("{}: certificate {} cannot be read: {}", from, count + 1, opensslMessage());
    ERR_clear_error();
    return {};
  }

  /// Explains why OpenSSL has just rejected a certificate of our key store.
  [[nodiscard]] Status refuseOwn(X509* certificate) const {
    const bool isWeak = ERR_GET_REASON(ERR_peek_last_error()) == SSL_R_CA_MD_TOO_WEAK;
    return refuse("{}: the certificate ({}) {}", settings_.keyFrom, shownSubject(X509_get_subject_name(certificate)),
                  isWeak ? weakSignature(certificate) : "cannot be used: " + opensslMessage());
  }

  [[nodiscard]] Status setOwnCertificate() {
    const BioOwner keyBio = memoryBio(*settings_.privateKey);
    std::string password = settings_.keyPassword;
    const KeyOwner key(PEM_read_bio_PrivateKey(keyBio.get(), nullptr, &passwordCallback, &password));
    if (!key) {
      const bool encrypted = settings_.privateKey->find("ENCRYPTED") != std::string::npos;
      if (encrypted)
        return refuse("{}: the private key cannot be decrypted: {}", settings_.keyFrom,
                      password.empty() ? "set ssl.key.password" : "is ssl.key.password correct?");
      return refuse("{}: found no readable private key (-----BEGIN PRIVATE KEY-----): {}", settings_.keyFrom,
                    opensslMessage());
    }
    const BioOwner chain = memoryBio(*settings_.certificateChain);
    CertificateOwner leaf = nextCertificate(chain.get());
    if (!leaf)
      return refuse("{}: found no readable certificate (-----BEGIN CERTIFICATE-----): {}", settings_.keyFrom,
                    opensslMessage());
    if (SSL_CTX_use_certificate(context_, leaf.get()) != 1) return refuseOwn(leaf.get());
    if (SSL_CTX_use_PrivateKey(context_, key.get()) != 1 || SSL_CTX_check_private_key(context_) != 1) {
      return refuse("{}: the private key does not match the first certificate: {}", settings_.keyFrom,
                    opensslMessage());
    }
    int count = 1;
    while (CertificateOwner next = nextCertificate(chain.get())) {
      if (SSL_CTX_add0_chain_cert(context_, next.get()) != 1) return refuseOwn(next.get());
      (void)next.release();
      ++count;
    }
    return checkEnd(settings_.keyFrom, count);
  }

  void setVerification() {
    int mode = SSL_VERIFY_PEER;
    if (role_ == TlsRole::Server) {
      if (settings_.clientAuth == TlsSettings::ClientAuth::None) mode = SSL_VERIFY_NONE;
      if (settings_.clientAuth == TlsSettings::ClientAuth::Required) mode |= SSL_VERIFY_FAIL_IF_NO_PEER_CERT;
    }
    verifyPeers(context_, mode);
  }

  SSL_CTX* context_;
  const TlsSettings& settings_;
  const TlsRole role_;
  const ErrorCode code_;
};

}  // namespace

TlsContext::TlsContext(SSL_CTX* context, TlsRole role, const TlsSettings& settings, TlsSource source)
    : context_(context),
      role_(role),
      checkHost_(settings.checkHost),
      hasCertificate_(settings.privateKey.has_value()),
      versions_(versionsText(settings)),
      source_(std::move(source)) {}

TlsContext::~TlsContext() {
  const ForkGuard noFork;
  SSL_CTX_free(context_);
}

Result<std::shared_ptr<const TlsContext>> TlsContext::make(const TlsSettings& settings, TlsRole role, ErrorCode code,
                                                           TlsSource source) {
  const ForkGuard noFork;
  ERR_clear_error();
  ContextOwner context(SSL_CTX_new(role == TlsRole::Server ? TLS_server_method() : TLS_client_method()));
  if (!context) return fail(code, "OpenSSL cannot be used: " + opensslMessage());
  KLAMM_TRY(ContextBuilder(context.get(), settings, role, code).build());
  return std::shared_ptr<const TlsContext>(new TlsContext(context.release(), role, settings, std::move(source)));
}

CertificateNames TlsContext::names() const {
  const X509* certificate = SSL_CTX_get0_certificate(context_);
  if (certificate == nullptr) return {};
  CertificateNames names{subjectOf(X509_get_subject_name(certificate))};
  const Owner<GENERAL_NAMES, &GENERAL_NAMES_free> alternatives(
      static_cast<GENERAL_NAMES*>(X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)));
  for (int i = 0; i < sk_GENERAL_NAME_num(alternatives.get()); ++i) {
    names.alternatives.push_back(
        textOf([&](BIO* bio) { GENERAL_NAME_print(bio, sk_GENERAL_NAME_value(alternatives.get(), i)); }));
  }
  return names;
}

void TlsContext::replaceWith(std::shared_ptr<const TlsContext> replacement) const {
  const MutexLock lock(mutex_);
  replacement_ = std::move(replacement);
}

std::shared_ptr<const TlsContext> TlsContext::current(const std::shared_ptr<const TlsContext>& context) {
  const MutexLock lock(context->mutex_);
  return context->replacement_ ? context->replacement_ : context;
}

Result<std::shared_ptr<const TlsContext>> makeTlsContext(const TlsLookUp& lookUp, TlsRole role, ErrorCode code) {
  KLAMM_TRY_ASSIGN(const TlsSettings settings, tlsSettings(lookUp, role, code));
  return TlsContext::make(settings, role, code);
}

}  // namespace klamm::net

#include "net/tls/failure.h"

#include <fmt/format.h>
#include <openssl/x509v3.h>

#include "base/encoding.h"
#include "base/peer_text.h"
#include "net/tls/openssl.h"
#include "net/tls/subject.h"

namespace klamm::net {
namespace {

constexpr std::string_view kTrust = "ssl.truststore.location or ssl.truststore.certificates";
constexpr std::string_view kOwn =
    "ssl.keystore.location (or ssl.keystore.key and ssl.keystore.certificate.chain), with ssl.keystore.type=PEM";
constexpr int kMaxNames = 6;

void freeCertificate(void*, void* certificate, CRYPTO_EX_DATA*, int, long, void*) {
  X509_free(static_cast<X509*>(certificate));
}

/// Returns the ex_data slot for a session's rejected certificate.
[[nodiscard]] int refusedIndex() {
  static const int index = SSL_get_ex_new_index(0, nullptr, nullptr, nullptr, &freeCertificate);
  return index;
}

/// Without DNS names, OpenSSL accepts any common name of the subject. Only the last one counts (RFC 2818, 3.1).
[[nodiscard]] bool matchesHost(X509* certificate, const char* host) {
  const X509_NAME* subject = X509_get_subject_name(certificate);
  int last = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
  if (host == nullptr || X509_NAME_get_index_by_NID(subject, NID_commonName, last) < 0) return true;
  constexpr unsigned kFlags = X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS;
  if (X509_check_host(certificate, host, 0, kFlags | X509_CHECK_FLAG_NEVER_CHECK_SUBJECT, nullptr) == 1) return true;
  for (int next = last; next >= 0; next = X509_NAME_get_index_by_NID(subject, NID_commonName, next)) last = next;
  const CertificateOwner reduced(X509_new());
  const Owner<X509_NAME, &X509_NAME_free> name(X509_NAME_new());
  return reduced && name && X509_NAME_add_entry(name.get(), X509_NAME_get_entry(subject, last), -1, 0) == 1 &&
         X509_set_subject_name(reduced.get(), name.get()) == 1 &&
         X509_check_host(reduced.get(), host, 0, kFlags, nullptr) == 1;
}

/// As in Java, only basicConstraints or version 1 make a CA. OpenSSL also trusts the key usage of a chain's top.
[[nodiscard]] bool isAuthority(X509* certificate) {
  return (X509_get_extension_flags(certificate) & (EXFLAG_CA | EXFLAG_V1)) != 0;
}

/// Completes the checks of the issuers and the host name. Saves the first rejected certificate, which OpenSSL would
/// discard.
int onVerified(int accepted, X509_STORE_CTX* store) {
  if (accepted == 1 && X509_STORE_CTX_get_error_depth(store) > 0 &&
      !isAuthority(X509_STORE_CTX_get_current_cert(store))) {
    X509_STORE_CTX_set_error(store, X509_V_ERR_INVALID_CA);
    accepted = 0;
  }
  if (accepted == 1 && X509_STORE_CTX_get_error_depth(store) == 0 &&
      !matchesHost(X509_STORE_CTX_get0_cert(store), X509_VERIFY_PARAM_get0_host(X509_STORE_CTX_get0_param(store), 0))) {
    X509_STORE_CTX_set_error(store, X509_V_ERR_HOSTNAME_MISMATCH);
    accepted = 0;
  }
  if (accepted == 1) return accepted;
  auto* ssl = static_cast<SSL*>(X509_STORE_CTX_get_ex_data(store, SSL_get_ex_data_X509_STORE_CTX_idx()));
  X509* certificate = X509_STORE_CTX_get_current_cert(store);
  if (certificate == nullptr || SSL_get_ex_data(ssl, refusedIndex()) != nullptr) return accepted;
  if (X509_up_ref(certificate) == 1 && SSL_set_ex_data(ssl, refusedIndex(), certificate) != 1) X509_free(certificate);
  return accepted;
}

[[nodiscard]] std::string timeText(const ASN1_TIME* time) {
  if (ASN1_TIME_check(time) != 1) return "an unreadable date";
  return textOf([time](BIO* bio) { ASN1_TIME_print(bio, time); });
}

[[nodiscard]] std::string_view contentOf(const ASN1_STRING* value) {
  return {reinterpret_cast<const char*>(ASN1_STRING_get0_data(value)),
          static_cast<std::size_t>(ASN1_STRING_length(value))};
}

/// Returns the hosts that a certificate is valid for: "localhost, 127.0.0.1".
[[nodiscard]] std::string hostsOf(X509* certificate) {
  auto* names = static_cast<GENERAL_NAMES*>(X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr));
  std::string text;
  int shown = 0;
  for (int i = 0; i < sk_GENERAL_NAME_num(names) && shown < kMaxNames; ++i) {
    const GENERAL_NAME* name = sk_GENERAL_NAME_value(names, i);
    std::string host;
    if (name->type == GEN_DNS) host = contentOf(name->d.dNSName);
    if (name->type == GEN_IPADD) host = addressText(contentOf(name->d.iPAddress)).value_or("");
    for (char& c : host) {
      if (static_cast<unsigned char>(c) < 0x20 || static_cast<unsigned char>(c) > 0x7e) c = '?';
    }
    if (host.empty()) continue;
    text += fmt::format("{}{}", text.empty() ? "" : ", ", shortened(host));
    ++shown;
  }
  GENERAL_NAMES_free(names);
  return text.empty() ? shownSubject(X509_get_subject_name(certificate)) : text;
}

[[nodiscard]] std::string_view peerKind(TlsRole role) noexcept { return role == TlsRole::Client ? "broker" : "client"; }

/// Explains why the peer's certificate was rejected.
[[nodiscard]] std::string refusedCertificate(const FailedSession& session, X509* certificate, long result) {
  const auto kind = peerKind(session.context->role());
  const std::string subject = certificate == nullptr ? fmt::format("the certificate of the {}", kind)
                                                     : fmt::format("the certificate of the {} ({})", kind,
                                                                   shownSubject(X509_get_subject_name(certificate)));
  switch (result) {
    case X509_V_ERR_CERT_HAS_EXPIRED:
      return fmt::format("{} expired on {}: it must be renewed", subject,
                         certificate == nullptr ? "an unknown date" : timeText(X509_get0_notAfter(certificate)));
    case X509_V_ERR_CERT_NOT_YET_VALID:
      return fmt::format("{} is not valid until {}: check the clocks of both machines", subject,
                         certificate == nullptr ? "later" : timeText(X509_get0_notBefore(certificate)));
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
      return fmt::format("{} is self-signed and not in the trust store: if it is the right one, add it to {}", subject,
                         kTrust);
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
    case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
      return fmt::format("{} was issued by {}, which is not in the trust store: add the issuer's certificate to {}",
                         subject, certificate == nullptr ? "somebody" : shownSubject(X509_get_issuer_name(certificate)),
                         kTrust);
    case X509_V_ERR_CA_MD_TOO_WEAK:
      return fmt::format("{} {}", subject, weakSignature(certificate));
    case X509_V_ERR_HOSTNAME_MISMATCH:
    case X509_V_ERR_IP_ADDRESS_MISMATCH:
      return fmt::format(
          "{} is for {} and not for this host: connect using one of these names, or get a certificate for this one (an "
          "empty ssl.endpoint.identification.algorithm disables the check)",
          subject, certificate == nullptr ? "other hosts" : hostsOf(certificate));
    default:
      return fmt::format("{} was rejected: {}", subject, X509_verify_cert_error_string(result));
  }
}

/// Explains the alert with which the peer rejected the session.
[[nodiscard]] std::string alerted(const FailedSession& session, int alert) {
  const bool client = session.context->role() == TlsRole::Client;
  const auto kind = peerKind(session.context->role());
  const std::string name = fmt::format("alert '{}'", SSL_alert_desc_string_long(alert));
  const auto demands = [&] { return fmt::format("the broker requires a client certificate ({}): set {}", name, kOwn); };
  switch (alert) {
    case SSL_AD_CERTIFICATE_REQUIRED:
      return demands();
    case SSL_AD_BAD_CERTIFICATE:
    case SSL_AD_UNKNOWN_CA:
    case SSL_AD_CERTIFICATE_UNKNOWN:
    case SSL_AD_CERTIFICATE_EXPIRED:
    case SSL_AD_CERTIFICATE_REVOKED:
    case SSL_AD_UNSUPPORTED_CERTIFICATE:
    case SSL_AD_ACCESS_DENIED:
      if (client && !session.context->hasCertificate()) return demands();
      if (client)
        return fmt::format(
            "the broker rejected the certificate in our key store ({}): its trust store must contain the issuer of "
            "that certificate",
            name);
      return fmt::format(
          "the client rejected this broker's certificate ({}): its trust store must contain the issuer, and the host "
          "name must match",
          name);
    case SSL_AD_PROTOCOL_VERSION:
      return fmt::format("the {} does not support {} ({}): see ssl.enabled.protocols on both sides", kind,
                         session.context->versions(), name);
    case SSL_AD_HANDSHAKE_FAILURE:
    case SSL_AD_INSUFFICIENT_SECURITY:
      if (client && !session.context->hasCertificate() && SSL_get0_peer_CA_list(session.ssl) != nullptr)
        return demands();
      return fmt::format(
          "the {} found no version, cipher suite or certificate in common ({}): see ssl.enabled.protocols, "
          "ssl.cipher.suites and the key stores of both sides",
          kind, name);
    case SSL_AD_UNRECOGNIZED_NAME:
      return fmt::format("the broker does not know this host name ({})", name);
    default:
      return fmt::format("the {} ended the TLS session: {}", kind, name);
  }
}

[[nodiscard]] std::string localReason(const FailedSession& session, int reason, unsigned long error) {
  const auto kind = peerKind(session.context->role());
  switch (reason) {
    case SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE:
      return "the client sent no certificate, but ssl.client.auth is required";
    case SSL_R_WRONG_VERSION_NUMBER:
    case SSL_R_UNSUPPORTED_PROTOCOL:
    case SSL_R_VERSION_TOO_LOW:
    case SSL_R_VERSION_TOO_HIGH:
    case SSL_R_WRONG_SSL_VERSION:
    case SSL_R_UNKNOWN_PROTOCOL:
    case SSL_R_INAPPROPRIATE_FALLBACK:
      return fmt::format("the {} does not support {}: see ssl.enabled.protocols on both sides", kind,
                         session.context->versions());
    case SSL_R_NO_SHARED_CIPHER:
    case SSL_R_NO_CIPHERS_AVAILABLE:
    case SSL_R_NO_SUITABLE_SIGNATURE_ALGORITHM:
      return fmt::format(
          "the two sides have no cipher suite in common: see ssl.cipher.suites and ssl.enabled.protocols");
    default:
      break;
  }
  const char* text = ERR_reason_error_string(error);
  return fmt::format("the {} violated the TLS protocol: {}", kind, text == nullptr ? "unknown reason" : text);
}

/// Returns the SSL library's error. Falls back to the first error from another OpenSSL library.
[[nodiscard]] unsigned long takeError() {
  const unsigned long first = ERR_get_error();
  unsigned long error = first;
  while (error != 0 && ERR_GET_LIB(error) != ERR_LIB_SSL) error = ERR_get_error();
  ERR_clear_error();
  return error != 0 ? error : first;
}

}  // namespace

void verifyPeers(SSL_CTX* context, int mode) { SSL_CTX_set_verify(context, mode, &onVerified); }

FailureText describeFailure(const FailedSession& session) {
  const unsigned long error = takeError();
  const int reason = ERR_GET_LIB(error) == ERR_LIB_SSL ? ERR_GET_REASON(error) : 0;
  const auto withPrefix = [&](const std::string& problem, bool isRetriableFailure = false) {
    return FailureText{fmt::format("{}: {}", session.peer, problem), isRetriableFailure};
  };
  auto* const refused = static_cast<X509*>(SSL_get_ex_data(session.ssl, refusedIndex()));
  if (refused != nullptr || reason == SSL_R_CERTIFICATE_VERIFY_FAILED) {
    return withPrefix(refusedCertificate(session, refused, SSL_get_verify_result(session.ssl)));
  }
  if (reason > SSL_AD_REASON_OFFSET && reason < SSL_AD_REASON_OFFSET + 256) {
    const int alert = reason - SSL_AD_REASON_OFFSET;
    return withPrefix(alerted(session, alert), alert == SSL_AD_INTERNAL_ERROR || alert == SSL_AD_USER_CANCELLED);
  }
  return withPrefix(localReason(session, reason, error));
}

std::string weakSignature(X509* certificate) {
  int digest = NID_undef;
  if (certificate != nullptr) X509_get_signature_info(certificate, &digest, nullptr, nullptr, nullptr);
  const char* name = digest == NID_undef ? "an algorithm" : OBJ_nid2sn(digest);
  return fmt::format("is signed with {}, which is too weak: reissue it with SHA-256 (openssl x509 -req -sha256)",
                     digest == NID_sha1 ? "SHA-1" : name);
}

std::string notTls(const std::string& peer, TlsRole role) {
  if (role == TlsRole::Client)
    return fmt::format(
        "{}: the broker responded in plaintext: this port does not use TLS (security.protocol=PLAINTEXT?)", peer);
  return fmt::format("{}: the client sent plaintext to a TLS listener (its security.protocol must be SSL)", peer);
}

std::string earlyEnd(const std::string& peer, const TlsContext& context, bool established, std::size_t received) {
  if (context.role() == TlsRole::Server)
    return fmt::format("{}: the client closed the connection during the TLS handshake", peer);
  if (established) {
    return fmt::format(
        "{}: the broker closed the connection right after the TLS handshake{}", peer,
        context.hasCertificate() ? "" : fmt::format(" (if it requires a client certificate, set {})", kOwn));
  }
  if (received == 0)
    return fmt::format("{}: the broker closed the connection without a TLS handshake: check that this port uses TLS",
                       peer);
  return fmt::format("{}: the broker closed the connection during the TLS handshake", peer);
}

}  // namespace klamm::net

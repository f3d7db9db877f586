#include "net/tls/failure.h"

#include <openssl/x509v3.h>

#include <charconv>
#include <cstdint>
#include <optional>

#include "base/encoding.h"
#include "base/format.h"
#include "base/peer_text.h"
#include "net/tls/openssl.h"
#include "net/tls/peer_verification.h"
#include "net/tls/subject.h"

namespace klamm::net {
namespace {

constexpr std::string_view kTrust = "ssl.truststore.location or ssl.truststore.certificates";
constexpr std::string_view kOwn =
    "ssl.keystore.location (or ssl.keystore.key and ssl.keystore.certificate.chain), with ssl.keystore.type=PEM";
constexpr int kMaxNames = 6;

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
    text += formatted("{}{}", text.empty() ? "" : ", ", shortened(host));
    ++shown;
  }
  GENERAL_NAMES_free(names);
  return text.empty() ? shownSubject(X509_get_subject_name(certificate)) : text;
}

[[nodiscard]] std::string_view peerKind(TlsRole role) noexcept { return role == TlsRole::Client ? "broker" : "client"; }

/// Explains why the peer's certificate was rejected.
[[nodiscard]] std::string refusedCertificate(const FailedSession& session, X509* certificate, long result) {
  const auto kind = peerKind(session.context->role());
  const std::string subject = certificate == nullptr ? formatted("the certificate of the {}", kind)
                                                     : formatted("the certificate of the {} ({})", kind,
                                                                 shownSubject(X509_get_subject_name(certificate)));
  switch (result) {
    case X509_V_ERR_CERT_HAS_EXPIRED:
      return formatted("{} expired on {}: it must be renewed", subject,
                       certificate == nullptr ? "an unknown date" : timeText(X509_get0_notAfter(certificate)));
    case X509_V_ERR_CERT_NOT_YET_VALID:
      return formatted("{} is not valid until {}: check the clocks of both machines", subject,
                       certificate == nullptr ? "later" : timeText(X509_get0_notBefore(certificate)));
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
      return formatted("{} is self-signed and not in the trust store: if it is the right one, add it to {}", subject,
                       kTrust);
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
    case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
      return formatted("{} was issued by {}, which is not in the trust store: add the issuer's certificate to {}",
                       subject, certificate == nullptr ? "somebody" : shownSubject(X509_get_issuer_name(certificate)),
                       kTrust);
    case X509_V_ERR_CA_MD_TOO_WEAK:
      return formatted("{} {}", subject, weakSignature(certificate));
    case X509_V_ERR_HOSTNAME_MISMATCH:
    case X509_V_ERR_IP_ADDRESS_MISMATCH:
      return formatted(
          "{} is for {} and not for this host: connect using one of these names, or get a certificate for this one (an "
          "empty ssl.endpoint.identification.algorithm disables the check)",
          subject, certificate == nullptr ? "other hosts" : hostsOf(certificate));
    default:
      return formatted("{} was rejected: {}", subject, X509_verify_cert_error_string(result));
  }
}

/// Explains the alert with which the peer rejected the session.
[[nodiscard]] std::string alerted(const FailedSession& session, int alert) {
  const bool client = session.context->role() == TlsRole::Client;
  const auto kind = peerKind(session.context->role());
  const std::string name = formatted("alert '{}'", SSL_alert_desc_string_long(alert));
  const auto demands = [&] { return formatted("the broker requires a client certificate ({}): set {}", name, kOwn); };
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
        return formatted(
            "the broker rejected the certificate in our key store ({}): its trust store must contain the issuer of "
            "that certificate",
            name);
      return formatted(
          "the client rejected this broker's certificate ({}): its trust store must contain the issuer, and the host "
          "name must match",
          name);
    case SSL_AD_PROTOCOL_VERSION:
      return formatted("the {} does not support {} ({}): see ssl.enabled.protocols on both sides", kind,
                       session.context->versions(), name);
    case SSL_AD_HANDSHAKE_FAILURE:
    case SSL_AD_INSUFFICIENT_SECURITY:
      if (client && !session.context->hasCertificate() && SSL_get0_peer_CA_list(session.ssl) != nullptr)
        return demands();
      return formatted(
          "the {} found no version, cipher suite or certificate in common ({}): see ssl.enabled.protocols, "
          "ssl.cipher.suites and the key stores of both sides",
          kind, name);
    case SSL_AD_UNRECOGNIZED_NAME:
      return formatted("the broker does not know this host name ({})", name);
    default:
      return formatted("the {} ended the TLS session: {}", kind, name);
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
      return formatted("the {} does not support {}: see ssl.enabled.protocols on both sides", kind,
                       session.context->versions());
    case SSL_R_NO_SHARED_CIPHER:
    case SSL_R_NO_CIPHERS_AVAILABLE:
    case SSL_R_NO_SUITABLE_SIGNATURE_ALGORITHM:
      return formatted("the two sides have no cipher suite in common: see ssl.cipher.suites and ssl.enabled.protocols");
    default:
      break;
  }
  const char* text = ERR_reason_error_string(error);
  return formatted("the {} violated the TLS protocol: {}", kind, text == nullptr ? "unknown reason" : text);
}

/// Returns the peer's alert, if that is the reason for an error of the SSL library.
[[nodiscard]] std::optional<int> alertOf(int reason) noexcept {
  if (reason <= SSL_AD_REASON_OFFSET || reason >= SSL_AD_REASON_OFFSET + 256) return std::nullopt;
  return reason - SSL_AD_REASON_OFFSET;
}

/// These alerts report a problem at the peer, such as a shutdown, and no mistake in our settings.
[[nodiscard]] bool isRetriableAlert(int alert) noexcept {
  return alert == SSL_AD_INTERNAL_ERROR || alert == SSL_AD_USER_CANCELLED;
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

FailureText describeFailure(const FailedSession& session) {
  const unsigned long error = takeError();
  const int reason = ERR_GET_LIB(error) == ERR_LIB_SSL ? ERR_GET_REASON(error) : 0;
  const auto withPrefix = [&](const std::string& problem, bool isRetriableFailure = false) {
    return FailureText{formatted("{}: {}", session.peer, problem), isRetriableFailure};
  };
  X509* const refused = refusedCertificateOf(session.ssl);
  if (refused != nullptr || reason == SSL_R_CERTIFICATE_VERIFY_FAILED) {
    return withPrefix(refusedCertificate(session, refused, SSL_get_verify_result(session.ssl)));
  }
  if (const auto alert = alertOf(reason)) return withPrefix(alerted(session, *alert), isRetriableAlert(*alert));
  return withPrefix(localReason(session, reason, error));
}

std::string weakSignature(X509* certificate) {
  int digest = NID_undef;
  if (certificate != nullptr) X509_get_signature_info(certificate, &digest, nullptr, nullptr, nullptr);
  const char* name = digest == NID_undef ? "an algorithm" : OBJ_nid2sn(digest);
  return formatted("is signed with {}, which is too weak: reissue it with SHA-256 (openssl x509 -req -sha256)",
                   digest == NID_sha1 ? "SHA-1" : name);
}

bool quotesTlsRefusal(std::string_view message) {
  // The format is that of ERR_error_string(). The message may come from another version of OpenSSL, or from LibreSSL,
  // so ERR_GET_REASON() does not apply. In all of them, the last three of the eight digits hold the reason.
  constexpr std::string_view kPrefix = "error:";
  for (auto at = message.find(kPrefix); at != std::string_view::npos; at = message.find(kPrefix, at + 1)) {
    const std::string_view digits = message.substr(at + kPrefix.size(), 8);
    std::uint32_t code = 0;
    if (std::from_chars(digits.data(), digits.data() + digits.size(), code, 16).ptr - digits.data() != 8) continue;

    const auto reason = static_cast<int>(code & 0xfffU);
    const auto alert = alertOf(reason);
    if (!alert) return reason == SSL_R_WRONG_VERSION_NUMBER;
    // An HTTP proxy refuses the name while it has no route for it, for example during a deployment.
    return !isRetriableAlert(*alert) && *alert != SSL_AD_UNRECOGNIZED_NAME;
  }
  return false;
}

std::string notTls(const std::string& peer, TlsRole role) {
  if (role == TlsRole::Client)
    return formatted("{}: the broker responded in plaintext: this port does not use TLS (security.protocol=PLAINTEXT?)",
                     peer);
  return formatted("{}: the client sent plaintext to a TLS listener (its security.protocol must be SSL)", peer);
}

std::string earlyEnd(const std::string& peer, const TlsContext& context, bool established, std::size_t received) {
  if (context.role() == TlsRole::Server)
    return formatted("{}: the client closed the connection during the TLS handshake", peer);
  if (established) {
    return formatted("{}: the broker closed the connection right after the TLS handshake{}", peer,
                     context.hasCertificate() ? "" : formatted(" (if it requires a client certificate, set {})", kOwn));
  }
  if (received == 0)
    return formatted("{}: the broker closed the connection without a TLS handshake: check that this port uses TLS",
                     peer);
  return formatted("{}: the broker closed the connection during the TLS handshake", peer);
}

}  // namespace klamm::net

#include "security/oauth/assertion.h"

#include <openssl/ec.h>
#include <openssl/pem.h>

#include <memory>
#include <new>
#include <optional>
#include <string_view>

#include "base/encoding.h"
#include "base/fork_guard.h"
#include "base/format.h"
#include "base/read_text.h"
#include "base/text.h"
#include "net/tls/openssl.h"
#include "net/tls/settings.h"
#include "security/crypto.h"
#include "security/oauth/jwt.h"
#include "security/oauth/settings.h"

namespace klamm::security {
namespace {

unsigned char* bytesOf(std::string& text) { return reinterpret_cast<unsigned char*>(text.data()); }

Result<net::KeyOwner> signingKey(const AssertionSettings& settings, ErrorCode code) {
  if (settings.keyFile.empty()) {
    return fail(code,
                "an assertion needs sasl.oauthbearer.assertion.private.key.file or sasl.oauthbearer.assertion.file");
  }
  KLAMM_TRY(net::refusePemAsPath("sasl.oauthbearer.assertion.private.key.file", settings.keyFile, code));
  KLAMM_TRY_ASSIGN(const std::string pem, readText(settings.keyFile, code));
  const net::BioOwner bio = net::memoryBio(pem);
  std::string passphrase = settings.passphrase;  // never null, so that OpenSSL does not prompt
  net::KeyOwner key(PEM_read_bio_PrivateKey(bio.get(), nullptr, nullptr, passphrase.data()));
  ERR_clear_error();
  if (!key && pem.find("ENCRYPTED") != std::string::npos) {
    return fail(code, formatted("cannot decrypt {}; check sasl.oauthbearer.assertion.private.key.passphrase",
                                settings.keyFile));
  }
  if (!key) return fail(code, formatted("{} has no private key in PEM format", settings.keyFile));
  const bool fits = settings.algorithm == "ES256"
                        ? EVP_PKEY_is_a(key.get(), "EC") == 1 && EVP_PKEY_get_bits(key.get()) == 256
                        : EVP_PKEY_is_a(key.get(), "RSA") == 1;
  if (fits) return key;
  return fail(code, formatted("the key in {} does not fit sasl.oauthbearer.assertion.algorithm={}", settings.keyFile,
                              settings.algorithm));
}

/// Converts an ECDSA signature from OpenSSL's DER to the two numbers of 32 bytes that ES256 requires.
std::string fixedWidthSignature(std::string der) {
  constexpr int kWidth = 32;
  const unsigned char* at = bytesOf(der);
  const std::unique_ptr<ECDSA_SIG, net::OpenSslFree<&ECDSA_SIG_free>> numbers(
      d2i_ECDSA_SIG(nullptr, &at, static_cast<long>(der.size())));
  if (!numbers) throw std::bad_alloc();
  std::string signature(std::size_t{2} * kWidth, '\0');
  BN_bn2binpad(ECDSA_SIG_get0_r(numbers.get()), bytesOf(signature), kWidth);
  BN_bn2binpad(ECDSA_SIG_get0_s(numbers.get()), bytesOf(signature) + kWidth, kWidth);
  return signature;
}

std::optional<std::string> signatureOf(std::string text, EVP_PKEY* key) {
  const std::unique_ptr<EVP_MD_CTX, net::OpenSslFree<&EVP_MD_CTX_free>> context(EVP_MD_CTX_new());
  std::string signature(static_cast<std::size_t>(EVP_PKEY_get_size(key)), '\0');
  std::size_t size = signature.size();
  if (!context || EVP_DigestSignInit(context.get(), nullptr, EVP_sha256(), nullptr, key) != 1 ||
      EVP_DigestSign(context.get(), bytesOf(signature), &size, bytesOf(text), text.size()) != 1) {
    ERR_clear_error();
    return std::nullopt;
  }
  signature.resize(size);
  return EVP_PKEY_is_a(key, "EC") == 1 ? fixedWidthSignature(signature) : signature;
}

Status applyTemplate(const std::string& path, Json& header, Json& claims, ErrorCode code) {
  KLAMM_TRY_ASSIGN(const std::string text, readText(path, code));
  const Json parts = parseObject(text);
  const Json& moreHeader = memberOf(parts, "header");
  const Json& moreClaims = memberOf(parts, "payload");
  const auto isValid = [](const Json& part) {
    return part.type == Json::Type::Null || part.type == Json::Type::Object;
  };
  if (parts.type == Json::Type::Null || !isValid(moreHeader) || !isValid(moreClaims))
    return fail(code, formatted(R"({} must be JSON of the form {{"header": {{...}}, "payload": {{...}}}})", path));
  for (const Json& member : moreHeader.items) setMember(header, member.key, member);
  for (const Json& member : moreClaims.items) setMember(claims, member.key, member);
  return {};
}

}  // namespace

AssertionSettings AssertionSettings::from(const LookUp& lookUp) {
  return {
      .file = settingOf(lookUp, "sasl.oauthbearer.assertion.file"),
      .algorithm = lowerCase(settingOf(lookUp, "sasl.oauthbearer.assertion.algorithm")) == "es256" ? "ES256" : "RS256",
      .keyFile = settingOf(lookUp, "sasl.oauthbearer.assertion.private.key.file"),
      .passphrase = settingOf(lookUp, "sasl.oauthbearer.assertion.private.key.passphrase"),
      .templateFile = settingOf(lookUp, "sasl.oauthbearer.assertion.template.file"),
      .audience = settingOf(lookUp, "sasl.oauthbearer.assertion.claim.aud"),
      .issuer = settingOf(lookUp, "sasl.oauthbearer.assertion.claim.iss"),
      .subject = settingOf(lookUp, "sasl.oauthbearer.assertion.claim.sub"),
      .lifetimeSeconds = numberOf(lookUp, "sasl.oauthbearer.assertion.claim.exp.seconds", 300),
      .backdatedSeconds = numberOf(lookUp, "sasl.oauthbearer.assertion.claim.nbf.seconds", 60),
      .hasId = isEnabled(lookUp, "sasl.oauthbearer.assertion.claim.jti.include")};
}

/// As in Kafka, the template overrides the configured claims, and the times and the algorithm override the template.
Result<std::string> makeAssertion(const AssertionSettings& settings, std::int64_t now, ErrorCode code) {
  const ForkGuard noFork;
  if (!settings.file.empty()) {
    KLAMM_TRY_ASSIGN(const std::string text, readText(settings.file, code));
    return std::string(trimmed(text));
  }
  KLAMM_TRY_ASSIGN(const net::KeyOwner key, signingKey(settings, code));
  Json header{.type = Json::Type::Object};
  Json claims{.type = Json::Type::Object};
  if (!settings.audience.empty()) setMember(claims, "aud", stringValue(settings.audience));
  if (!settings.issuer.empty()) setMember(claims, "iss", stringValue(settings.issuer));
  if (!settings.subject.empty()) setMember(claims, "sub", stringValue(settings.subject));
  if (!settings.templateFile.empty()) KLAMM_TRY(applyTemplate(settings.templateFile, header, claims, code));
  setMember(header, "alg", stringValue(settings.algorithm));
  setMember(header, "typ", stringValue("JWT"));
  setMember(claims, "iat", numberValue(std::to_string(now / 1000)));
  setMember(claims, "exp", numberValue(std::to_string(now / 1000 + settings.lifetimeSeconds)));
  setMember(claims, "nbf", numberValue(std::to_string(now / 1000 - settings.backdatedSeconds)));
  if (settings.hasId) setMember(claims, "jti", stringValue(toBase64Url(randomBytes(16))));
  const std::string signedPart = signedPartOf(header, claims);
  const auto signature = signatureOf(signedPart, key.get());
  if (!signature) return fail(code, formatted("cannot sign with the key in {}", settings.keyFile));
  return signedPart + '.' + toBase64Url(*signature);
}

}  // namespace klamm::security

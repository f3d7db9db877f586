// Uses the input as a client's first OAUTHBEARER message, as a broker's challenge, as a JWKS and as a token. It also
// encodes the input's lines as a token's header, claims and signature, because a fuzzer rarely finds valid base64. Each
// token goes to both of a listener's validators, and so to cjose. A real signature lets the claims reach their checks.

#include <openssl/core_names.h>
#include <openssl/rsa.h>

#include <map>

#include "authentication/key_set.h"
#include "authentication/oauth.h"
#include "base/encoding.h"
#include "base/format.h"
#include "fuzz/targets/fuzz.h"
#include "fuzz/targets/scratch_folder.h"
#include "net/tls/openssl.h"
#include "security/oauth/bearer.h"
#include "security/oauth/jwt.h"
#include "support/fakes/manual_clock.h"

namespace klamm::fuzz {
namespace {

using broker::authentication::KeySet;

constexpr int kRsaBytes = 256;

unsigned char* bytesOf(std::string& text) { return reinterpret_cast<unsigned char*>(text.data()); }

class Listeners {
 public:
  Listeners() {
    const std::string token =
        sign(toBase64Url(R"({"alg": "RS256"})") + '.' +
             toBase64Url(R"({"sub": "ann", "aud": "kafka", "iss": "idp", "iat": 0, "exp": 2e9})"));
    demand(accepts(*signed_, security::bearerLogin(token, {})->firstMessage()), "a valid token is refused");
  }

  /// Adds an RS256 signature.
  [[nodiscard]] std::string sign(std::string part) const {
    const net::Owner<EVP_MD_CTX, &EVP_MD_CTX_free> context(EVP_MD_CTX_new());
    std::string signature(kRsaBytes, '\0');
    std::size_t size = signature.size();
    EVP_DigestSignInit(context.get(), nullptr, EVP_sha256(), nullptr, key_.get());
    EVP_DigestSign(context.get(), bytesOf(signature), &size, bytesOf(part), part.size());
    return part + '.' + toBase64Url(signature);
  }

  void send(std::string_view message, bool mayBeSigned = false) const {
    (void)accepts(*unsecured_, message);
    demand(!accepts(*signed_, message) || mayBeSigned, "a forged signature is accepted");
  }

 private:
  [[nodiscard]] bool accepts(security::ServerMechanism& mechanism, std::string_view message) const {
    const auto server = mechanism.begin();
    const auto step = server->evaluate(message);
    if (!step) {
      demandTyped(step.error());
    } else if (!step->identity) {
      demand(!server->evaluate("\1"), "a refused login goes on");
    } else {
      demand(!step->identity->name.empty() && step->identity->expiresAt > clock_.wallMillis() - 30'000,
             "a token without a user, or an expired one, is accepted");
    }
    return step && step->identity;
  }

  /// The EC key is the curve's generator.
  [[nodiscard]] std::string keySet() const {
    BIGNUM* number = nullptr;
    EVP_PKEY_get_bn_param(key_.get(), OSSL_PKEY_PARAM_RSA_N, &number);
    std::string modulus(kRsaBytes, '\0');
    BN_bn2binpad(number, bytesOf(modulus), kRsaBytes);
    BN_free(number);
    return formatted(R"({{"keys": [{{"kty": "RSA", "kid": "k", "e": "AQAB", "n": "{}"}},
        {{"kty": "EC", "kid": "k", "crv": "P-256", "x": "axfR8uEsQkf4vOblY6RA8ncDfYEt6zOg9KE5RdiYwpY",
         "y": "T-NC4v4af5uO5-tKfA-eFivOM1drMV7Oy7ZAaDe_UfU"}}]}})",
                     toBase64Url(modulus));
  }

  [[nodiscard]] std::unique_ptr<security::ServerMechanism> listen(
      const std::map<std::string_view, std::string>& settings) const {
    const auto lookUp = [&](std::string_view key) {
      return settings.contains(key) ? std::optional(settings.at(key)) : std::nullopt;
    };
    return broker::authentication::makeOAuthBearer(
               {.mechanism = "OAUTHBEARER", .lookUp = lookUp, .hasOwnJaasConfig = true, .clock = &clock_})
        .value();
  }

  const ScratchFolder folder_;
  const test::ManualClock clock_{};
  const net::KeyOwner key_{EVP_RSA_gen(kRsaBytes * 8)};
  const std::unique_ptr<security::ServerMechanism> unsecured_ =
      listen({{"sasl.jaas.config", "OAuthBearerLoginModule required;"}});
  const std::unique_ptr<security::ServerMechanism> signed_ =
      listen({{"sasl.oauthbearer.jwks.endpoint.url", "file:" + folder_.write("jwks", keySet())},
              {"sasl.oauthbearer.expected.audience", "kafka"},
              {"sasl.oauthbearer.expected.issuer", "idp"}});
};

void useAsKeys(std::string_view text) {
  const auto keys = KeySet::parse(text);
  if (!keys) {
    demandTyped(keys.error());
    return;
  }
  for (const auto& [algorithm, size] : {std::pair{"RS256", 256U}, {"PS256", 256U}, {"ES256", 64U}, {"ES512", 132U}}) {
    const std::string part = toBase64Url(R"({"alg":)" + jsonString(algorithm) + '}') + '.' + toBase64Url("{}");
    const auto token = security::SignedJwt::parse(part + '.' + toBase64Url(std::string(size, '\1')));
    demand((*keys)->verify(token.value()) != KeySet::Verdict::Valid, "a forged signature is accepted");
  }
}

}  // namespace

void run(BytesView input) {
  static const Listeners listeners;
  const auto present = [](const std::string& token, bool mayBeSigned = false) {
    listeners.send(security::bearerLogin(token, {})->firstMessage(), mayBeSigned);
  };
  const std::string text(asText(input));
  listeners.send(text);
  demand(security::bearerLogin("token", {})->respond(text).has_value(), "the client does not acknowledge a refusal");
  useAsKeys(text);
  present(text);
  const std::size_t first = text.find('\n');
  const std::size_t last = text.rfind('\n');
  if (first == last) return;
  const std::string part =
      toBase64Url(text.substr(0, first)) + '.' + toBase64Url(text.substr(first + 1, last - first - 1));
  const std::string signature = text.substr(last + 1);
  if (signature == "sign") {
    present(listeners.sign(part), true);
    return;
  }
  present(part + '.' + signature);
  present(part + '.' + toBase64Url(signature));
}

}  // namespace klamm::fuzz

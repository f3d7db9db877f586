// Uses the input as a client's first OAUTHBEARER message, as a broker's challenge, as a JWKS and as a token. It also
// encodes the input's lines as a token's header, claims and signature, because a fuzzer rarely finds valid base64.

#include "authentication/key_set.h"
#include "authentication/oauth.h"
#include "fuzz/targets/fuzz.h"
#include "security/crypto.h"
#include "security/oauth/bearer.h"
#include "security/oauth/jwt.h"
#include "support/fakes/manual_clock.h"

namespace {

using klamm::broker::authentication::KeySet;
using namespace klamm::security;

/// The key is the curve's generator.
constexpr std::string_view kKeys = R"({"keys": [{"kty": "EC", "crv": "P-256",
    "x": "axfR8uEsQkf4vOblY6RA8ncDfYEt6zOg9KE5RdiYwpY", "y": "T-NC4v4af5uO5-tKfA-eFivOM1drMV7Oy7ZAaDe_UfU"}]})";

void evaluate(std::string_view message) {
  const klamm::test::ManualClock clock;
  const auto noSettings = [](std::string_view) { return std::optional<std::string>(); };
  const auto mechanism = klamm::broker::authentication::makeOAuthBearer({"OAUTHBEARER", noSettings, {}, &clock});
  const auto server = mechanism.value()->begin();
  const auto step = server->evaluate(message);
  if (!step) return klamm::fuzz::demandTyped(step.error());
  if (!step->identity) return klamm::fuzz::demand(!server->evaluate("\1"), "a refused login goes on");
  klamm::fuzz::demand(!step->identity->name.empty() && step->identity->expiresAt > clock.wallMillis(),
                      "a token without a user, or an expired one, is accepted");
}

void check(const std::string& token) {
  static const auto keys = KeySet::parse(kKeys).value();
  klamm::fuzz::demand(keys->size() == 1, "the key is invalid");
  evaluate(bearerLogin(token, {})->firstMessage());
  const auto jwt = Jwt::parse(token);
  if (!jwt) return klamm::fuzz::demandTyped(jwt.error());
  if (const auto scopes = jwt->checkScopes("scope"); !scopes) klamm::fuzz::demandTyped(scopes.error());
  klamm::fuzz::demand(keys->verify(token, textOf(jwt->header, "alg"), "") != KeySet::Verdict::Valid,
                      "a forged signature is accepted");
}

}  // namespace

void klamm::fuzz::run(BytesView input) {
  const std::string_view text = asText(input);
  evaluate(text);
  demand(bearerLogin("token", {})->respond(text).has_value(), "the client does not acknowledge a refusal");
  if (const auto keys = KeySet::parse(text); !keys) demandTyped(keys.error());
  check(std::string(text));
  const std::size_t first = text.find('\n');
  const std::size_t last = text.rfind('\n');
  if (first == last) return;
  check(toBase64Url(text.substr(0, first)) + '.' + toBase64Url(text.substr(first + 1, last - first - 1)) + '.' +
        toBase64Url(text.substr(last + 1)));
}

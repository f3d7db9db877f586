#include "authentication/oauth.h"

#include <gmock/gmock.h>
#include <openssl/core_names.h>
#include <openssl/pem.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <map>
#include <nlohmann/json.hpp>

#include "base/encoding.h"
#include "net/tls/openssl.h"
#include "security/crypto.h"
#include "security/oauth/assertion.h"
#include "security/oauth/bearer.h"
#include "security/oauth/jwt.h"
#include "support/fakes/manual_clock.h"
#include "support/features.h"

namespace klamm::broker::authentication {
namespace {

using Json = nlohmann::json;
using testing::HasSubstr;

constexpr std::string_view kNotStrict = "has JSON with a repeated member, stray bytes or too many levels";

std::string numberOf(EVP_PKEY* key, const char* name, int width) {
  BIGNUM* number = nullptr;
  EVP_PKEY_get_bn_param(key, name, &number);
  std::string bytes(static_cast<std::size_t>(width), '\0');
  BN_bn2binpad(number, reinterpret_cast<unsigned char*>(bytes.data()), width);
  BN_free(number);
  return toBase64Url(bytes);
}

class OAuthBroker : public testing::Test {
 protected:
  OAuthBroker() {
    std::filesystem::create_directories(folder);
    settings = {{"sasl.server.callback.handler.class",
                 "org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler"},
                {"sasl.oauthbearer.jwks.endpoint.url", "file:" + folder + "/jwks"},
                {"sasl.oauthbearer.expected.audience", "other, kafka"},
                {"sasl.oauthbearer.expected.issuer", "idp"}};
    jwks.push_back(makeKey("ec"));
  }
  ~OAuthBroker() override { std::filesystem::remove_all(folder); }

  /// Stores a new private key in the file `id`, and returns its JWK.
  Json makeKey(const std::string& id, int rsaBits = 0) const {
    const net::KeyOwner key(rsaBits > 0 ? EVP_RSA_gen(rsaBits) : EVP_EC_gen("P-256"));
    const net::BioOwner file(BIO_new_file((folder + '/' + id).c_str(), "w"));
    PEM_write_bio_PrivateKey(file.get(), key.get(), nullptr, nullptr, 0, nullptr, nullptr);
    if (rsaBits > 0)
      return {
          {"kty", "RSA"}, {"kid", id}, {"e", "AQAB"}, {"n", numberOf(key.get(), OSSL_PKEY_PARAM_RSA_N, rsaBits / 8)}};
    return {{"kty", "EC"},
            {"kid", id},
            {"crv", "P-256"},
            {"x", numberOf(key.get(), OSSL_PKEY_PARAM_EC_PUB_X, 32)},
            {"y", numberOf(key.get(), OSSL_PKEY_PARAM_EC_PUB_Y, 32)}};
  }

  /// Returns a token for one minute from now.
  std::string sign(const std::string& key = "ec", const std::string& claims = "{}",
                   const std::string& header = "") const {
    std::ofstream(folder + "/template") << R"({"payload": )" << claims << R"(, "header": )"
                                        << (header.empty() ? Json{{"kid", key}}.dump() : header) << "}";
    return *security::makeAssertion({.algorithm = key.starts_with("rsa") ? "RS256" : "ES256",
                                     .keyFile = folder + '/' + key,
                                     .templateFile = folder + "/template",
                                     .audience = "kafka",
                                     .issuer = "idp",
                                     .subject = "ann",
                                     .lifetimeSeconds = 60},
                                    signedAt, ErrorCode::InvalidConfig);
  }

  /// Returns the error, if any.
  std::string start() {
    mechanism.reset();
    std::ofstream(folder + "/jwks") << Json{{"keys", jwks}};
    const auto lookUp = [&](std::string_view key) {
      return settings.contains(key) ? std::optional(settings.at(key)) : std::nullopt;
    };
    const Log log([this](LogLevel, std::string_view line) { logged = line; });
    auto made = makeMechanism(
        {.mechanism = "OAUTHBEARER", .lookUp = lookUp, .hasOwnJaasConfig = true, .clock = &clock, .log = log});
    if (!made) return made.error().context();
    mechanism = *std::move(made);
    return "";
  }

  /// Returns the user, or the reason in the broker's log.
  std::string logIn(const std::string& token) {
    const auto step = mechanism->begin()->evaluate(security::bearerLogin(token, {{"pool", "p"}})->firstMessage());
    if (!step) return step.error().context();
    if (!step->identity) return logged.substr(logged.find("the token ") + 10);
    expiresAt = *step->identity->expiresAt;
    return step->identity->name;
  }

  static std::string unsecured(const std::string& claims) {
    return toBase64Url(R"({"alg": "none"})") + '.' + toBase64Url(claims) + '.';
  }

  const std::string folder = testing::TempDir() + "klamm-jwks-" + std::to_string(::getpid());
  test::ManualClock clock;
  std::int64_t signedAt = clock.wallMillis();
  std::map<std::string_view, std::string> settings;
  Json jwks = Json::array();
  std::string logged;
  std::int64_t expiresAt = 0;
  std::unique_ptr<security::ServerMechanism> mechanism;
};

TEST_F(OAuthBroker, ChecksTheClaimsOfASignedToken) {
  KLAMM_NEEDS_CJOSE;
  jwks.push_back(makeKey("rsa", 2048));
  ASSERT_EQ(start(), "");
  EXPECT_EQ(logIn(sign("rsa", R"({"sub": "~~~~~~"})")), "~~~~~~");  // base64 and base64url differ for this name
  EXPECT_EQ(expiresAt, signedAt + 60'000);
  EXPECT_EQ(logIn(sign("ec", R"({"aud": ["x", "kafka"]})", "{}")), "ann");
  EXPECT_THAT(logIn(sign("ec", R"({"aud": null})")), HasSubstr("names no audience"));
  EXPECT_THAT(logIn(sign("ec", R"({"iss": "idp/"})")), HasSubstr("is not from"));
  EXPECT_EQ(logIn(sign("ec", R"({"sub": " "})")), "has no sub claim");
  EXPECT_THAT(logIn(sign("ec", R"({"scope": ""})")), HasSubstr("empty or repeated"));

  settings.erase("sasl.oauthbearer.expected.audience");
  EXPECT_THAT(start(), HasSubstr("set sasl.oauthbearer.allow.unverified.audience=true"));
  settings.erase("sasl.oauthbearer.expected.issuer");
  settings["sasl.oauthbearer.allow.unverified.audience"] = "true";
  EXPECT_THAT(start(), HasSubstr("set sasl.oauthbearer.allow.unverified.issuer=true"));
  settings["sasl.oauthbearer.allow.unverified.issuer"] = "true";
  settings["sasl.oauthbearer.sub.claim.name"] = "azp";
  ASSERT_EQ(start(), "");
  EXPECT_EQ(logIn(sign("ec", R"({"aud": "x", "iss": "y", "azp": "bob"})")), "bob");
}

TEST_F(OAuthBroker, ClockSkewExtendsBothEnds) {
  KLAMM_NEEDS_CJOSE;
  settings["sasl.oauthbearer.clock.skew.seconds"] = "5";
  ASSERT_EQ(start(), "");
  signedAt += 6000;
  const std::string token = sign();
  EXPECT_THAT(logIn(token), HasSubstr("is not valid yet"));
  clock.advance(Millis(1000));
  EXPECT_EQ(logIn(token), "ann");
  clock.advance(Millis(69'999));
  EXPECT_EQ(logIn(token), "ann");
  clock.advance(Millis(1));
  EXPECT_EQ(logIn(token), "has expired");
}

TEST_F(OAuthBroker, ForgedToken) {
  KLAMM_NEEDS_CJOSE;
  jwks.push_back(makeKey("rsa-weak", 1024));
  jwks.push_back(makeKey("encrypting"));
  jwks.back()["use"] = "enc";
  jwks.push_back({{"kty", "oct"}, {"kid", "shared"}, {"k", toBase64Url(jwks[0].dump())}});
  makeKey("stranger");
  ASSERT_EQ(start(), "");
  const std::string good = sign();
  const std::string claims = good.substr(good.find('.'), good.rfind('.') - good.find('.'));
  const auto withHmac = [&](const std::string& header) {
    const std::string part = toBase64Url(header) + claims;
    return part + '.' + toBase64Url(security::hmac(security::Hash::Sha256, jwks[0].dump(), part));
  };
  EXPECT_EQ(logIn(toBase64Url(R"({"alg": "none"})") + claims + '.'), "has no signature");
  for (const char* header :
       {R"({"alg": "none", "kid": "ec"})", R"({"alg": "HS256", "kid": "ec"})", R"({"alg": "HS256", "kid": "shared"})"})
    EXPECT_EQ(logIn(withHmac(header)), "is not signed with RSA or ECDSA") << header;
  EXPECT_EQ(logIn(withHmac(R"({"alg": "ES256", "kid": "ec"})")), "has a wrong signature");
  const std::string other = sign("ec", R"({"sub": "admin"})");
  const std::string unsignedOther = other.substr(0, other.rfind('.') + 1);
  for (const std::string& signature :
       {good.substr(good.rfind('.') + 1), toBase64Url(std::string(64, '\0')), other.substr(unsignedOther.size()) + "A"})
    EXPECT_EQ(logIn(unsignedOther + signature), "has a wrong signature") << signature;
  for (const char* signature : {"A", "=", "A=", "A===", "AAAAA===", "AA=A"})  // cjose aborts on some
    EXPECT_EQ(logIn(unsignedOther + signature), "has a signature that is not base64url") << signature;
  EXPECT_EQ(logIn(sign("stranger", "{}", R"({"kid": "ec"})")), "has a wrong signature");
  for (const char* key : {"stranger", "rsa-weak", "encrypting"})
    EXPECT_EQ(logIn(sign(key)), "is signed with an unknown key") << key;
  EXPECT_EQ(logIn(sign("ec", "{}", R"({"crit": ["b64"]})")), "requires an extension of JWS");
  const std::string deep = std::string(20'000, '[') + std::string(20'000, ']');
  EXPECT_EQ(logIn(withHmac(R"({"alg": "ES256", "x": )" + deep + "}")), kNotStrict);
  EXPECT_EQ(logIn(withHmac(deep + deep)), "is larger than 64 KiB");
  EXPECT_EQ(logIn(good), "ann");
}

// Apache Kafka refuses each of these. The form is checked before the signature.
TEST_F(OAuthBroker, RefusesASignedTokenThatCouldBeReadInTwoWays) {
  KLAMM_NEEDS_CJOSE;
  ASSERT_EQ(start(), "");
  const auto verdict = [&](const std::string& header, const std::string& claims) {
    return logIn(toBase64Url(header) + '.' + toBase64Url(claims) + ".AAAA");
  };
  const std::string header = R"({"alg": "ES256"})";
  EXPECT_EQ(verdict(header, R"({"a": [{"b": 1}, {"b": 1}], "b": 1})"), "has a wrong signature");
  EXPECT_EQ(verdict(R"({"alg": "HS256", "alg": "ES256"})", "{}"), kNotStrict);
  for (const std::string& claims : {std::string(R"({"sub": "ann", "s\u0075b": "admin"})"), std::string("{}\0x", 4),
                                    std::string(R"({"a": {"b": 1, "b": 1}})"), std::string("\xef\xbb\xbf{}")})
    EXPECT_EQ(verdict(header, claims), kNotStrict) << claims;
  EXPECT_EQ(logIn(toBase64Url(header) + ".e30=.AAAA"), "has padding after its claims");
  EXPECT_EQ(logIn(sign("ec", "{}", R"({"kid": 1})")), "has an invalid kid");
  EXPECT_EQ(logIn(sign("ec", "{}", R"({"kid": ""})")), "has an invalid kid");
  EXPECT_EQ(logIn(sign("ec", "{}", R"({"cty": "JWT"})")), "claims to contain another token");
  EXPECT_EQ(logIn(sign("ec", R"({"aud": [1, "kafka"]})")), "has an invalid aud");
  EXPECT_EQ(logIn(sign("ec", R"({"jti": 1})")), "has an invalid jti");
  EXPECT_EQ(verdict(header, R"({"exp": 1e30})"), "has an invalid exp");
}

TEST_F(OAuthBroker, RejectedToken) {
  KLAMM_NEEDS_CJOSE;
  ASSERT_EQ(start(), "");
  const auto client = security::bearerLogin(sign("ec", R"({"aud": "billing"})"), {});
  const auto server = mechanism->begin();
  const auto step = server->evaluate(client->firstMessage());
  ASSERT_TRUE(step && !step->identity);
  EXPECT_EQ(step->challenge, R"({"status":"invalid_token"})");
  EXPECT_EQ(*client->respond(step->challenge), "\1");
  EXPECT_EQ(client->refusal(), step->challenge);
  EXPECT_EQ(server->evaluate("\1").error().context(), step->challenge);
  EXPECT_FALSE(server->evaluate(security::bearerLogin(sign(), {})->firstMessage()));
  EXPECT_FALSE(client->respond(""));
}

TEST_F(OAuthBroker, FirstMessageMustBeWellFormedAndNameTheTokensUser) {
  KLAMM_NEEDS_CJOSE;
  ASSERT_EQ(start(), "");
  const std::string auth = "auth=bEARER  " + sign() + '\1';
  EXPECT_TRUE(mechanism->begin()->evaluate("n,a=ann,\1" + auth + '\1').value().identity);
  for (const std::string& message : {"n,a=admin,\1" + auth + '\1', "y,,\1" + auth + '\1', "n,,\1" + auth,
                                     "n,,\1" + auth + "a_b=c\1\1", std::string("n,,\1\1"), std::string("\1")})
    EXPECT_FALSE(mechanism->begin()->evaluate(message)) << message;
}

TEST_F(OAuthBroker, DefaultValidatorTakesOnlyUnsignedTokens) {
  KLAMM_NEEDS_CJOSE;
  settings.erase("sasl.server.callback.handler.class");
  ASSERT_EQ(start(), "");
  EXPECT_EQ(logIn(unsecured(R"({"sub": "ann", "exp": 2e9})")), "has no signature") << "unless there are keys";
  settings.erase("sasl.oauthbearer.jwks.endpoint.url");
  settings["sasl.jaas.config"] = R"(OAuthBearerLoginModule required unsecuredValidatorRequiredScope="a b"
      unsecuredValidatorPrincipalClaimName=name unsecuredValidatorAllowableClockSkewMs="1500";)";
  ASSERT_EQ(start(), "");
  EXPECT_THAT(logged, HasSubstr("anyone can log in"));
  EXPECT_EQ(logIn(unsecured(R"({"name": "ann", "exp": 1699999999, "scope": ["b", "a"]})")), "ann");
  EXPECT_EQ(logIn(unsecured(R"({"name": "ann", "exp": 1699999998, "scope": ["b", "a"]})")), "has expired");
  EXPECT_THAT(logIn(unsecured(R"({"name": "ann", "exp": 2e9, "iat": 1700000002})")), HasSubstr("is not valid yet"));
  EXPECT_EQ(logIn(unsecured(R"({"name": "ann", "exp": 2e9, "scope": "a"})")), "lacks the scope b");
  EXPECT_THAT(logIn(sign()), HasSubstr("is signed"));
}

TEST_F(OAuthBroker, UnsignedTokensNeedTheLoginModuleOfOAuth) {
  settings.clear();
  EXPECT_THAT(start(), HasSubstr("need OAuthBearerLoginModule"));
  settings["sasl.jaas.config"] = "org.apache.kafka.common.security.plain.PlainLoginModule required user_ann=secret;";
  EXPECT_THAT(start(), HasSubstr("need OAuthBearerLoginModule"));
}

TEST_F(OAuthBroker, SettingsThatCannotWorkStopTheStart) {
  settings["sasl.oauthbearer.jwks.endpoint.url"] = "file:/missing";
  EXPECT_EQ(start(), "cannot load the OAuth keys: cannot read /missing: No such file or directory");
  settings.erase("sasl.oauthbearer.jwks.endpoint.url");
  EXPECT_THAT(start(), HasSubstr("sasl.oauthbearer.jwks.endpoint.url must be"));
  settings["sasl.oauthbearer.jwt.validator.class"] = "org.apache.kafka.common.security.oauthbearer.ClientJwtValidator";
  EXPECT_THAT(start(), HasSubstr("ClientJwtValidator names a Java class"));
  settings["sasl.server.callback.handler.class"] = "com.example.Validator";
  EXPECT_THAT(start(), HasSubstr("com.example.Validator names a Java class"));
}

}  // namespace
}  // namespace klamm::broker::authentication

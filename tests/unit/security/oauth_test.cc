#include <gmock/gmock.h>

#include <stdexcept>

#include "base/encoding.h"
#include "fake_provider.h"
#include "security/login/client_mechanisms.h"
#include "security/oauth/jwt.h"
#include "security/oauth/oidc.h"
#include "support/features.h"

namespace klamm::security {
namespace {

using testing::Contains;
using testing::HasSubstr;
using testing::StartsWith;

constexpr char kEndpoint[] = "https://idp/token";

std::string tokenWith(const std::string& claims) { return toBase64Url("{}") + '.' + toBase64Url(claims) + ".c2ln"; }

class OAuthClient : public FakeProvider {
 protected:
  SaslInputs inputs() {
    const auto lookUp = [this](std::string_view key) {
      return keys.contains(key) ? std::optional(keys.at(key)) : std::nullopt;
    };
    return {"OAUTHBEARER", lookUp, callback};
  }
  void setOptions(const std::string& options) { keys["sasl.jaas.config"] = "Module required " + options + ";"; }

  std::string logInWithSettings() {
    const auto settings = saslSettings(inputs());
    return settings ? logIn(*(*settings)->source) : settings.error().context();
  }
  std::string logInWithEndpoint(HttpResponse response) {
    keys["sasl.oauthbearer.token.endpoint.url"] = kEndpoint;
    responses[kEndpoint] = std::move(response);
    const auto source = oidcTokens(inputs(), *jaasOf(inputs().lookUp), {}, dependencies());
    return source ? logIn(**source) : source.error().context();
  }

  const std::string token = tokenWith(R"({"sub": "app", "exp": 1700000060.5})");
  const HttpResponse granted{200, R"({"access_token": ")" + token + R"("})"};
  std::map<std::string_view, std::string> keys;
  OAuthBearerTokenCallback callback;
};

TEST_F(OAuthClient, CallbackProvidesTokenExpiryAndExtensions) {
  setOptions("extension_pool=p extension_cluster=old");
  OAuthBearerToken next{"opaque", std::chrono::system_clock::time_point(Millis(5000)), {{"cluster", "new"}}};
  callback = [&] { return next; };
  EXPECT_EQ(logInWithSettings(), "n,,\1auth=Bearer opaque\1cluster=new\1pool=p\1\1");
  EXPECT_EQ(expiresAt, 5000);
  next.value = "secret\1admin=yes";
  EXPECT_EQ(logInWithSettings(),
            "refused: the token callback's result is invalid: the token is empty or is not ASCII text");
  callback = []() -> OAuthBearerToken { throw std::runtime_error("vault is sealed"); };
  EXPECT_EQ(logInWithSettings(), "retry: the token callback failed: vault is sealed");
}

TEST_F(OAuthClient, UnsecuredTokenHasTheClaimsOfTheOptions) {
  setOptions(R"(unsecuredLoginStringClaim_sub=ann unsecuredLoginListClaim_scope="|a|b" unsecuredLoginNumberClaim_n="2"
                unsecuredLoginLifetimeSeconds="7" unsecuredLoginExtension_trace=x)");
  const std::string message = logInWithSettings();
  ASSERT_THAT(message, testing::EndsWith(".\1trace=x\1\1"));
  auto jwt = Jwt::parse(message.substr(16, message.rfind('.') - 15));
  ASSERT_TRUE(jwt);
  EXPECT_EQ(jwt->time("exp"), expiresAt);
  EXPECT_EQ(jwt->time("iat"), expiresAt - 7000);
  std::erase_if(jwt->claims.items, [](const Json& claim) { return claim.key == "exp" || claim.key == "iat"; });
  std::string text;
  jwt->header.print(text);
  jwt->claims.print(text);
  EXPECT_EQ(text, R"({"alg":"none"}{"n":2.0,"scope":["a","b"],"sub":"ann"})");
}

TEST_F(OAuthClient, SecretIsEncodedOnlyOnRequestAndKeysBeatOptions) {
  KLAMM_NEEDS_CURL;
  setOptions(R"(clientId=app clientSecret="a+b" scope="read&audience=kafka")");
  EXPECT_EQ(logInWithEndpoint(granted), "n,,\1auth=Bearer " + token + "\1\1");
  EXPECT_EQ(expiresAt, 1'700'000'060'500);
  EXPECT_THAT(requests.back().headers, Contains("Authorization: Basic " + toBase64("app:a+b")));
  EXPECT_EQ(requests.back().body, "grant_type=client_credentials&scope=read&audience=kafka");

  keys["sasl.oauthbearer.header.urlencode"] = "true";
  keys["sasl.oauthbearer.client.credentials.client.id"] = "other";
  keys["sasl.oauthbearer.scope"] = "a b";
  keys["sasl.login.connect.timeout.ms"] = "7";
  logInWithEndpoint(granted);
  EXPECT_THAT(requests.back().headers, Contains("Authorization: Basic " + toBase64("other:a%2Bb")));
  EXPECT_EQ(requests.back().body, "grant_type=client_credentials&scope=a%20b");
  EXPECT_EQ(requests.back().connectTimeout, Millis(7));
}

TEST_F(OAuthClient, EndpointErrorsSayWhetherToRetryAndHideTheSecret) {
  KLAMM_NEEDS_CURL;
  setOptions("clientId=app clientSecret=hunter");
  EXPECT_EQ(logInWithEndpoint({401, R"({"error": "invalid_client", "error_description": "hunter is wrong"})"}),
            "refused: the token endpoint https://idp/token responded with status 401: invalid_client");
  EXPECT_THAT(logInWithEndpoint({429, "<html>"}), StartsWith("retry: "));
  EXPECT_THAT(logInWithEndpoint({200, std::string(100'000, '[')}), HasSubstr("without an access_token"));
  EXPECT_EQ(logInWithEndpoint({200, R"({"access_token": "opaque"})"}),
            "refused: the token from https://idp/token is not a JWT, which has three parts");
  keys["sasl.oauthbearer.sub.claim.name"] = "azp";
  EXPECT_THAT(logInWithEndpoint(granted), HasSubstr("has no azp claim"));
}

TEST_F(OAuthClient, AssertionFileReplacesTheSecret) {
  KLAMM_NEEDS_CURL;
  setOptions("clientId=app clientSecret=unused scope=s");
  keys["sasl.oauthbearer.assertion.file"] = write("assertion", "a.b.c\n");
  logInWithEndpoint(granted);
  EXPECT_EQ(requests.back().body,
            "grant_type=client_credentials&client_id=app&scope=s&client_assertion_type="
            "urn%3Aietf%3Aparams%3Aoauth%3Aclient-assertion-type%3Ajwt-bearer&client_assertion=a.b.c");
  EXPECT_THAT(requests.back().headers, testing::Not(Contains(StartsWith("Authorization"))));
  keys["sasl.oauthbearer.jwt.retriever.class"] = "org.apache.kafka.common.security.oauthbearer.JwtBearerJwtRetriever";
  logInWithEndpoint(granted);
  EXPECT_EQ(requests.back().body,
            "grant_type=urn%3Aietf%3Aparams%3Aoauth%3Agrant-type%3Ajwt-bearer&scope=s&assertion=a.b.c");
}

TEST_F(OAuthClient, TokenFileIsReadAgainForEachToken) {
  write("my token", token + "\n");
  keys["sasl.oauthbearer.token.endpoint.url"] = "file://" + folder.string() + "/my%20token";
  const auto settings = saslSettings(inputs());
  ASSERT_TRUE(settings) << settings.error().context();
  EXPECT_THAT(logIn(*(*settings)->source), HasSubstr(token));
  write("my token", tokenWith(R"({"sub": "app", "exp": 1e300})"));
  logIn(*(*settings)->source);
  EXPECT_EQ(expiresAt, 4'102'444'800'000);
}

TEST_F(OAuthClient, SettingsThatCannotWorkSayWhatToSet) {
  KLAMM_NEEDS_CURL;
  EXPECT_THAT(logInWithSettings(), StartsWith("OAUTHBEARER needs tokens: set sasl.oauthbearer.token.endpoint.url"));
  keys["sasl.login.callback.handler.class"] = "com.example.OAuthBearerLoginCallbackHandler";
  EXPECT_THAT(logInWithSettings(), HasSubstr("names a Java class that is not built in; remove it"));
  keys["sasl.login.callback.handler.class"] =
      "shaded.org.apache.kafka.common.security.oauthbearer.secured.OAuthBearerLoginCallbackHandler";
  EXPECT_EQ(logInWithSettings(), "sasl.oauthbearer.token.endpoint.url must be an https:, http: or file: URL");
  keys["sasl.oauthbearer.token.endpoint.url"] = "https:///app:secret@idp";
  EXPECT_EQ(logInWithSettings(), "sasl.oauthbearer.token.endpoint.url must be an https:, http: or file: URL");
  keys["sasl.oauthbearer.token.endpoint.url"] = kEndpoint;
  EXPECT_THAT(logInWithSettings(), HasSubstr("needs sasl.oauthbearer.client.credentials.client.id"));
  keys["sasl.oauthbearer.assertion.claim.iss"] = "app";
  EXPECT_THAT(logInWithSettings(), HasSubstr("needs sasl.oauthbearer.assertion.private.key.file"));
  keys["sasl.oauthbearer.jwt.retriever.class"] = "com.example.Retriever";
  EXPECT_THAT(logInWithSettings(), StartsWith("sasl.oauthbearer.jwt.retriever.class=com.example.Retriever names"));
  setOptions("extension_auth=x");
  EXPECT_THAT(logInWithSettings(), HasSubstr("cannot name a SASL extension"));
}

}  // namespace
}  // namespace klamm::security

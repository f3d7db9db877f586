#include <gmock/gmock.h>

#include "base/encoding.h"
#include "fake_provider.h"
#include "security/aws/msk.h"

namespace klamm::security {
namespace {

using testing::Contains;
using testing::HasSubstr;
using testing::StartsWith;

constexpr char kBroker[] = "b-1.kafka.abc123.c2.kafka.eu-west-1.amazonaws.com";
constexpr char kGlobalSts[] = "https://sts.amazonaws.com/";

HttpResponse stsResponse(const std::string& key, const std::string& expiry = "2023-11-14T23:13:20Z") {
  return {200, "<Credentials><AccessKeyId>" + key + "</AccessKeyId><SecretAccessKey>s</SecretAccessKey>" +
                   "<SessionToken>t</SessionToken><Expiration>" + expiry + "</Expiration></Credentials>"};
}

HttpResponse jsonResponse(const std::string& key) {
  return {200, R"({"AccessKeyId": ")" + key +
                   R"(", "SecretAccessKey": "s", "Token": "t", "Expiration": "2023-11-15T00:14:20.5+02:00"})"};
}

class MskIam : public FakeProvider {
 protected:
  std::shared_ptr<const CredentialSource> source() { return mskTokens(jaas, environment, {}, dependencies()); }
  /// Returns the URL in a login's token, or the error.
  static std::string urlIn(const std::string& message) {
    return message.starts_with("n,,") ? *fromBase64Url(message.substr(16, message.size() - 18)) : message;
  }
  std::string signedUrl(std::string_view host = kBroker) { return urlIn(logIn(*source(), host)); }
  void setKeys() { environment.insert({{"AWS_ACCESS_KEY_ID", "AKID"}, {"AWS_SECRET_ACCESS_KEY", "secret"}}); }

  JaasConfig jaas;
  AwsValues environment = {{"HOME", folder}};
};

// aws_vectors.py prints the expected values. Only the user agent, which is not signed, differs.
TEST_F(MskIam, TokensEqualThoseOfAwsSigner) {
  const std::string start =
      "https://kafka.eu-west-1.amazonaws.com/?Action=kafka-cluster%3AConnect&X-Amz-Algorithm=AWS4-HMAC-SHA256"
      "&X-Amz-Credential=AKID%2F20231114%2Feu-west-1%2Fkafka-cluster%2Faws4_request&X-Amz-Date=20231114T221320Z"
      "&X-Amz-Expires=900&X-Amz-SignedHeaders=host";
  setKeys();
  EXPECT_EQ(signedUrl(), start +
                             "&X-Amz-Signature=3957225d27baa57baa98752ae2b873e27eacbf6ebed94e25ce1e5a49ac86799b"
                             "&User-Agent=klamm");
  environment["AWS_SESSION_TOKEN"] = "a b+/=~";
  EXPECT_EQ(signedUrl(), start +
                             "&X-Amz-Security-Token=a%20b%2B%2F%3D~"
                             "&X-Amz-Signature=d99203d3306fb0473de430a78b3689e5e5494fce402fb18a89dabad504073882"
                             "&User-Agent=klamm");
}

TEST_F(MskIam, AssumeRoleIsSignedAsBotocoreSignsIt) {
  setKeys();
  environment["AWS_SESSION_TOKEN"] = "session";
  jaas.options = {{"awsRoleArn", "arn:role"},
                  {"awsRoleSessionName", "orders"},
                  {"awsRoleExternalId", "x"},
                  {"awsStsRegion", "us-west-2"}};
  responses["https://sts.us-west-2.amazonaws.com/"] = stsResponse("ROLE");
  EXPECT_THAT(signedUrl(), HasSubstr("Credential=ROLE%2F"));
  EXPECT_THAT(requests.at(0).headers,
              Contains("Authorization: AWS4-HMAC-SHA256 Credential=AKID/20231114/us-west-2/sts/aws4_request, "
                       "SignedHeaders=host;x-amz-date;x-amz-security-token, "
                       "Signature=f1da1ee7c9a36cf205ddfacbf3da9b89ff07338576624d22d01b12112516c986"));
}

TEST_F(MskIam, RegionComesFromTheHostBeforeTheEnvironment) {
  setKeys();
  EXPECT_EQ(signedUrl("ec2-1.compute-1.amazonaws.com"),
            "refused: the host name ec2-1.compute-1.amazonaws.com does not show its AWS region; set AWS_REGION");
  write(".aws/config", "[default]\nregion = sa-east-1 # a comment\n");
  EXPECT_THAT(signedUrl("proxy"), StartsWith("https://kafka.sa-east-1.amazonaws.com/"));
  environment["AWS_REGION"] = "us-east-2";
  EXPECT_THAT(signedUrl("proxy"), StartsWith("https://kafka.us-east-2."));
  EXPECT_THAT(signedUrl("boot-x.c1.kafka-serverless.cn-north-1.amazonaws.com.cn"),
              StartsWith("https://kafka.cn-north-1."));
}

TEST_F(MskIam, EachSourceBeatsTheOnesAfterIt) {
  EXPECT_THAT(signedUrl(), StartsWith("refused: found no AWS credentials"));

  responses["http://169.254.169.254/latest/api/token"] = {200, "session"};
  responses["http://169.254.169.254/latest/meta-data/iam/security-credentials/"] = {200, "role\n"};
  responses["http://169.254.169.254/latest/meta-data/iam/security-credentials/role"] = jsonResponse("INSTANCE");
  EXPECT_THAT(signedUrl(), HasSubstr("=INSTANCE%2F"));
  EXPECT_THAT(requests.back().headers, Contains("X-aws-ec2-metadata-token: session"));
  EXPECT_FALSE(requests.back().useProxy);
  EXPECT_EQ(expiresAt, clock.wallMillis() + 60'000);

  environment["AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"] = "/v2/id";
  environment["AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"] = write("pod", "pod-token\n");
  responses["http://169.254.170.2/v2/id"] = jsonResponse("CONTAINER");
  EXPECT_THAT(signedUrl(), HasSubstr("=CONTAINER%2F"));
  EXPECT_THAT(requests.back().headers, Contains("Authorization: pod-token"));

  write(".aws/credentials",
        "[default]\r\naws_access_key_id=DEFAULT\r\naws_secret_access_key=s\r\n"
        "[named]\naws_access_key_id = NAMED\naws_secret_access_key = s\n");
  EXPECT_THAT(signedUrl(), HasSubstr("=DEFAULT%2F"));

  environment.insert({{"AWS_WEB_IDENTITY_TOKEN_FILE", write("web", "a.b.c\n")}, {"AWS_ROLE_ARN", "web"}});
  responses[kGlobalSts] = stsResponse("WEB");
  EXPECT_THAT(signedUrl(), HasSubstr("=WEB%2F"));
  EXPECT_EQ(requests.back().body,
            "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleArn=web&RoleSessionName=aws-msk-iam-auth"
            "&WebIdentityToken=a.b.c");

  setKeys();
  EXPECT_THAT(signedUrl(), HasSubstr("=AKID%2F"));
  jaas.options["awsProfileName"] = "named";
  EXPECT_THAT(signedUrl(), HasSubstr("=NAMED%2F"));
}

TEST_F(MskIam, ProfilesAssumeRolesButDoNotLoop) {
  write(".aws/credentials", "[keys]\naws_access_key_id=KEYS\naws_secret_access_key=s\n");
  write(".aws/config",
        "[profile app]\nrole_arn=app\nsource_profile=keys\n[profile loop]\nrole_arn=x\nsource_profile=loop\n"
        "[profile sso]\nsso_session=work\n");
  responses[kGlobalSts] = stsResponse("APP");
  environment["AWS_PROFILE"] = "app";
  EXPECT_THAT(signedUrl(), HasSubstr("=APP%2F"));
  EXPECT_THAT(requests.at(0).headers, Contains(HasSubstr("Credential=KEYS/20231114/us-east-1/sts/")));
  environment["AWS_PROFILE"] = "loop";
  EXPECT_THAT(signedUrl(), HasSubstr("forms a loop"));
  environment["AWS_PROFILE"] = "sso";
  EXPECT_THAT(signedUrl(), HasSubstr("aws configure export-credentials"));
}

TEST_F(MskIam, RefusedRoleDoesNotFallBackOrQuoteTheRequest) {
  setKeys();
  jaas.options["awsRoleArn"] = "app";
  responses[kGlobalSts] = {403, "<Code>SignatureDoesNotMatch</Code><Message>x-amz-security-token:secret</Message>"};
  EXPECT_EQ(signedUrl(), "refused: AWS STS refused the role app with status 403: SignatureDoesNotMatch");
  responses[kGlobalSts] = {400, "<Code>Throttling</Code>"};
  EXPECT_THAT(signedUrl(), StartsWith("retry: "));
}

// The credentials end long before a token would. Their successors must have the same principal.
TEST_F(MskIam, ShortSession) {
  setKeys();
  jaas.options["awsRoleArn"] = "app";
  responses[kGlobalSts] = stsResponse("FIRST", "2023-11-14T22:13:50Z");
  const auto tokens = source();
  const auto first = tokens->obtain(false);
  ASSERT_TRUE(first);
  EXPECT_EQ((*first)->expiresAt(), clock.wallMillis() + 30'000);

  clock.advance(std::chrono::seconds(24));
  EXPECT_THAT(urlIn((*(*first)->begin(kBroker))->firstMessage()), HasSubstr("X-Amz-Date=20231114T221344Z"));
  responses[kGlobalSts] = stsResponse("SECOND");
  EXPECT_THAT(urlIn(logIn(*tokens, kBroker)), HasSubstr("=SECOND%2F"));
  EXPECT_EQ(requests.at(1).body, requests.at(0).body);
}

}  // namespace
}  // namespace klamm::security

#include "security/scram.h"

#include <gtest/gtest.h>

#include "base/encoding.h"
#include "security/plain.h"

namespace klamm::security {
namespace {

// The example of RFC 7677.
const std::string kClientNonce = "rOprNGfwEbeRWgbNEkqO";
const std::string kServerNonce = "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0";
const std::string kSalt = "W22ZaJ0SNY7soEsUEjb6gQ==";
const std::string kClientFirst = "n,,n=user,r=" + kClientNonce;
const std::string kServerFirst = "r=" + kClientNonce + kServerNonce + ",s=" + kSalt + ",i=4096";
const std::string kClientFinal =
    "c=biws,r=" + kClientNonce + kServerNonce + ",p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=";
const std::string kServerFinal = "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=";

std::unique_ptr<SaslClient> clientOf(const std::string& user = "user") {
  return scramPassword(Hash::Sha256, user, "pencil", [] { return kClientNonce; })->begin("").value();
}

std::unique_ptr<ServerMechanism> serverOf(const std::string& known = "user") {
  const std::string salt = *fromBase64(kSalt);
  const auto stored = credentialOf(Hash::Sha256, saltedPassword(Hash::Sha256, "pencil", salt, 4096), salt, 4096);
  return scramServer(
      Hash::Sha256, [=](const std::string& user) { return user == known ? std::optional(stored) : std::nullopt; },
      [] { return kServerNonce; });
}

TEST(Scram, BothSidesFollowTheExampleOfTheRfc) {
  const auto client = clientOf();
  EXPECT_EQ(client->firstMessage(), kClientFirst);
  EXPECT_EQ(client->respond(kServerFirst).value(), kClientFinal);
  EXPECT_EQ(client->respond(kServerFinal).value(), std::nullopt);

  const auto mechanism = serverOf();
  const auto server = mechanism->begin();
  const auto first = server->evaluate(kClientFirst).value();
  EXPECT_EQ(first.challenge, kServerFirst);
  EXPECT_FALSE(first.identity);
  const auto last = server->evaluate(kClientFinal).value();
  EXPECT_EQ(last.challenge, kServerFinal);
  EXPECT_EQ(last.identity.value().name, "user");
}

TEST(Scram, NamesMayContainSeparators) {
  const auto client = clientOf("a,b=2C");
  const auto mechanism = serverOf("a,b=2C");
  const auto server = mechanism->begin();
  const auto proof = client->respond(server->evaluate(client->firstMessage()).value().challenge).value();
  EXPECT_EQ(server->evaluate(*proof).value().identity.value().name, "a,b=2C");
}

TEST(Scram, TheServerRefusesANameThatIsNotAsciiAsKafkaDoes) {
  const auto mechanism = serverOf("jürgen");
  EXPECT_EQ(mechanism->begin()->evaluate(clientOf("jürgen")->firstMessage()).error().context(),
            "Authentication failed: a SCRAM user name must be ASCII");
}

TEST(Scram, TheClientSendsNoProofForAWeakOrForeignChallenge) {
  const std::string nonce = "r=" + kClientNonce + "x,s=" + kSalt;
  for (const std::string& challenge :
       {nonce + ",i=1", nonce + ",i=2000000000", nonce + ",i=-4096", "r=other,s=" + kSalt + ",i=4096",
        "r=" + kClientNonce + ",s=" + kSalt + ",i=4096", "m=x," + kServerFirst, kServerFinal, std::string()})
    EXPECT_FALSE(clientOf()->respond(challenge)) << challenge;
}

TEST(Scram, TheClientRequiresTheServersSignature) {
  for (const char* last : {"", "v=", "v=AAAA", "v=7rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=", "e=other-error"}) {
    const auto client = clientOf();
    ASSERT_TRUE(client->respond(kServerFirst));
    EXPECT_FALSE(client->respond(last)) << last;
  }
}

TEST(Scram, TheServerRefusesOtherIdentitiesAndDelegationTokens) {
  const auto mechanism = serverOf();
  EXPECT_TRUE(mechanism->begin()->evaluate("n,a=user,n=user,r=x,other=1"));
  for (const char* first : {"n,a=root,n=user,r=x", "n,,n=user,r=x,tokenauth=true", "p=tls-unique,,n=user,r=x",
                            "n,,n=nobody,r=x", "n,,n=user", "n,,n=us=er,r=x", "n", ""})
    EXPECT_FALSE(mechanism->begin()->evaluate(first)) << first;
}

TEST(Plain, AnEmptyPasswordNeverMatches) {
  const auto mechanism = plainServer(JaasConfig::parse(R"(M required user_a="" user_b="x";)").value());
  using namespace std::string_literals;
  EXPECT_TRUE(mechanism->begin()->evaluate("\0b\0x"s));
  for (const std::string& message : {"\0a\0"s, "\0c\0"s, "\0b\0x\0"s, "\0b\0xx"s, "b\0x"s})
    EXPECT_FALSE(mechanism->begin()->evaluate(message));
}

}  // namespace
}  // namespace klamm::security

// The expected names come from Kafka 4.4's SslPrincipalMapper and KerberosShortNamer.

#include "authentication/principal_builder.h"

#include <gtest/gtest.h>

namespace klamm::broker::authentication {
namespace {

struct Mapping {
  const char* rules;
  const char* given;
  const char* expected;  ///< a name, "refused" if no rule matches, or "invalid" if the rules are
};

TEST(PrincipalBuilder, MapsSubjectsAsKafkaDoes) {
  const Mapping mappings[] = {
      {"DEFAULT", "CN=a,O=b", "CN=a,O=b"},
      {"", "CN=a", "refused"},
      {"RULE:^CN=(.*?),OU=Users.*$/$1/L,DEFAULT", "CN=Alice,OU=Users,O=x", "alice"},
      {"RULE:^CN=(.*?),OU=Users.*$/$1/L,DEFAULT", "CN=Bob,OU=Staff", "CN=Bob,OU=Staff"},
      {" RULE:^CN=(.*?),OU=(.*?)$/$1@$2/U , ,RULE:^CN=(.*)$/$1/", "CN=a,OU=b", "A@B"},
      {"RULE:^CN=(.*?),OU=(.*?)$/$1@$2/U ,RULE:^CN=(.*)$/$1/", "CN=a", "a"},
      {"RULE:CN=a/x/", "CN=ab", "refused"},
      {"RULE:(.*)/x$1/", "CN=a", "xCN=ax"},
      {"RULE:CN=(.*?)/$1/", "CN=abc", "abc"},
      {R"(RULE:^CN=(a\/b)$/\/$1\$/)", "CN=a/b", "/a/b$"},
      {R"(RULE:^CN=((\\,|\w)+)(,.*|$)/$1/)", R"(CN=Doe\,John,O=x)", R"(Doe\,John)"},
      {"RULE:^CN=(?<name>[^,]*).*$/${name}/", "CN=jürgen,O=x", "jürgen"},
      {"RULE:^CN=(a)(b)?$/$12$2/", "CN=a", "a2"},
      {"RULE:^.*[Cc][Nn]=([a-zA-Z0-9.]*).*$/$1/Lx,DEFAULT", "OU=x,cn=Kafka.One,O=y", "invalid"},
      {"RULE:(?i)cn=(.*)/$0/", "CN=a", "CN=a"},
      {"RULE:.*?/-/", "CN=ü", "-C-N-=-ü-"},
      {"RULE:CN=(.*)/$1", "CN=a", "invalid"},
      {"DEFAULTS", "CN=a", "invalid"},
      {"RULE:(/x/", "CN=a", "invalid"},
  };
  for (const auto& [rules, given, expected] : mappings) {
    const auto builder = PrincipalBuilder::forCertificates(rules);
    EXPECT_EQ(builder ? builder->nameOfSubject(given).value_or("refused") : "invalid", expected) << rules;
  }
}

TEST(PrincipalBuilder, MapsKerberosPrincipalsAsKafkaDoes) {
  const Mapping mappings[] = {
      {"DEFAULT", "alice@EXAMPLE.COM", "alice"},
      {"DEFAULT", "kafka/host@EXAMPLE.COM", "kafka"},
      {"DEFAULT", "alice@OTHER.COM", "refused"},
      {"DEFAULT", "a/b/c@EXAMPLE.COM", "refused"},
      {R"(RULE:[1:$1@$0](.*@OTHER\.COM)s/@.*//,DEFAULT)", "alice@OTHER.COM", "alice"},
      {R"(RULE:[1:$1@$0](.*@OTHER\.COM)s/@.*//,DEFAULT)", "bob/x@OTHER.COM", "refused"},
      {"RULE:[2:$1-$2]", "kafka/host@X", "kafka-host"},
      {"RULE:[1:$1@$0], DEFAULT", "alice@EXAMPLE.COM", "refused"},
      {"RULE:[1:$1](App.*)s/p/x/", "Apple@X", "Axple"},
      {"RULE:[1:$1](App.*)s/p/x/g/U", "Apple@X", "AXXLE"},
      {"RULE:[1:$1]/L", "ALICE@X", "alice"},
      {R"(RULE:[2:$1](App\..*)s/App\.(.*)/$1/g)", "App.svc/host@X", "svc"},
      {"RULE:[1:$1](li),DEFAULT", "alice@EXAMPLE.COM", "alice"},
      {"RULE:[1:$1]s/.*/x/g", "alice@X", "xx"},
      {"RULE:[1:$1]s/a/b", "a@X", "invalid"},
      {"RULE:$1", "a@X", "invalid"},
  };
  for (const auto& [rules, given, expected] : mappings) {
    const auto builder = PrincipalBuilder::forKerberos(rules);
    EXPECT_EQ(builder ? builder->nameOfPrincipal(given, "EXAMPLE.COM").value_or("refused") : "invalid", expected)
        << rules;
  }
}

TEST(PrincipalBuilder, DiffersFromKafkaInPatternsReferencesAndCase) {
  EXPECT_FALSE(PrincipalBuilder::forCertificates("RULE:CN=(?!admin)(.*)/$1/"));
  EXPECT_FALSE(PrincipalBuilder::forCertificates("RULE:CN=(.*)/$2/"));
  EXPECT_FALSE(PrincipalBuilder::forKerberos("RULE:[1:$2]"));
  EXPECT_EQ(PrincipalBuilder::forCertificates("RULE:CN=(.*)/$1/L")->nameOfSubject("CN=JÖRG").value(), "jÖrg");
}

}  // namespace
}  // namespace klamm::broker::authentication

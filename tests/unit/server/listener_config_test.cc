#include "server/listener_config.h"

#include <gtest/gtest.h>

#include "config/file_check.h"
#include "support/net/certificates.h"

namespace klamm::broker::server {
namespace {

Result<std::vector<ListenerConfig>> listeners(const config::BrokerConfig::Entries& entries) {
  std::vector<std::string> warnings;
  KLAMM_TRY_ASSIGN(const auto checked, config::makeChecked(entries, warnings));
  return listenersOf(checked);
}

std::string rejection(const config::BrokerConfig::Entries& entries) {
  const auto result = listeners(entries);
  return result ? "accepted" : result.error().context();
}

TEST(ListenerConfig, AcceptsUnsignedTokensOnlyWithItsOwnLoginModule) {
  const auto starts = [](const std::string& key) {
    std::vector<std::string> warnings;
    const auto config = config::makeChecked({{"listeners", "SASL_PLAINTEXT://:0"},
                                             {"sasl.enabled.mechanisms", "OAUTHBEARER"},
                                             {key, "OAuthBearerLoginModule required;"}},
                                            warnings);
    ListenerConfig listener = listenersOf(config.value()).value().front();
    return enableMechanisms(listener, *config, {.clock = &systemClock()}).has_value();
  };
  EXPECT_FALSE(starts("sasl.jaas.config"));
  EXPECT_TRUE(starts("listener.name.sasl_plaintext.oauthbearer.sasl.jaas.config"));
}

TEST(ListenerConfig, ListensOnLoopbackByDefault) {
  const auto result = listeners({});
  ASSERT_TRUE(result);
  ASSERT_EQ(result->size(), 1U);
  EXPECT_EQ((*result)[0].hosts, (std::vector<std::string>{"127.0.0.1", "::1"}));
  EXPECT_EQ((*result)[0].port, 9092);
  EXPECT_EQ((*result)[0].advertised.host, "");
}

TEST(ListenerConfig, AcceptsTheConfigOfACombinedNode) {
  const auto result = listeners({{"controller.listener.names", "CONTROLLER"},
                                 {"listeners", "PLAINTEXT://127.0.0.1:9092,CONTROLLER://127.0.0.1:19391"},
                                 {"advertised.listeners", "PLAINTEXT://127.0.0.1:9092"},
                                 {"listener.security.protocol.map", "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT"}});
  ASSERT_TRUE(result);
  ASSERT_EQ(result->size(), 1U) << "the controller's own listener serves no clients";
  EXPECT_EQ((*result)[0].hosts, std::vector<std::string>{"127.0.0.1"});
  EXPECT_EQ((*result)[0].advertised, (net::Endpoint{"127.0.0.1", 9092}));
}

TEST(ListenerConfig, AcceptsSeveralListenersWithAProtocolMap) {
  const auto result = listeners({{"listeners", "INSIDE://:9092, outside://[::1]:9093"},
                                 {"listener.security.protocol.map", "INSIDE:PLAINTEXT,OUTSIDE:plaintext"},
                                 {"advertised.listeners", "OUTSIDE://broker.example.org:443,INSIDE://:19092"}});
  ASSERT_TRUE(result);
  ASSERT_EQ(result->size(), 2U);
  EXPECT_EQ((*result)[0].hosts, (std::vector<std::string>{"0.0.0.0", "::"}));
  EXPECT_EQ((*result)[0].advertised, (net::Endpoint{"", 19092}));
  EXPECT_EQ((*result)[1].name, "OUTSIDE");
  EXPECT_EQ((*result)[1].hosts, std::vector<std::string>{"::1"});
  EXPECT_EQ((*result)[1].advertised.host, "broker.example.org");
}

TEST(ListenerConfig, RejectsMalformedInputWithASpecificError) {
  for (const char* value :
       {"9092", "PLAINTEXT:9092", "PLAINTEXT://host", "PLAINTEXT://host:port", "PLAINTEXT://host:70000", "://host:1"}) {
    EXPECT_NE(
        rejection({{"listeners", value}}).find("Invalid value " + std::string(value) + " for configuration listeners"),
        std::string::npos)
        << value;
  }
  EXPECT_NE(rejection({{"listener.security.protocol.map", "PLAINTEXT"}}).find("listener.security.protocol.map"),
            std::string::npos);
  EXPECT_NE(rejection({{"listeners", "OTHER://:1"}}).find("no entry in listener.security.protocol.map"),
            std::string::npos);
  EXPECT_NE(rejection({{"listeners", "PLAINTEXT://:1,PLAINTEXT://:2"}}).find("appears twice"), std::string::npos);
  EXPECT_NE(rejection({{"advertised.listeners", "PLAINTEXT://0.0.0.0:1"}}).find("nonroutable"), std::string::npos);
  EXPECT_NE(rejection({{"controller.listener.names", "PLAINTEXT"}}).find("no listener for clients"), std::string::npos);
}

TEST(ListenerConfig, PerListenerTlsSettingsOverrideTheCommonOnes) {
  const test::Certificates certificates;
  const config::BrokerConfig::Entries common{
      {"listeners", "INSIDE://:1,OUTSIDE://:2,PLAINTEXT://:3"},
      {"listener.security.protocol.map", "INSIDE:SSL,OUTSIDE:ssl,PLAINTEXT:PLAINTEXT"},
      {"ssl.keystore.type", "PEM"},
      {"ssl.keystore.key", certificates.server.key},
      {"ssl.keystore.certificate.chain", certificates.server.certificate},
      {"listener.name.OUTSIDE.ssl.enabled.protocols", "TLSv1.3"}};
  const auto result = listeners(common);
  ASSERT_TRUE(result) << result.error().context();
  ASSERT_TRUE((*result)[0].tls && (*result)[1].tls);
  EXPECT_EQ((*result)[0].tls->versions(), "TLSv1.2, TLSv1.3");
  EXPECT_EQ((*result)[1].tls->versions(), "TLSv1.3");
  EXPECT_EQ((*result)[2].tls, nullptr);
  auto broken = common;
  broken.emplace_back("listener.name.inside.ssl.keystore.type", "PKCS11");
  EXPECT_EQ(rejection(broken).rfind("listener INSIDE: ", 0), 0U) << rejection(broken);
  EXPECT_NE(rejection({{"listeners", "SSL://:1"}}).find("listener SSL: a TLS listener needs a certificate"),
            std::string::npos);
}

TEST(ListenerConfig, RequiresTheInterBrokerListenerToExist) {
  EXPECT_EQ(rejection({{"inter.broker.listener.name", "PLAINTEXT"}}), "accepted");
  EXPECT_EQ(rejection({{"security.inter.broker.protocol", "PLAINTEXT"}}), "accepted");
  EXPECT_NE(rejection({{"inter.broker.listener.name", "INSIDE"}})
                .find("Invalid value INSIDE for configuration inter.broker.listener.name"),
            std::string::npos);
  EXPECT_NE(rejection({{"security.inter.broker.protocol", "SSL"}})
                .find("Invalid value SSL for configuration security.inter.broker.protocol"),
            std::string::npos);
  EXPECT_NE(rejection({{"inter.broker.listener.name", "PLAINTEXT"}, {"security.inter.broker.protocol", "PLAINTEXT"}})
                .find("both set"),
            std::string::npos);
}

}  // namespace
}  // namespace klamm::broker::server

// klamm broker-api-versions: Kafka's BrokerApiVersionsCommand.

#include <klamm/admin.h>

#include "common/client_config.h"
#include "common/tools.h"
#include "kafka/cluster/api_versions.h"

namespace klamm::tools {
namespace {

constexpr Option kBrokerApiVersionsOptions[] = {
    kBootstrapServer,
    {"command-config", Takes::Value, "FILE", "A .properties file with admin client settings."},
};

constexpr Command kBrokerApiVersionsCommand = {
    "broker-api-versions", "Shows the APIs and versions that each broker supports.", "--bootstrap-server HOST:PORT",
    "  klamm broker-api-versions --bootstrap-server localhost:9092\n", kBrokerApiVersionsOptions};

}  // namespace

const Command& brokerApiVersionsCommand() noexcept { return kBrokerApiVersionsCommand; }

int runBrokerApiVersions(const Call& call) {
  const auto arguments = readCall(kBrokerApiVersionsCommand, call);
  if (!arguments) return 0;
  PropertyMap properties = readProperties(*arguments, {"command-config", "", "", ""});
  // Health checks run this inside a container, which may not reach the advertised port. Kafka reports that at once.
  properties.try_emplace("retries", "2");
  Admin admin(adminConfig(*arguments, properties, "klamm-broker-api-versions"));
  printApiVersions(admin);
  return 0;
}

}  // namespace klamm::tools

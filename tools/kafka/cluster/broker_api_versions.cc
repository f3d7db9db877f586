// klamm broker-api-versions: Kafka's BrokerApiVersionsCommand.

#include <klamm/admin.h>

#include "common/client_config.h"
#include "kafka/cluster/api_versions.h"

namespace klamm::tools {
namespace {

constexpr Option kBrokerApiVersionsOptions[] = {
    kBootstrapServer,
    kAdminConfigFile,
};

int runBrokerApiVersions(const Arguments& arguments) {
  PropertyMap properties = readProperties(
      arguments, {.file = "command-config", .deprecatedFile = "", .properties = "", .deprecatedProperties = ""});
  // Health checks run this inside a container, which may not reach the advertised port. Kafka reports that at once.
  properties.try_emplace("retries", "2");
  Admin admin(adminConfig(arguments, properties, "klamm-broker-api-versions"));
  printApiVersions(admin);
  return 0;
}

}  // namespace

extern const Command kBrokerApiVersionsCommand = {
    .summary = "Shows the APIs and versions that each broker supports.",
    .usage = "--bootstrap-server HOST:PORT",
    .examples = "  klamm broker-api-versions --bootstrap-server localhost:9092\n",
    .options = kBrokerApiVersionsOptions,
    .run = runBrokerApiVersions};

}  // namespace klamm::tools

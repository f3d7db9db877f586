// klamm configs: Kafka's ConfigCommand.

#include <klamm/admin.h>

#include <algorithm>
#include <set>

#include "base/format.h"
#include "common/client_config.h"
#include "common/lists.h"
#include "common/terminal.h"
#include "kafka/configs/changes.h"
#include "kafka/configs/clients.h"
#include "kafka/configs/entity.h"

namespace klamm::tools {
namespace {

using ConfigResourceType = ConfigResource::Type;

constexpr Option kConfigsOptions[] = {
    kBootstrapServer,
    {"bootstrap-controller", Takes::Value, "HOST:PORT,...", "Connect to these controllers instead of brokers."},
    kAdminConfigFile,
    {"describe", Takes::Nothing, "", "Print the dynamic settings of one entity, or of all entities of a type."},
    {"all", Takes::Nothing, "", "With --describe, include static and default settings."},
    {"alter", Takes::Nothing, "", "Change the settings of one entity. All changes succeed or fail together."},
    {"add-config", Takes::Value, "KEY=VALUE,...",
     "The settings to add or change. Put a list in brackets: cleanup.policy=[compact,delete]. The quotas are "
     "producer_byte_rate, consumer_byte_rate, request_percentage, controller_mutation_rate and, for ips, "
     "connection_creation_rate. A credential is SCRAM-SHA-256=[password=PASSWORD], or the same with SCRAM-SHA-512."},
    {"add-config-file", Takes::Value, "FILE", "A .properties file with the settings to add or change."},
    {"delete-config", Takes::Value, "KEY,...", "The settings to return to their defaults."},
    {"entity-type", Takes::Value, "TYPE",
     "topics, brokers, broker-loggers, groups, client-metrics, users, clients or ips. users and clients can be "
     "combined."},
    {"entity-name", Takes::Value, "NAME", "The entity's name or id."},
    {"entity-default", Takes::Nothing, "",
     "In place of a name, select the defaults of brokers, users, clients or ips."},
    {"topic", Takes::Value, "NAME", "Select this topic."},
    {"broker", Takes::Value, "ID", "Select this broker."},
    {"broker-defaults", Takes::Nothing, "", "Select the defaults of all brokers."},
    {"broker-logger", Takes::Value, "ID", "Select the log levels of this broker."},
    {"group", Takes::Value, "ID", "Select this group."},
    {"client-metrics", Takes::Value, "NAME", "Select this client metrics subscription."},
    {"user", Takes::Value, "NAME", "Select this user's quotas and SCRAM credentials."},
    {"user-defaults", Takes::Nothing, "", "Select the default quotas of users."},
    {"client", Takes::Value, "ID", "Select this client id's quotas. With a user, they apply only to that user."},
    {"client-defaults", Takes::Nothing, "", "Select the default quotas of client ids."},
    {"ip", Takes::Value, "ADDRESS", "Select this IP address's connection quota."},
    {"ip-defaults", Takes::Nothing, "", "Select the default connection quota of IP addresses."},
};

constexpr RetiredOption kRetiredConfigsOptions[] = {
    {"zookeeper", "--zookeeper is no longer supported. Use --bootstrap-server with the address of a broker"}};

void checkAction(const Arguments& arguments) {
  if (arguments.has("describe") == arguments.has("alter"))
    throw UsageError("Command must include exactly one action: --describe, --alter");
  arguments.rejectTogether("describe", {"add-config", "add-config-file", "delete-config"});
  if (arguments.has("alter") && arguments.has("all")) say("Warning: --all has no effect with --alter.");
}

/// Returns the names of the entities that exist or have dynamic settings.
std::set<std::string> existingNames(Admin& admin, ConfigResourceType type) {
  std::set<std::string> names;
  if (type == ConfigResourceType::Topic) {
    for (const auto& topic : admin.listTopics({.listInternal = true}).get()) names.insert(topic.first);
  } else if (type == ConfigResourceType::Broker || type == ConfigResourceType::BrokerLogger) {
    for (const Node& node : admin.describeCluster().get().nodes) names.insert(std::to_string(node.id));
  } else {
    for (const ConfigResource& resource : admin.listConfigResources({type}).get()) names.insert(resource.name);
  }
  if (type == ConfigResourceType::Group) {
    for (const GroupListing& group : admin.listGroups().get()) names.insert(group.groupId);
  }
  return names;
}

/// Throws InvalidTopicException for a name that no topic can have.
bool entityExists(Admin& admin, ConfigResourceType type, const std::string& name) {
  if (type != ConfigResourceType::Topic) return existingNames(admin, type).contains(name);
  try {
    admin.describeTopics({name}).all.get();
    return true;
  } catch (const UnknownTopicOrPartitionException&) {
    return false;
  }
}

/// Returns true if the value was set on this resource itself. Every logger counts, as in Kafka's tool.
bool isDynamicIn(const ConfigResource& resource, ConfigSource source) {
  switch (resource.type) {
    case ConfigResourceType::Topic:
      return source == ConfigSource::DynamicTopicConfig;
    case ConfigResourceType::Broker:
      return source ==
             (resource.name.empty() ? ConfigSource::DynamicDefaultBrokerConfig : ConfigSource::DynamicBrokerConfig);
    case ConfigResourceType::ClientMetrics:
      return source == ConfigSource::DynamicClientMetricsConfig;
    case ConfigResourceType::Group:
      return source == ConfigSource::DynamicGroupConfig;
    case ConfigResourceType::BrokerLogger:
      break;
  }
  return true;
}

std::string configLine(const ConfigEntry& entry) {
  std::vector<std::string> synonyms;
  for (const ConfigSynonym& synonym : entry.synonyms)
    synonyms.push_back(formatted("{}:{}={}", toString(synonym.source), synonym.name, synonym.value.value_or("null")));
  return formatted("  {}={} sensitive={} synonyms={{{}}}\n", entry.name, entry.value.value_or("null"),
                   entry.isSensitive, joinList(synonyms, ", "));
}

std::vector<ConfigResource> resourcesOf(Admin& admin, const ConfigEntity& entity) {
  if (entity.name) return {{*entity.type, *entity.name}};
  std::vector<ConfigResource> resources;
  for (const std::string& name : existingNames(admin, *entity.type)) resources.push_back({*entity.type, name});
  if (entity.type == ConfigResourceType::Broker) resources.push_back({*entity.type, ""});
  return resources;
}

void describeEntities(Admin& admin, const ConfigEntity& entity, bool showsAll) {
  if (!showsAll && entity.name && !entity.name->empty() && !entityExists(admin, *entity.type, *entity.name)) {
    print(formatted("The {} '{}' doesn't exist and doesn't have dynamic config.\n", entity.noun(), *entity.name));
    return;
  }
  const auto resources = resourcesOf(admin, entity);
  const auto described = admin.describeConfigs(resources, {.includeSynonyms = true});
  for (const ConfigResource& resource : resources) {
    auto entries = described.values.at(resource).get();
    std::sort(entries.begin(), entries.end(), [](const auto& a, const auto& b) { return a.name < b.name; });
    std::string text =
        resource.name.empty()
            ? formatted("Default configs for {} in the cluster are:\n", entity.typeName)
            : formatted("{} configs for {} {} are:\n", showsAll ? "All" : "Dynamic", entity.noun(), resource.name);
    for (const ConfigEntry& entry : entries)
      if (showsAll || isDynamicIn(resource, entry.source)) text += configLine(entry);
    print(text);
  }
}

void alterEntity(Admin& admin, const std::vector<ConfigEntity>& entities, const std::vector<AlterConfigOp>& changes) {
  const ConfigEntity& entity = entities.front();
  const std::string name = entity.name.value_or("");
  if (entity.type)
    admin.incrementalAlterConfigs({{{*entity.type, name}, changes}}).all.get();
  else
    alterClients(admin, entities, changes);
  print(name.empty() ? formatted("Completed updating default config for {} in the cluster.\n", entity.typeName)
                     : formatted("Completed updating config for {} {}.\n", entity.noun(), name));
}

int runConfigs(const Arguments& arguments) {
  checkAction(arguments);
  const std::vector<ConfigEntity> entities = configEntitiesOf(arguments);
  const auto changes = arguments.has("alter") ? configChangesOf(arguments) : std::vector<AlterConfigOp>();
  Admin admin(adminConfig(arguments, "klamm-configs"));
  if (arguments.has("alter"))
    alterEntity(admin, entities, changes);
  else if (entities.front().type)
    describeEntities(admin, entities.front(), arguments.has("all"));
  else
    describeClients(admin, entities);
  return 0;
}

}  // namespace

extern const Command kConfigsCommand = {
    .summary = "Describes and changes the settings of topics, brokers and groups, and quotas and SCRAM users.",
    .usage = "--bootstrap-server HOST:PORT --describe | --alter [options]",
    .examples =
        "  klamm configs --bootstrap-server localhost:9092 --describe --topic orders --all\n"
        "  klamm configs --bootstrap-server localhost:9092 --alter --topic orders --add-config retention.ms=3600000\n"
        "  klamm configs --bootstrap-server localhost:9092 --alter --broker-defaults --delete-config log.retention.ms\n"
        "  klamm configs --bootstrap-server localhost:9092 --alter --user alice --add-config "
        "producer_byte_rate=1000000\n",
    .options = kConfigsOptions,
    .retired = kRetiredConfigsOptions,
    .destructiveOptions = "alter",
    .run = runConfigs};

}  // namespace klamm::tools

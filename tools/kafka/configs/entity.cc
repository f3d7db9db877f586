#include "kafka/configs/entity.h"

#include <cstdint>

#include "base/format.h"
#include "base/text.h"
#include "common/client_config.h"
#include "common/lists.h"

namespace klamm::tools {
namespace {

using ConfigResourceType = ConfigResource::Type;

struct EntityType {
  std::string_view name;
  std::string_view option;                 ///< selects one entity of this type
  std::string_view defaultsOption;         ///< selects the defaults; empty if the type has none
  std::optional<ConfigResourceType> type;  ///< absent for the types that hold quotas and credentials
};

constexpr EntityType kEntityTypes[] = {
    {"topics", "topic", "", ConfigResourceType::Topic},
    {"brokers", "broker", "broker-defaults", ConfigResourceType::Broker},
    {"broker-loggers", "broker-logger", "", ConfigResourceType::BrokerLogger},
    {"groups", "group", "", ConfigResourceType::Group},
    {"client-metrics", "client-metrics", "", ConfigResourceType::ClientMetrics},
    {"clients", "client", "client-defaults", std::nullopt},
    {"users", "user", "user-defaults", std::nullopt},
    {"ips", "ip", "ip-defaults", std::nullopt},
};

const EntityType& findEntityType(std::string_view name) {
  std::vector<std::string_view> supported;
  for (const EntityType& type : kEntityTypes) {
    if (type.name == name) return type;
    supported.push_back(type.name);
  }
  throw UsageError(
      formatted("Invalid entity type {}, the entity type must be one of {}", name, joinList(supported, ", ")));
}

/// An unset variable in a script must not change the defaults of all brokers or users.
std::string checkedName(const EntityType& type, std::string name) {
  if (name.empty() && !type.defaultsOption.empty())
    throw UsageError(formatted("The {} {} is empty. Use --{} to select the defaults of all {}", type.option,
                               type.type ? "id" : "name", type.defaultsOption, type.name));
  return name;
}

/// Reads --topic, --user-defaults and so on. As in Kafka's tool, the named entities come first.
std::vector<ConfigEntity> flaggedEntities(const Arguments& arguments) {
  std::vector<ConfigEntity> entities;
  for (const EntityType& type : kEntityTypes)
    if (const auto name = arguments.text(type.option))
      entities.push_back({type.type, type.name, checkedName(type, *name)});
  for (const EntityType& type : kEntityTypes)
    if (arguments.has(type.defaultsOption)) entities.push_back({type.type, type.name, ""});
  return entities;
}

/// The first --entity-name or --entity-default belongs to the first --entity-type, wherever it stands.
std::vector<ConfigEntity> typedEntities(const Arguments& arguments) {
  std::vector<ConfigEntity> entities;
  for (const std::string& name : arguments.all("entity-type")) {
    const EntityType& type = findEntityType(name);
    entities.push_back({type.type, type.name});
  }
  auto name = arguments.all("entity-name").begin();
  auto entity = entities.begin();
  for (const std::string& option : arguments.order()) {
    if (option != "entity-name" && option != "entity-default") continue;
    if (entity == entities.end()) throw UsageError("More entity names specified than entity types");
    entity->name = option == "entity-name" ? checkedName(findEntityType(entity->typeName), *name++) : "";
    ++entity;
  }
  return entities;
}

void checkCombination(const std::vector<ConfigEntity>& entities) {
  std::vector<std::string_view> types;
  for (const ConfigEntity& entity : entities) types.push_back(entity.typeName);
  if (const auto twice = duplicatesIn(types); !twice.empty())
    throw UsageError("Duplicate entity type(s) specified: " + joinList(twice));
  if (types.size() > 1 && std::set(types.begin(), types.end()) != std::set<std::string_view>{"clients", "users"})
    throw UsageError("Only 'users' and 'clients' entity types may be specified together");
}

void checkEntity(const Arguments& arguments, const ConfigEntity& entity) {
  const std::string name = entity.name.value_or("");
  const bool isAlter = arguments.has("alter");
  const bool hasDefaults = !findEntityType(entity.typeName).defaultsOption.empty();
  const bool isLogger = entity.type == ConfigResourceType::BrokerLogger;
  if (!isAlter && !hasDefaults && arguments.has("entity-default"))
    throw UsageError(formatted("--entity-default must not be specified with --describe of {}", entity.typeName));
  if (isAlter && hasDefaults && !entity.name)
    throw UsageError(
        formatted("An entity-name or default entity must be specified with --alter of {}", entity.typeName));
  if (!hasDefaults && name.empty() && (entity.name || isAlter || isLogger))
    throw UsageError(
        formatted("An entity name must be specified with --{} of {}", isAlter ? "alter" : "describe", entity.typeName));
  if (name.empty()) return;
  if ((entity.type == ConfigResourceType::Broker || isLogger) && !parseDecimal<std::int32_t>(name))
    throw UsageError(
        formatted("The entity name for {} must be a valid integer broker id, but it is: {}", entity.typeName, name));
  if (entity.typeName == "ips" && !isResolvable(name))
    throw UsageError("The entity name for ips must be a valid IP or resolvable host, but it is: " + name);
}

}  // namespace

std::vector<ConfigEntity> configEntitiesOf(const Arguments& arguments) {
  std::vector<ConfigEntity> entities = flaggedEntities(arguments);
  const bool hasType = arguments.has("entity-type");
  if (entities.empty() && !hasType) throw UsageError("At least one entity type must be specified");
  if (entities.empty())
    entities = typedEntities(arguments);
  else if (hasType || arguments.has("entity-name") || arguments.has("entity-default"))
    throw UsageError("--entity-{type,name,default} should not be used in conjunction with specific entity flags");
  checkCombination(entities);
  for (const ConfigEntity& entity : entities) checkEntity(arguments, entity);
  return entities;
}

}  // namespace klamm::tools

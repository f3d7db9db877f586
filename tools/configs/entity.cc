#include "configs/entity.h"

#include <fmt/format.h>

#include <cstdint>
#include <vector>

#include "base/text.h"
#include "common/lists.h"

namespace klamm::tools {
namespace {

using ResourceType = ConfigResource::Type;

struct EntityType {
  std::string_view name;
  std::string_view option;           ///< selects one entity of this type
  std::string_view defaultsOption;   ///< selects the defaults; empty if the type has none
  std::optional<ResourceType> type;  ///< absent for the types that hold quotas and credentials
};

constexpr EntityType kEntityTypes[] = {
    {"topics", "topic", "", ResourceType::Topic},
    {"brokers", "broker", "broker-defaults", ResourceType::Broker},
    {"broker-loggers", "broker-logger", "", ResourceType::BrokerLogger},
    {"groups", "group", "", ResourceType::Group},
    {"client-metrics", "client-metrics", "", ResourceType::ClientMetrics},
    {"users", "user", "user-defaults", std::nullopt},
    {"clients", "client", "client-defaults", std::nullopt},
    {"ips", "ip", "ip-defaults", std::nullopt},
};

const EntityType& findEntityType(std::string_view name) {
  std::vector<std::string_view> supported;
  for (const EntityType& type : kEntityTypes) {
    if (type.name == name && type.type) return type;
    if (type.name == name)
      throw UsageError(
          fmt::format("Entity type {} is not supported: Klamm cannot manage quotas or SCRAM credentials yet", name));
    if (type.type) supported.push_back(type.name);
  }
  throw UsageError(
      fmt::format("Invalid entity type {}, the entity type must be one of {}", name, joinList(supported, ", ")));
}

const EntityType& entityTypeOf(const Arguments& arguments) {
  std::vector<const EntityType*> types;
  for (const std::string& name : arguments.all("entity-type")) types.push_back(&findEntityType(name));
  for (const EntityType& type : kEntityTypes) {
    for (const std::string_view option : {type.option, type.defaultsOption})
      if (arguments.has(option)) types.push_back(&findEntityType(type.name));
  }
  if (types.empty()) throw UsageError("At least one entity type must be specified");
  if (types.size() > 1) throw UsageError("Only one entity type may be specified");
  return *types.front();
}

std::optional<std::string> entityNameOf(const Arguments& arguments, const EntityType& type) {
  const bool hasName = arguments.has("entity-name");
  const bool hasDefault = arguments.has("entity-default");
  if ((hasName || hasDefault) && !arguments.has("entity-type"))
    throw UsageError("--entity-{type,name,default} should not be used in conjunction with specific entity flags");
  if (hasName && hasDefault) throw UsageError("Only one of --entity-name or --entity-default must be specified");
  if (hasDefault || arguments.has(type.defaultsOption)) return "";
  auto name = arguments.text(hasName ? "entity-name" : type.option);
  // An unset variable in a script must not change every broker.
  if (name == "" && type.type == ResourceType::Broker)
    throw UsageError("The broker id is empty. Use --broker-defaults to select the defaults of all brokers");
  return name;
}

}  // namespace

ConfigEntity configEntityOf(const Arguments& arguments) {
  const EntityType& type = entityTypeOf(arguments);
  const auto name = entityNameOf(arguments, type);
  const bool isAlter = arguments.has("alter");
  const bool isBroker = type.type == ResourceType::Broker;
  const bool isLogger = type.type == ResourceType::BrokerLogger;
  if (!isAlter && !isBroker && arguments.has("entity-default"))
    throw UsageError(fmt::format("--entity-default must not be specified with --describe of {}", type.name));
  if (isAlter && isBroker && !name)
    throw UsageError("An entity-name or default entity must be specified with --alter of brokers");
  if (!isBroker && (name ? name->empty() : isAlter || isLogger))
    throw UsageError(
        fmt::format("An entity name must be specified with --{} of {}", isAlter ? "alter" : "describe", type.name));
  if ((isBroker || isLogger) && name && !name->empty() && !parseDecimal<std::int32_t>(*name))
    throw UsageError(
        fmt::format("The entity name for {} must be a valid integer broker id, but it is: {}", type.name, *name));
  return {*type.type, type.name, name};
}

}  // namespace klamm::tools

#include "controller/configs_control.h"

#include <algorithm>
#include <charconv>
#include <set>
#include <type_traits>

#include "base/config_providers.h"
#include "base/format.h"
#include "base/peer_text.h"
#include "base/text.h"
#include "config/file_check.h"
#include "config/group_keys.h"
#include "config/ignored_keys.h"
#include "config/store_keys.h"
#include "config/throttle_rates.h"
#include "controller/client_quotas_control.h"
#include "controller/effective_config.h"
#include "controller/partition_change.h"
#include "image/features.h"
#include "protocol/records/config_record.h"

namespace klamm::broker::controller {
namespace {

enum class AlterOp : std::int8_t { Set = 0, Delete = 1, Append = 2, Subtract = 3 };

using IncrementalResource = protocol::IncrementalAlterConfigsRequest::AlterConfigsResource;
using LegacyResource = protocol::AlterConfigsRequest::AlterConfigsResource;

/// Older versions of DescribeConfigs cannot return a longer value.
[[nodiscard]] Status checkLength(std::string_view value) {
  if (value.size() <= INT16_MAX) return {};
  return fail(ErrorCode::InvalidConfig, "A configuration value must not exceed 32767 bytes.");
}

[[nodiscard]] Status checkBrokerConfig(const image::ConfigResource& resource, std::string_view name,
                                       std::string_view value) {
  if (config::isStoreKey(name) && !config::isReloadableKey(name)) {
    return fail(ErrorCode::InvalidRequest,
                formatted("These security configs can be dynamically updated only per-listener using the listener "
                          "prefix: [{}]",
                          name));
  }
  if (config::isSecurityKey(name)) {
    return fail(ErrorCode::InvalidRequest,
                formatted("Cannot update these configs dynamically: [{}]. This broker reads security settings only "
                          "from its properties file.",
                          shortened(name)));
  }
  const config::ConfigRow* row = config::findAnyBrokerRow(name);
  if (row != nullptr && row->name == name && row->update == config::Update::ReadOnly) {
    return fail(ErrorCode::InvalidRequest, formatted("Cannot update these configs dynamically: [{}]", name));
  }
  if (row != nullptr && row->update == config::Update::PerBroker && resource.name.empty()) {
    return fail(
        ErrorCode::InvalidRequest,
        formatted("Cannot update these configs at default cluster level, broker id must be specified: [{}]", name));
  }
  const Status valid = config::checkBrokerValue(name, value);
  return valid ? checkLength(value) : fail(ErrorCode::InvalidRequest, valid.error().context());
}

/// The resource must have a valid name, and a type for which this broker stores settings.
[[nodiscard]] Status checkResource(const image::ConfigResource& resource) {
  switch (resource.type) {
    case image::ConfigResourceType::Topic:
      return checkTopicName(resource.name);
    case image::ConfigResourceType::Broker: {
      if (resource.name.empty()) return {};
      std::int32_t id = -1;
      const auto [end, error] = std::from_chars(resource.name.data(), resource.name.data() + resource.name.size(), id);
      if (error != std::errc{} || end != resource.name.data() + resource.name.size() || id < 0 ||
          resource.name.size() > kMaxTopicName) {  // each record would repeat the leading zeros
        return fail(ErrorCode::InvalidRequest,
                    formatted("Unable to parse broker name as a base 10 number: {}", resource.name));
      }
      return {};
    }
    case image::ConfigResourceType::Group:  // a group may get its settings before it exists
      if (resource.name.empty()) return fail(ErrorCode::InvalidRequest, "Default group resources are not allowed.");
      return {};
    default:
      return fail(ErrorCode::InvalidRequest, formatted("Unexpected resource type {}", static_cast<int>(resource.type)));
  }
}

[[nodiscard]] Status checkConfig(const image::ConfigResource& resource, std::string_view name, std::string_view value) {
  if (resource.type == image::ConfigResourceType::Topic) return checkTopicConfig(name, value);
  if (resource.type == image::ConfigResourceType::Broker) return checkBrokerConfig(resource, name, value);
  KLAMM_TRY(checkLength(value));
  return config::checkGroupConfig(name, value);
}

/// A stored value that the request does not name is not checked again, so it blocks no other change.
[[nodiscard]] Status checkAll(const ControlContext& context, const image::ConfigResource& resource,
                              const std::set<std::string_view>& requested, const image::ConfigMap& after) {
  for (const auto& [name, value] : after)
    if (requested.contains(name)) KLAMM_TRY(checkConfig(resource, name, value));
  if (resource.type == image::ConfigResourceType::Group)
    return config::checkGroupConfigsTogether(after, context.config);
  if (resource.type != image::ConfigResourceType::Topic) return {};
  KLAMM_TRY(checkTopicConfigsTogether(context, after));
  if (context.image.topic(resource.name) != nullptr) return {};
  return fail(ErrorCode::UnknownTopicOrPartition, formatted("The topic '{}' does not exist.", resource.name));
}

/// Adds the records that turn `before` into `after`.
[[nodiscard]] Status addDifference(const image::ConfigResource& resource, const image::ConfigMap& before,
                                   const image::ConfigMap& after, const std::set<std::string_view>& requested,
                                   RecordList& records) {
  const auto put = [&](const std::string& name, std::optional<std::string> value) {
    protocol::ConfigRecord record;
    record.resourceType = static_cast<std::int8_t>(resource.type);
    record.resourceName = resource.name;
    record.name = name;
    record.value = std::move(value);
    return records.add(record, /*version=*/0);
  };
  for (const auto& [name, value] : after) {
    const auto old = before.find(name);
    // The record for an unchanged path makes the broker read the file again (KAFKA-14136).
    if (old == before.end() || old->second != value || (requested.contains(name) && config::isReloadableKey(name)))
      KLAMM_TRY(put(name, value));
  }
  for (const auto& [name, value] : before) {
    if (!after.contains(name)) KLAMM_TRY(put(name, std::nullopt));
  }
  return {};
}

/// Returns the items of `held`, followed by any new items from `more`.
[[nodiscard]] std::string appended(const std::vector<std::string>& held, const std::vector<std::string>& more) {
  std::vector<std::string_view> items(held.begin(), held.end());
  std::set<std::string_view> known(held.begin(), held.end());
  for (const std::string& item : more)
    if (known.insert(item).second) items.push_back(item);
  return joinedWith(items, ",");
}

/// Returns `held`, minus the first occurrence of each item in `less`.
[[nodiscard]] std::string subtracted(const std::vector<std::string>& held, const std::vector<std::string>& less) {
  std::multiset<std::string_view> gone(less.begin(), less.end());
  std::vector<std::string_view> items;
  for (const std::string& item : held) {
    if (const auto at = gone.find(item); at != gone.end())
      gone.erase(at);
    else
      items.push_back(item);
  }
  return joinedWith(items, ",");
}

/// Append and subtract start from the effective value, whatever its source.
[[nodiscard]] Result<std::string> changedList(const ConfigView& view, const image::ConfigResource& resource,
                                              const image::ConfigMap& own, const std::string& name,
                                              std::string_view value, AlterOp op) {
  const bool ofTopic = resource.type == image::ConfigResourceType::Topic;
  const config::ConfigRow* row = ofTopic ? config::findTopicRow(name) : config::findBrokerRow(name);
  const bool ofGroup = resource.type == image::ConfigResourceType::Group;  // Kafka refuses even a group's lists
  if (ofGroup || row == nullptr || row->type != config::ConfigType::List) {
    return fail(ErrorCode::InvalidConfig, formatted("Can't {} to key {} because its type is not LIST.",
                                                    op == AlterOp::Append ? "APPEND" : "SUBTRACT", name));
  }
  const auto found = own.find(name);
  auto inherited = (ofTopic ? view.topicConfig(*row, {}) : view.brokerConfig(name)).synonyms;
  // Neither the cluster's default nor another broker inherits from this node's own setting.
  if (!ofTopic)
    std::erase_if(inherited, [](const auto& synonym) { return synonym.source == ConfigSource::DynamicBroker; });
  std::string before;
  if (found != own.end())
    before = found->second;
  else if (!inherited.empty())
    before = inherited.front().value;
  if (op == AlterOp::Append) return appended(splitList(before), splitList(value));
  return subtracted(splitList(before), splitList(value));
}

/// Returns the resource's settings after the request. AlterConfigs replaces them all. Only Delete unsets a key: an
/// empty list is a value like any other.
template <class Resource>
[[nodiscard]] Result<image::ConfigMap> applyChanges(const ConfigView& view, const image::ConfigResource& resource,
                                                    const image::ConfigMap& before, const Resource& requested) {
  constexpr bool kIsIncremental = std::is_same_v<Resource, IncrementalResource>;
  if (requested.configs.size() > kMaxConfigs)
    return fail(ErrorCode::InvalidRequest, "Too many configs for one resource.");
  std::map<std::string_view, AlterOp> ops;
  for (const auto& change : requested.configs) {
    AlterOp op = AlterOp::Set;
    if constexpr (kIsIncremental) op = static_cast<AlterOp>(change.configOperation);
    if (!ops.emplace(change.name, op).second)
      return fail(ErrorCode::InvalidRequest, "Error due to duplicate config keys");
    if (op < AlterOp::Set || op > AlterOp::Subtract)
      return fail(ErrorCode::InvalidRequest, formatted("Unknown operation type {}", static_cast<int>(op)));
    if (op != AlterOp::Delete && !change.value)
      return fail(ErrorCode::InvalidRequest, "Null value not supported for : " + change.name);
  }
  image::ConfigMap after = kIsIncremental ? before : image::ConfigMap();
  for (const auto& change : requested.configs) {
    const AlterOp op = ops[change.name];
    if (op == AlterOp::Delete) {
      after.erase(change.name);
    } else if (op == AlterOp::Set) {
      after[change.name] = *change.value;
    } else {
      KLAMM_TRY_ASSIGN(after[change.name], changedList(view, resource, before, change.name, *change.value, op));
    }
  }
  return after;
}

/// Eligible leader replicas require all nodes to agree on min.insync.replicas (KIP-966).
[[nodiscard]] Status keepElrValid(const ControlContext& context, const image::ConfigResource& resource,
                                  bool isRequested, const image::ConfigMap& after, RecordList& records) {
  const auto valueIn = [](const image::ConfigMap& configs) {
    const auto found = configs.find(kMinInSyncReplicas);
    return found == configs.end() ? std::string() : found->second;
  };
  if (context.image.featureLevel(image::kElrVersion) == 0) return {};
  const bool changes = valueIn(context.image.configs(resource)) != valueIn(after);
  const bool forBroker = resource.type == image::ConfigResourceType::Broker;
  if (forBroker && !resource.name.empty() && (changes || isRequested))
    return fail(ErrorCode::InvalidConfig, "Broker-level min.insync.replicas cannot be altered while ELR is enabled.");
  if (forBroker && changes && valueIn(after).empty())
    return fail(ErrorCode::InvalidConfig, "Cluster-level min.insync.replicas cannot be removed while ELR is enabled.");
  return changes ? clearElr(context.image, resource.name, records) : Status();
}

template <class Resource>
[[nodiscard]] Status alter(const ControlContext& context, const Resource& requested, bool validateOnly,
                           RecordList& records) {
  const image::ConfigResource resource{static_cast<image::ConfigResourceType>(requested.resourceType),
                                       requested.resourceName};
  KLAMM_TRY(checkResource(resource));
  const ConfigView view(context.config, context.image, context.brokerId);
  const image::ConfigMap& before = context.image.configs(resource);
  KLAMM_TRY_ASSIGN(const image::ConfigMap after, applyChanges(view, resource, before, requested));
  std::set<std::string_view> names;
  for (const auto& config : requested.configs) names.insert(config.name);
  KLAMM_TRY(checkAll(context, resource, names, after));
  KLAMM_TRY(keepElrValid(context, resource, names.contains(kMinInSyncReplicas), after, records));
  KLAMM_TRY(addDifference(resource, before, after, names, records));
  if (!validateOnly) warnAboutIgnoredConfigs(context.log, resource, before, after);
  return {};
}

/// No setting of client metrics has an effect yet. Only Apache Kafka stores them.
[[nodiscard]] bool isIgnored(const image::ConfigResource& resource, std::string_view key, std::string_view value) {
  if (resource.type == image::ConfigResourceType::Topic) return config::isIgnoredTopicKey(key);
  if (resource.type == image::ConfigResourceType::Group) return config::isIgnoredGroupKey(key);
  return resource.type != image::ConfigResourceType::Broker || config::isIgnoredDynamicKey(key) ||
         !config::checkBrokerValue(key, value);
}

/// Limits a line of the log, because clients choose the keys.
constexpr std::size_t kMaxListLength = 800;

/// Returns the node's own dynamic settings and the cluster-wide ones that they do not override.
[[nodiscard]] image::ConfigMap storedBrokerConfigs(const image::ClusterImage& image, std::int32_t nodeId) {
  image::ConfigMap stored = image.configs({image::ConfigResourceType::Broker, std::to_string(nodeId)});
  const image::ConfigMap& defaults = image.configs({image::ConfigResourceType::Broker, ""});
  stored.insert(defaults.begin(), defaults.end());
  return stored;
}

}  // namespace

Status checkTopicConfig(std::string_view name, std::string_view value) {
  const config::ConfigRow* row = config::findTopicRow(name);
  if (row == nullptr) return fail(ErrorCode::InvalidConfig, formatted("Unknown topic config name: {}", name));
  KLAMM_TRY(checkLength(value));
  return config::checkValue(*row, value);
}

Status checkTopicConfigsTogether(const ControlContext& context, const image::ConfigMap& own) {
  const ConfigView view(context.config, context.image, context.brokerId);
  const std::int64_t minLag = view.topicNumber("min.compaction.lag.ms", own);
  const std::int64_t maxLag = view.topicNumber("max.compaction.lag.ms", own);
  if (minLag > maxLag && (own.contains("min.compaction.lag.ms") || own.contains("max.compaction.lag.ms"))) {
    return fail(ErrorCode::InvalidConfig,
                formatted("conflict topic config setting min.compaction.lag.ms ({}) > max.compaction.lag.ms ({})",
                          minLag, maxLag));
  }
  if (view.topicText("remote.storage.enable", own) == "true") {
    return fail(
        ErrorCode::InvalidConfig,
        "Tiered Storage functionality is disabled in the broker. Topic cannot be configured with remote log storage.");
  }
  return {};
}

template <class Resource>
Status checkWithFile(const image::ClusterImage& image, const config::BrokerConfig& file, std::int32_t nodeId,
                     const Resource& requested) {
  const image::ConfigResource resource{image::ConfigResourceType::Broker, requested.resourceName};
  const auto errorWith = [&](const image::ConfigMap& proposed) {
    config::BrokerConfig::Entries entries(file.entries().begin(), file.entries().end());
    for (const image::ConfigResource& level :
         {image::ConfigResource{resource.type, ""}, {resource.type, std::to_string(nodeId)}})
      for (const auto& [key, value] : level == resource ? proposed : image.configs(level))
        if (checkBrokerConfig(level, key, value)) entries.emplace_back(key, value);
    std::vector<std::string> warnings;
    const Status valid = config::BrokerConfig::make(entries).and_then(
        [&](const auto& all) { return config::checkConsistency(all, warnings); });
    return valid ? std::string() : std::string(valid.error().context());
  };
  const auto after = applyChanges(ConfigView(file, image, nodeId), resource, image.configs(resource), requested);
  const std::string error = after ? errorWith(*after) : "";
  // Mistakes that were there before must not block other changes, and can be repaired one at a time.
  if (error.empty() || !errorWith(image.configs(resource)).empty()) return {};
  return fail(ErrorCode::InvalidRequest, hideExpanded(file.entries(), error));
}
template Status checkWithFile(const image::ClusterImage&, const config::BrokerConfig&, std::int32_t,
                              const IncrementalResource&);
template Status checkWithFile(const image::ClusterImage&, const config::BrokerConfig&, std::int32_t,
                              const LegacyResource&);

void warnAboutIgnoredConfigs(const Log& log, const image::ConfigResource& resource, const image::ConfigMap& before,
                             const image::ConfigMap& after) {
  const bool isBroker = resource.type == image::ConfigResourceType::Broker;
  std::vector<std::string> ignored;
  for (const auto& [key, value] : after) {
    const auto old = before.find(key);
    if (!isIgnored(resource, key, value) || (old != before.end() && old->second == value)) continue;
    ignored.push_back(isBroker ? shortened(key) : key + "=" + shortened(value));  // a plugin's value may be a secret
  }
  if (ignored.empty()) return;
  const std::string list = shortened(joinedWith(ignored, ", "), kMaxListLength);
  if (resource.type == image::ConfigResourceType::Group) {
    log.warn("group {}: these settings have no effect yet: {}", shortened(resource.name), list);
    return;
  }
  if (!isBroker) {
    log.warn("topic {}: these settings have no effect yet: {}", resource.name, list);
    return;
  }
  log.warn("{}: these settings have no effect when they are set dynamically: {}",
           resource.name.empty() ? "all brokers" : "broker " + shortened(resource.name), list);
}

void warnAboutIgnoredMetadata(const Log& log, const image::ClusterImage& image) {
  std::set<std::string_view> ignored;
  for (const auto& [resource, configs] : image.allConfigs()) {
    if (resource.type == image::ConfigResourceType::Topic && image::isInternalTopic(resource.name)) continue;
    for (const auto& [key, value] : *configs)
      if (isIgnored(resource, key, value)) ignored.insert(key);
  }
  if (!ignored.empty())
    log.warn("these settings in the cluster's metadata have no effect: {}",
             shortened(joinedWith(ignored, ", "), kMaxListLength));
  warnAboutIgnoredQuotas(log, image);
  if (!image.foreignRecords().empty())
    log.warn("the cluster's metadata has records such as delegation tokens: they are kept, but not enforced");
}

void warnAboutOverriddenKeys(const Log& log, const image::ClusterImage& image, const config::BrokerConfig& file,
                             std::int32_t nodeId) {
  for (const auto& [key, value] : storedBrokerConfigs(image, nodeId)) {
    if (isIgnored({image::ConfigResourceType::Broker, ""}, key, value) || !file.entries().contains(key) ||
        file.contains(key, value))
      continue;
    log.warn(
        "{0} in the properties file has no effect, because the cluster's metadata sets {0}={1}. Change it there, "
        "with kafka-configs --entity-type brokers --alter",
        key, config::isStoreKey(key) && !key.ends_with(".location") ? "[hidden]" : shortened(value));
  }
}

Status checkStoredSecurity(const image::ClusterImage& image, const config::BrokerConfig& file, std::int32_t nodeId) {
  for (const auto& [key, value] : storedBrokerConfigs(image, nodeId)) {
    if (!config::isSecurityKey(key) || file.contains(key, value) || file.contains(key, "")) continue;
    return fail(ErrorCode::InvalidConfig,
                formatted("the cluster's metadata sets {} for node {}, but this broker reads security settings only "
                          "from its properties file: set {}",
                          shortened(key), nodeId,
                          config::isUnsupportedProtection(key) ? "an empty value there, to run without it"
                                                               : "the same value there"));
  }
  return {};
}

template <class Request>
bool ConfigChange<Request>::step() {
  const auto& resources = request_.resources;
  if (nextToCount_ < resources.size()) {
    const auto& requested = resources[nextToCount_];
    ++occurrences_[{requested.resourceType, requested.resourceName}];
    ++nextToCount_;
    return true;
  }
  if (nextToApply_ < resources.size()) {
    apply(resources[nextToApply_]);
    ++nextToApply_;
  }
  return nextToApply_ < resources.size();
}

template <class Request>
void ConfigChange<Request>::apply(const typename Request::AlterConfigsResource& requested) {
  const int occurrences = occurrences_.at({requested.resourceType, requested.resourceName});
  RecordList records;
  const Status status = occurrences > 1 ? fail(ErrorCode::InvalidRequest, "Each resource must appear at most once.")
                                        : alter(context_, requested, request_.validateOnly, records);
  auto& result = outcome.response.responses.emplace_back();
  result.resourceType = requested.resourceType;
  result.resourceName = requested.resourceName;
  setError(result, status ? Error() : status.error());
  if (status && !request_.validateOnly) outcome.records.add(std::move(records));
}

template class ConfigChange<protocol::IncrementalAlterConfigsRequest>;
template class ConfigChange<protocol::AlterConfigsRequest>;

}  // namespace klamm::broker::controller

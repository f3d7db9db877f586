#include "config/consumer_groups.h"

#include <algorithm>

#include "base/format.h"
#include "config/node_config.h"

namespace klamm::broker::config {

std::int64_t valueOf(const BrokerConfig& config, const RangedKey& key) {
  const std::int64_t value = config.number(key.value);
  return config.isSet(key.value) ? value : std::max(value, config.number(key.min));
}

Result<std::vector<std::string>> consumerAssignorsOf(const BrokerConfig& config) {
  constexpr BrokerKey kKey("group.consumer.assignors");
  std::vector<std::string> names;
  for (std::string name : config.list(kKey)) {
    if (name == "org.apache.kafka.coordinator.group.assignor.UniformAssignor") name = "uniform";
    if (name == "org.apache.kafka.coordinator.group.assignor.RangeAssignor") name = "range";
    if (name != "uniform" && name != "range")
      return invalidValue(config.text(kKey), kKey, "the broker's assignors are uniform and range");
    if (std::count(names.begin(), names.end(), name) == 0) names.push_back(std::move(name));
  }
  return names;
}

Status checkConsumerGroups(const BrokerConfig& config) {
  KLAMM_TRY(consumerAssignorsOf(config));
  for (const auto& [key, min, max] :
       {kConsumerSessionTimeout, kConsumerHeartbeatInterval, kConsumerAssignmentInterval, kShareSessionTimeout,
        kShareHeartbeatInterval, kShareAssignmentInterval, kShareLockDuration, kShareDeliveryLimit, kShareMaxLocks}) {
    const std::int64_t value = valueOf(config, {key, min, max});
    if (value >= config.number(min) && value <= config.number(max)) continue;
    return invalidValue(config.text(key), key,
                        formatted("it must be between {} ({}) and {} ({})", min.row().name, config.text(min),
                                  max.row().name, config.text(max)));
  }
  for (const auto& [interval, session] : {std::pair(kConsumerHeartbeatInterval, kConsumerSessionTimeout),
                                          std::pair(kShareHeartbeatInterval, kShareSessionTimeout)}) {
    if (valueOf(config, interval) < valueOf(config, session)) continue;
    return invalidValue(config.text(interval.value), interval.value,
                        formatted("it must be less than {}", session.value.row().name));
  }
  constexpr BrokerKey kShareAssignors("group.share.assignors");
  for (const std::string& name : config.list(kShareAssignors))
    if (name != "simple" && name != "org.apache.kafka.coordinator.group.assignor.SimpleAssignor")
      return invalidValue(name, kShareAssignors, "the broker's only assignor for share groups is simple");
  constexpr BrokerKey kProtocols("group.coordinator.rebalance.protocols");
  const std::vector<std::string> protocols = config.list(kProtocols);
  if (std::count(protocols.begin(), protocols.end(), "classic") != 0) return {};
  return invalidValue(config.text(kProtocols), kProtocols, "it must contain classic");
}

Status useKafkaGroupDefaults(BrokerConfig& config) {
  const auto setDefault = [&config](BrokerKey key, const char* value) {
    if (!config.isSet(key)) config.set(key, value);
  };
  setDefault("group.initial.rebalance.delay.ms", "3000");
  for (const RangedKey& interval : {kConsumerHeartbeatInterval, kShareHeartbeatInterval}) {
    setDefault(interval.value, "5000");
    setDefault(interval.min, "5000");
  }
  for (const RangedKey& interval : {kConsumerAssignmentInterval, kShareAssignmentInterval})
    setDefault(interval.value, "1000");
  return checkConsumerGroups(config);
}

}  // namespace klamm::broker::config

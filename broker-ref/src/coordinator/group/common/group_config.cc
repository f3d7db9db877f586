#include "coordinator/group/common/group_config.h"

#include <algorithm>

#include "base/text.h"
#include "base/time_limit.h"
#include "config/consumer_groups.h"

namespace klamm::broker::coordinator {

Millis GroupSetting::of(const image::ClusterImage& image, const std::string& groupId, std::string_view key) const {
  const image::ConfigMap& own = image.configs({image::ConfigResourceType::Group, groupId});
  const auto it = own.find(key);
  const auto number = it == own.end() ? std::nullopt : parseDecimal<std::int64_t>(trimmed(it->second));
  // The broker's limits may have changed since the value was stored.
  return number ? std::clamp(Millis(*number), min, max) : value;
}

GroupConfig GroupConfig::from(const config::BrokerConfig& config) {
  GroupConfig group;
  group.minSessionTimeout = Millis(config.number("group.min.session.timeout.ms"));
  group.maxSessionTimeout = Millis(config.number("group.max.session.timeout.ms"));
  group.maxSize = static_cast<std::int32_t>(config.number("group.max.size"));
  group.initialRebalanceDelay = Millis(std::max<std::int64_t>(config.number("group.initial.rebalance.delay.ms"), 0));
  group.offsetsRetention = Millis(config.number("offsets.retention.minutes") * 60'000);
  group.offsetsRetentionCheckInterval = withinLimit(Millis(config.number("offsets.retention.check.interval.ms")));
  group.offsetMetadataMaxSize = static_cast<std::int32_t>(config.number("offset.metadata.max.bytes"));
  group.commitTimeout = Millis(config.number("offsets.commit.timeout.ms"));
  group.loadChunkBytes = static_cast<std::size_t>(config.number("offsets.load.buffer.size"));

  const auto settingOf = [&](const config::RangedKey& key) {
    return GroupSetting{.value = Millis(config::valueOf(config, key)),
                        .min = Millis(config.number(key.min)),
                        .max = Millis(config.number(key.max))};
  };
  group.consumerSessionTimeout = settingOf(config::kConsumerSessionTimeout);
  group.heartbeatInterval = settingOf(config::kConsumerHeartbeatInterval);
  group.assignmentInterval = settingOf(config::kConsumerAssignmentInterval);
  group.shareSessionTimeout = settingOf(config::kShareSessionTimeout);
  group.shareHeartbeatInterval = settingOf(config::kShareHeartbeatInterval);
  group.shareAssignmentInterval = settingOf(config::kShareAssignmentInterval);
  group.shareMaxSize = config.number("group.share.max.size");
  group.consumerMaxSize = static_cast<std::int32_t>(config.number("group.consumer.max.size"));
  group.assignors = config::consumerAssignorsOf(config).value_or(group.assignors);
  const std::string policy = lowerCase(config.text("group.consumer.migration.policy"));
  group.allowsUpgrade = policy == "bidirectional" || policy == "upgrade";
  group.allowsDowngrade = policy == "bidirectional" || policy == "downgrade";
  group.isConsumerProtocolEnabled =
      std::ranges::count(config.list("group.coordinator.rebalance.protocols"), "consumer") > 0;
  return group;
}

}  // namespace klamm::broker::coordinator

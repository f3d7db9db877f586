#include "share/share_settings.h"

#include <algorithm>

#include "base/text.h"
#include "config/consumer_groups.h"
#include "image/features.h"

namespace klamm::broker::share {

ShareSettings ShareSettings::of(const std::string& groupId, const config::BrokerConfig& config,
                                const image::ClusterImage& image) {
  const image::ConfigMap& own = image.configs({image::ConfigResourceType::Group, groupId});
  const auto text = [&](std::string_view key, std::string_view otherwise = {}) {
    const auto found = own.find(key);
    return std::string(found == own.end() ? otherwise : trimmed(found->second));
  };
  const auto number = [&](std::string_view key, const config::RangedKey& range) {
    const std::int64_t value = parseDecimal<std::int64_t>(text(key)).value_or(config::valueOf(config, range));
    return std::clamp(value, config.number(range.min), config.number(range.max));
  };
  const bool hasDeadLetters = image.featureLevel(image::kShareVersion) >= image::kDeadLetterLevel;
  return {.lockDuration = Millis(number("share.record.lock.duration.ms", config::kShareLockDuration)),
          .deliveryLimit = number("share.delivery.count.limit", config::kShareDeliveryLimit),
          .maxLocks = number("share.partition.max.record.locks", config::kShareMaxLocks),
          .allowsRenewal = lowerCase(text("share.renew.acknowledge.enable")) != "false",
          .readsCommitted = text("share.isolation.level") == "read_committed",
          .offsetReset = text("share.auto.offset.reset", "latest"),
          .deadLetterTopic = hasDeadLetters ? text("errors.deadletterqueue.topic.name") : "",
          .copiesDeadLetters = lowerCase(text("errors.deadletterqueue.copy.record.enable")) == "true"};
}

}  // namespace klamm::broker::share

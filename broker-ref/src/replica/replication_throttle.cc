#include "replica/replication_throttle.h"

#include <algorithm>
#include <cstdlib>
#include <limits>
#include <utility>

#include "base/text.h"

namespace klamm::broker {
namespace {

using image::ConfigResourceType;

/// The controller has already validated the value.
[[nodiscard]] std::int64_t numberOf(const std::string& text) { return std::strtoll(text.c_str(), nullptr, 10); }

[[nodiscard]] Duration capAtOneDay(std::int64_t seconds) {
  return std::chrono::seconds(std::min<std::int64_t>(seconds, 86'400));
}

[[nodiscard]] std::optional<std::int64_t> rateOf(const image::ClusterImage& image, std::int32_t broker,
                                                 const std::string& key) {
  for (const std::string& name : {std::to_string(broker), std::string()}) {
    const image::ConfigMap& configs = image.configs({ConfigResourceType::Broker, name});
    if (const auto found = configs.find(key); found != configs.end()) return numberOf(found->second);
  }
  return std::nullopt;
}

}  // namespace

void ReplicationThrottle::configure(const image::ClusterImage& image, const config::BrokerConfig& config,
                                    std::int32_t broker) {
  const auto rate = rateOf(image, broker, side_ + ".replication.throttled.rate");
  if (rate != rate_) readyAt_ = TimePoint::min();
  rate_ = rate;
  wholeTopics_.clear();
  partitions_.clear();
  if (!rate_) return;
  const std::int64_t seconds = config.number("replication.quota.window.size.seconds");
  window_ = capAtOneDay(seconds);
  longestWait_ = capAtOneDay(seconds * config.number("replication.quota.window.num"));
  const std::string key = side_ + ".replication.throttled.replicas";
  for (const auto& [resource, configs] : image.allConfigs()) {
    const auto list = configs->find(key);
    if (resource.type == ConfigResourceType::Topic && list != configs->end())
      addReplicas(resource.name, list->second, broker);
  }
}

void ReplicationThrottle::addReplicas(const std::string& topic, const std::string& list, std::int32_t broker) {
  for (const std::string& item : splitList(list)) {
    const std::size_t colon = item.find(':');
    if (item == "*") wholeTopics_.insert(topic);
    if (colon != std::string::npos && numberOf(item.substr(colon + 1)) == broker)
      partitions_.insert({topic, static_cast<std::int32_t>(numberOf(item))});
  }
}

bool ReplicationThrottle::covers(const TopicPartition& partition) const {
  return wholeTopics_.contains(partition.topic) || partitions_.contains(partition);
}

std::int32_t ReplicationThrottle::burstBytes() const noexcept {
  const double bytes = static_cast<double>(rate_.value_or(0)) * std::chrono::duration<double>(window_).count();
  return static_cast<std::int32_t>(std::clamp<double>(bytes, 0, std::numeric_limits<std::int32_t>::max()));
}

void ReplicationThrottle::record(std::uint64_t bytes, TimePoint now) {
  if (!rate_) return;
  const std::chrono::duration<double> cost(static_cast<double>(bytes) / std::max(1.0, static_cast<double>(*rate_)));
  readyAt_ = std::max(readyAt_, now - window_) + std::chrono::duration_cast<Duration>(cost);
  readyAt_ = std::min(readyAt_, now + longestWait_);
}

}  // namespace klamm::broker

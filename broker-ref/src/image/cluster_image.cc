#include "image/cluster_image.h"

#include <algorithm>

#include "image/acl_image.h"

namespace klamm::broker::image {

Uuid PartitionImage::directoryOf(std::int32_t broker) const noexcept {
  for (std::size_t i = 0; i < std::min(replicas.size(), directories.size()); ++i)
    if (replicas[i] == broker && directories[i] != kUnassignedDirectory) return directories[i];
  return {};
}

const BrokerEndpoint* BrokerImage::endpoint(std::string_view listener) const noexcept {
  for (const BrokerEndpoint& endpoint : endpoints) {
    if (endpoint.listener == listener) return &endpoint;
  }
  return nullptr;
}

bool isInternalTopic(std::string_view name) noexcept {
  return name == "__consumer_offsets" || name == "__transaction_state" || name == "__share_group_state";
}

const TopicImage* ClusterImage::topic(std::string_view name) const noexcept {
  const auto at = std::lower_bound(topicsByName_.begin(), topicsByName_.end(), name,
                                   [](const TopicPtr& topic, std::string_view wanted) { return topic->name < wanted; });
  return at != topicsByName_.end() && (*at)->name == name ? at->get() : nullptr;
}

const TopicImage* ClusterImage::topic(const Uuid& id) const noexcept {
  const auto at = std::lower_bound(topicsById_.begin(), topicsById_.end(), id,
                                   [](const TopicPtr& topic, const Uuid& wanted) { return topic->id < wanted; });
  return at != topicsById_.end() && (*at)->id == id ? at->get() : nullptr;
}

const PartitionImage* ClusterImage::partition(std::string_view name, std::int32_t partition) const noexcept {
  const TopicImage* found = topic(name);
  if (found == nullptr || partition < 0 || static_cast<std::size_t>(partition) >= found->partitions.size())
    return nullptr;
  return &found->partitions[static_cast<std::size_t>(partition)];
}

bool isMetricBefore(std::string_view a, std::string_view b) noexcept {
  const auto folded = [](char c) { return c == '.' ? '_' : c; };
  return std::lexicographical_compare(a.begin(), a.end(), b.begin(), b.end(),
                                      [&](char x, char y) { return folded(x) < folded(y); });
}

const TopicImage* ClusterImage::collidingTopic(std::string_view name) const noexcept {
  auto found = std::lower_bound(
      topicsByMetric_.begin(), topicsByMetric_.end(), name,
      [](const TopicPtr& topic, std::string_view wanted) { return isMetricBefore(topic->name, wanted); });
  // Skip the topic itself. Existing topics cannot collide with each other.
  while (found != topicsByMetric_.end() && (*found)->name == name) ++found;
  return found == topicsByMetric_.end() || isMetricBefore(name, (*found)->name) ? nullptr : found->get();
}

const BrokerImage* ClusterImage::broker(std::int32_t id) const noexcept {
  const auto found = brokers_.find(id);
  return found == brokers_.end() ? nullptr : &found->second;
}

std::vector<std::int32_t> ClusterImage::liveBrokers() const {
  std::vector<std::int32_t> live;
  for (const auto& [id, broker] : brokers_) {
    if (!broker.fenced) live.push_back(id);
  }
  return live;
}

const ScramCredential* ClusterImage::scramCredential(std::int8_t mechanism, std::string_view user) const {
  const auto credentials = scramUsers_->find(user);
  if (credentials == scramUsers_->end()) return nullptr;
  const auto found = credentials->second.find(mechanism);
  return found == credentials->second.end() ? nullptr : &found->second;
}

const AclImage& ClusterImage::acls() const noexcept {
  static const AclImage& kNone = *new AclImage;  // never destroyed: a broker may run during static destruction
  return acls_ == nullptr ? kNone : *acls_;
}

const ConfigMap& ClusterImage::configs(const ConfigResource& resource) const noexcept {
  static const ConfigMap kNone;
  const auto found = configs_.find(resource);
  return found == configs_.end() ? kNone : *found->second;
}

}  // namespace klamm::broker::image

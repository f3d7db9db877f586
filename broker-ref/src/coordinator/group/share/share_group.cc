#include "coordinator/group/share/share_group.h"

namespace klamm::broker::coordinator {

void ShareGroup::apply(const ShareRecord& record) {
  if (record.is<ShareEpoch>()) {
    epoch_ = record.valueOr(ShareEpoch());
  } else if (record.is<ShareTargetEpoch>()) {
    target_ = record.valueOr(ShareTargetEpoch());
  } else if (record.is<ShareTopics>()) {
    topicsWithState_ = record.valueOr(ShareTopics());
  } else if (!record.isTombstone() || members_.contains(record.name)) {
    ShareMember& member = members_[record.name];
    if (record.is<ShareTarget>()) member.target = record.valueOr(ShareTarget());
    if (record.is<ShareAssignment>()) member.current = record.valueOr(ShareAssignment());
    if (!record.is<ShareSubscription>()) return;
    count(record.name, member.metadata, -1);
    member.metadata = record.valueOr(ShareSubscription());
    sortDistinct(member.metadata.subscribedTopicNames);
    count(record.name, member.metadata, 1);
    if (record.isTombstone()) members_.erase(record.name);
  }
}

void ShareGroup::count(const std::string& memberId, const ShareSubscription& subscription, int change) {
  const std::hash<std::string> hash;
  const std::uint64_t member = hash(memberId) | 1;
  for (const std::string& topic : subscription.subscribedTopicNames) {
    if ((subscribers_[topic] += change) == 0) subscribers_.erase(topic);
    subscriptionsHash_ ^= member * hash(topic);
  }
}

const std::set<std::int32_t>& ShareGroup::initialized(const image::TopicImage* topic) const {
  static const std::set<std::int32_t> kNone;
  const auto found = topic == nullptr ? topicsWithState_.end() : topicsWithState_.find(topic->id);
  return found == topicsWithState_.end() ? kNone : found->second.initialized;
}

StartOffsets ShareGroup::uninitialized(const image::ClusterImage& image) const {
  StartOffsets missing;
  for (const auto& [name, members] : subscribers_) {
    const image::TopicImage* topic = image.topic(name);
    const std::set<std::int32_t>& known = initialized(topic);
    if (topic == nullptr || known.size() == topic->partitions.size()) continue;
    for (std::int32_t index = 0; index < std::ssize(topic->partitions); ++index)
      if (!known.contains(index)) missing[{topic->id, index}] = known.empty() ? -1 : 0;
  }
  return missing;
}

std::int64_t ShareGroup::metadataHash(const image::ClusterImage& image) const {
  std::uint64_t hash = subscriptionsHash_;
  for (const auto& [name, members] : subscribers_)
    if (const image::TopicImage* topic = image.topic(name))
      hash += (std::hash<Uuid>()(topic->id) | 1) * (initialized(topic).size() + topic->partitions.size());
  return static_cast<std::int64_t>(hash);
}

}  // namespace klamm::broker::coordinator

#include "coordinator/group/state/share_group.h"

#include "base/check.h"

namespace klamm::broker::coordinator {

void ShareGroup::apply(const ShareRecord& record) {
  if (record.is<ShareEpoch>()) {
    epoch_ = record.valueOr(ShareEpoch());
  } else if (record.is<ShareTargetEpoch>()) {
    target_ = record.valueOr(ShareTargetEpoch());
  } else if (record.is<ShareTopics>()) {
    topicsWithState_ = record.valueOr(ShareTopics());
  } else if (!record.isTombstone() || members_.contains(record.name)) {
    applyToMember(record);
  }
}

void ShareGroup::applyToMember(const ShareRecord& record) {
  ShareMember& member = members_[record.name];
  if (record.is<ShareTarget>()) {
    member.target = record.valueOr(ShareTarget());
  } else if (record.is<ShareAssignment>()) {
    member.current = record.valueOr(ShareAssignment());
  } else if (record.is<ShareSubscription>()) {
    countSubscription(record.name, member.metadata, -1);
    member.metadata = record.valueOr(ShareSubscription());
    sortDistinct(member.metadata.subscribedTopicNames);
    countSubscription(record.name, member.metadata, 1);
    if (record.isTombstone()) members_.erase(record.name);
  }
  KLAMM_CHECK(!members_.empty() || (subscribers_.empty() && subscriptionsHash_ == 0));
}

void ShareGroup::countSubscription(const std::string& memberId, const ShareSubscription& subscription, int change) {
  const std::hash<std::string> hash;
  const std::uint64_t memberHash = hash(memberId) | 1;  // an odd factor loses no bits
  for (const std::string& topic : subscription.subscribedTopicNames) {
    int& subscribers = subscribers_[topic];
    subscribers += change;
    KLAMM_CHECK(subscribers >= 0);
    if (subscribers == 0) subscribers_.erase(topic);
    subscriptionsHash_ ^= memberHash * hash(topic);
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
  for (const auto& [name, members] : subscribers_) {
    const image::TopicImage* topic = image.topic(name);
    if (topic == nullptr) continue;
    const std::uint64_t topicHash = std::hash<Uuid>()(topic->id) | 1;
    hash += topicHash * (initialized(topic).size() + topic->partitions.size());
  }
  return static_cast<std::int64_t>(hash);
}

}  // namespace klamm::broker::coordinator

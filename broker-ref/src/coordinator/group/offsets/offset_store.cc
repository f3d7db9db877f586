#include "coordinator/group/offsets/offset_store.h"

namespace klamm::broker::coordinator {

void OffsetStore::apply(const OffsetRecord& record) {
  if (record.value) {
    groups_[record.group.text()][record.topic].insert_or_assign(record.partition, *record.value);
    return;
  }
  const auto group = groups_.find(record.group.text());
  if (group == groups_.end()) return;
  const auto topic = group->second.find(record.topic);
  if (topic == group->second.end()) return;
  topic->second.erase(record.partition);
  if (topic->second.empty()) group->second.erase(topic);
  if (group->second.empty()) groups_.erase(group);
}

const OffsetAndMetadata* OffsetStore::find(const std::string& group, const std::string& topic,
                                           std::int32_t partition) const {
  const Partitions* partitions = ofTopic(group, topic);
  if (partitions == nullptr) return nullptr;
  const auto it = partitions->find(partition);
  return it == partitions->end() ? nullptr : &it->second;
}

const OffsetStore::Partitions* OffsetStore::ofTopic(const std::string& group, const std::string& topic) const {
  const Topics* topics = ofGroup(group);
  if (topics == nullptr) return nullptr;
  const auto it = topics->find(topic);
  return it == topics->end() ? nullptr : &it->second;
}

const OffsetStore::Topics* OffsetStore::ofGroup(const std::string& group) const {
  const auto it = groups_.find(group);
  return it == groups_.end() ? nullptr : &it->second;
}

void OffsetStore::collectTombstones(const SharedId& group, std::vector<CoordinatorRecord>& out) const {
  const Topics* topics = ofGroup(group.text());
  if (topics == nullptr) return;
  for (const auto& [topic, partitions] : *topics)
    for (const auto& [partition, offset] : partitions)
      out.emplace_back(OffsetRecord{.group = group, .topic = topic, .partition = partition});
}

}  // namespace klamm::broker::coordinator

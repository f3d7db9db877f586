#pragma once
// Finds a partition by topic name or topic id in constant time. A follower's fetch looks up thousands of them.

#include <cstdint>
#include <string>
#include <unordered_map>
#include <vector>

#include "replica/partition.h"

namespace klamm::broker {

/// Does not own the partitions. Threading: one thread.
class PartitionIndex {
 public:
  void add(Partition& partition) { set(partition, &partition); }
  void remove(const Partition& partition) { set(partition, nullptr); }
  [[nodiscard]] Partition* find(const std::string& topic, std::int32_t index) const {
    return findIn(byName_, topic, index);
  }
  [[nodiscard]] Partition* find(const Uuid& topic, std::int32_t index) const { return findIn(byId_, topic, index); }

 private:
  template <class Key>
  using Topics = std::unordered_map<Key, std::vector<Partition*>>;

  void set(const Partition& partition, Partition* value) {
    const auto index = static_cast<std::size_t>(partition.topicPartition().partition);
    setIn(byName_, partition.topicPartition().topic, index, value);
    setIn(byId_, partition.topicId(), index, value);
  }
  template <class Key>
  static void setIn(Topics<Key>& topics, const Key& topic, std::size_t index, Partition* value) {
    std::vector<Partition*>& partitions = topics[topic];
    if (partitions.size() <= index) partitions.resize(index + 1);
    partitions[index] = value;
    while (!partitions.empty() && partitions.back() == nullptr) partitions.pop_back();
    if (partitions.empty()) topics.erase(topic);
  }
  template <class Key>
  [[nodiscard]] static Partition* findIn(const Topics<Key>& topics, const Key& topic, std::int32_t index) {
    const auto found = topics.find(topic);
    const auto at = static_cast<std::size_t>(index);
    return found != topics.end() && at < found->second.size() ? found->second[at] : nullptr;
  }

  Topics<std::string> byName_;
  Topics<Uuid> byId_;
};

}  // namespace klamm::broker

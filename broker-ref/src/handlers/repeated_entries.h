#pragma once
// Helpers for requests that name one thing many times. Such a request must not pay for that thing's state each time.
// tests/unit/node/node_repeated_entries_test.cc checks every list of every API.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <type_traits>
#include <unordered_set>
#include <utility>
#include <vector>

namespace klamm::broker::handlers {

/// Some handlers serve this many repetitions separately, as Kafka does.
inline constexpr std::size_t kFewRepetitions = 10;

/// Removes duplicate names from a long list, because a short name can produce megabytes of response. A short list
/// keeps its duplicates, as in Kafka.
template <class Entry, class IdOf>
void dropRepeated(std::vector<Entry>& entries, IdOf idOf) {
  if (entries.size() <= kFewRepetitions) return;
  std::unordered_set<std::string> seen;
  std::erase_if(entries, [&](const Entry& entry) { return !seen.insert(std::invoke(idOf, entry)).second; });
}

/// Leaves one entry for each topic, and one for each of its partitions. A partition keeps the position of its first
/// entry, and the values of its last.
template <class Topic, class KeyOf, class Partition, class IndexOf>
void mergeRepeatedPartitions(std::vector<Topic>& topics, KeyOf keyOf, std::vector<Partition> Topic::* partitions,
                             IndexOf indexOf) {
  using Key = std::decay_t<std::invoke_result_t<KeyOf, Topic&>>;
  std::map<Key, std::size_t> topicPositions;
  std::map<std::pair<std::size_t, std::int32_t>, std::size_t> partitionPositions;
  std::vector<Topic> requestedTopics = std::exchange(topics, {});
  for (Topic& topic : requestedTopics) {
    std::vector<Partition> requested = std::exchange(topic.*partitions, {});
    const std::size_t topicPosition =
        topicPositions.try_emplace(std::invoke(keyOf, topic), topics.size()).first->second;
    if (topicPosition == topics.size()) topics.push_back(std::move(topic));
    std::vector<Partition>& merged = topics[topicPosition].*partitions;
    for (Partition& partition : requested) {
      const std::pair key(topicPosition, std::invoke(indexOf, partition));
      const auto [position, isNew] = partitionPositions.try_emplace(key, merged.size());
      if (isNew) merged.emplace_back();
      merged[position->second] = std::move(partition);
    }
  }
}

}  // namespace klamm::broker::handlers

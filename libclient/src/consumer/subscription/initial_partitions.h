#pragma once
// Tells a partition that is newer than its group from one that the group has merely not committed yet.

#include <klamm/record.h>

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string>

namespace klamm::consumer {

/// Keeps the fewest partitions that each topic is known to have had since the group began to read it. A partition at or
/// above that count is new. The counts come from this consumer's metadata and from the notes in the group's commits.
///
/// A count never rises. A new partition that has no commit yet would otherwise be taken for an old one.
///
/// Threading: part of SubscriptionState.
class InitialPartitions {
 public:
  using Counts = std::map<std::string, std::int32_t>;

  /// Notes that the topic has had `count` partitions. A topic that does not exist has none.
  void lower(const std::string& topic, std::int32_t count) {
    std::int32_t& fewest = counts_.try_emplace(topic, hasAllMatches_ ? 0 : count).first->second;
    fewest = std::min(fewest, count);
  }

  /// True once lower() has been called for every topic that the current pattern matches. Any further topic is new.
  [[nodiscard]] bool hasAllMatches() const noexcept { return hasAllMatches_; }
  void setHasAllMatches(bool hasAll) noexcept { hasAllMatches_ = hasAll; }

  [[nodiscard]] std::optional<std::int32_t> countOf(const std::string& topic) const {
    const auto found = counts_.find(topic);
    return found == counts_.end() ? std::nullopt : std::optional(found->second);
  }
  [[nodiscard]] bool isNew(const TopicPartition& partition) const {
    return partition.partition >= countOf(partition.topic).value_or(INT32_MAX);
  }
  [[nodiscard]] const Counts& counts() const noexcept { return counts_; }

 private:
  Counts counts_;  ///< outlives a subscription, because its last commits may still be queued
  bool hasAllMatches_ = false;
};

}  // namespace klamm::consumer

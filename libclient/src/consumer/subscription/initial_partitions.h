#pragma once
// Tells a partition that is newer than its group from one that the group has merely not committed yet.

#include <klamm/record.h>

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

namespace klamm::consumer {

/// Keeps the fewest partitions that each topic is known to have had since the group began to read it. A partition at or
/// above that count is new. The counts come from this consumer's metadata and from the notes in the group's commits.
///
/// A topic that was created while no member ran has no commit, and so no count. For that, the notes also say since when
/// the group has had its subscription.
///
/// Neither a count nor that time ever rises. A new partition without a commit would otherwise be taken for an old one.
///
/// Threading: part of SubscriptionState.
class InitialPartitions {
 public:
  /// Takes the subscription's topics or pattern as one text, which is empty for assign().
  void subscribe(std::string_view subscription) noexcept;
  /// Notes that the subscription was in use at this time.
  void noteTime(std::int64_t wallMillis) noexcept;
  /// Notes that the topic has had `count` partitions. A topic that does not exist has none.
  void lower(const std::string& topic, std::int32_t count);
  /// Takes in the metadata of a commit. Its count matters only for a topic that this consumer reads.
  void read(const std::string& topic, std::string_view metadata, bool readsTopic);

  /// True once lower() has been called for every topic that the current pattern matches. Any further topic is new.
  [[nodiscard]] bool hasAllMatches() const noexcept { return hasAllMatches_; }
  void setHasAllMatches(bool hasAll) noexcept { hasAllMatches_ = hasAll; }

  [[nodiscard]] bool isNew(const TopicPartition& partition) const;
  /// Returns since when the group has had this subscription, if its commits say so. A new group has no such time.
  [[nodiscard]] std::optional<std::int64_t> subscribedSince() const noexcept;
  /// Returns the metadata for a commit in this topic, which is empty if nothing is known of it.
  [[nodiscard]] std::string noteFor(const std::string& topic) const;
  [[nodiscard]] std::map<std::string, std::string> notes() const;

 private:
  // These outlive a subscription, because its last commits may still be queued.
  std::map<std::string, std::int32_t> counts_;
  std::int32_t subscription_ = -1;
  std::optional<std::int64_t> since_;
  bool isSinceCommitted_ = false;
  bool hasAllMatches_ = false;
};

}  // namespace klamm::consumer

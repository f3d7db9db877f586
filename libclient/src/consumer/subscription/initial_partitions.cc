// Remembers what a group had to read at its start. Java has no counterpart: there, auto.offset.reset applies to every
// partition without a commit.

#include "consumer/subscription/initial_partitions.h"

#include <klamm/bytes.h>

#include <algorithm>
#include <utility>

#include "base/murmur2.h"
#include "client/commit_metadata.h"

namespace klamm::consumer {

void InitialPartitions::subscribe(std::string_view subscription) noexcept {
  const std::int32_t hash = subscription.empty() ? -1 : toPositive(murmur2(asBytes(subscription)));
  if (std::exchange(subscription_, hash) == hash) return;
  // The earlier time would replay a topic that the application has just added.
  since_.reset();
  isSinceCommitted_ = false;
}

void InitialPartitions::noteTime(std::int64_t wallMillis) noexcept {
  // A record of the same millisecond may be older than the group.
  if (subscription_ >= 0 && !since_) since_ = wallMillis + 1;
}

void InitialPartitions::lower(const std::string& topic, std::int32_t count) {
  std::int32_t& fewest = counts_.try_emplace(topic, hasAllMatches_ ? 0 : count).first->second;
  fewest = std::min(fewest, count);
}

void InitialPartitions::read(const std::string& topic, std::string_view metadata, bool readsTopic) {
  const std::optional<client::CommitNote> note = client::CommitNote::parse(metadata);
  if (!note) return;
  if (readsTopic) lower(topic, note->partitions);
  if (note->since < 0 || note->subscription != subscription_) return;
  since_ = std::min(since_.value_or(note->since), note->since);
  isSinceCommitted_ = true;
}

bool InitialPartitions::isNew(const TopicPartition& partition) const {
  const auto count = counts_.find(partition.topic);
  return count != counts_.end() && partition.partition >= count->second;
}

std::optional<std::int64_t> InitialPartitions::subscribedSince() const noexcept {
  return isSinceCommitted_ ? since_ : std::nullopt;
}

std::string InitialPartitions::noteFor(const std::string& topic) const {
  const auto count = counts_.find(topic);
  if (count == counts_.end()) return {};
  return client::CommitNote{count->second, subscription_, since_.value_or(-1)}.toString();
}

std::map<std::string, std::string> InitialPartitions::notes() const {
  std::map<std::string, std::string> all;
  for (const auto& [topic, count] : counts_) all.emplace(topic, noteFor(topic));
  return all;
}

}  // namespace klamm::consumer

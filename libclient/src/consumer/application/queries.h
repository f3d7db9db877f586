#pragma once
// The lookups that NetworkConsumer::lookUp() runs, and the conversion of their results to the public types.

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "consumer/driver/consumer_driver.h"

namespace klamm::consumer {

/// A lookup at the group's coordinator.
struct CommittedQuery {
  using Found = OffsetMap;
  TopicPartitions targets = {};
  Status validity = {};  ///< of the call

  void start(ConsumerDriver& driver, TimePoint deadline, std::function<void(Result<Found>)> done) const {
    driver.lookUpCommitted({targets, deadline, std::move(done)});
  }
};

/// A lookup at the partitions' leaders.
struct ListOffsetsQuery {
  using Found = FoundOffsets;
  OffsetTargets targets = {};
  Status validity = {};

  void start(ConsumerDriver& driver, TimePoint deadline, OffsetQueries::Done done) const {
    driver.listOffsets(targets, deadline, std::move(done));
  }
};

/// A lookup of one topic's partitions, at any broker.
struct TopicQuery {
  using Found = PartitionsByTopic;
  std::vector<std::string> targets = {};
  Status validity = {};

  void start(ConsumerDriver& driver, TimePoint deadline, std::function<void(Result<Found>)> done) const {
    driver.describeTopics(targets.front(), deadline, std::move(done));
  }
};

inline ListOffsetsQuery boundaryQuery(const TopicPartitions& partitions, std::int64_t timestamp) {
  ListOffsetsQuery query;
  for (const TopicPartition& partition : partitions) query.targets[partition] = timestamp;
  return query;
}

inline ListOffsetsQuery timeQuery(const OffsetTargets& times) {
  for (const auto& [partition, time] : times) {
    if (time >= 0) continue;
    return {.validity =
                fail(ErrorCode::IllegalArgument, "the target time for partition " + partition.toString() + " is " +
                                                     std::to_string(time) + ": the target time cannot be negative")};
  }
  return {.targets = times};
}

inline void storeFound(OffsetMap found, OffsetMap& to) { to = std::move(found); }

inline void storeFound(const FoundOffsets& found, std::map<TopicPartition, std::int64_t>& to) {
  for (const auto& [partition, offset] : found) {
    if (offset.offset >= 0) to[partition] = offset.offset;
  }
}

inline void storeFound(const FoundOffsets& found, std::map<TopicPartition, std::optional<OffsetAndTimestamp>>& to) {
  for (const auto& [partition, offset] : found) {
    auto& entry = to[partition];
    if (offset.offset >= 0) entry = OffsetAndTimestamp{offset.offset, offset.timestamp, offset.leaderEpoch};
  }
}

inline void storeFound(const PartitionsByTopic& found, std::map<TopicPartition, PartitionInfo>& to) {
  for (const auto& [topic, partitions] : found) {
    for (const PartitionInfo& info : partitions) to[{topic, info.partition}] = info;
  }
}

}  // namespace klamm::consumer

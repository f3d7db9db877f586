// Offset lookups, blocking or with a callback.

#include <utility>

#include "base/time_limit.h"
#include "consumer/application/guard.h"
#include "consumer/application/network_consumer.h"
#include "protocol/special_timestamps.h"

namespace klamm::consumer {
namespace {

/// A lookup at the group's coordinator.
struct CommittedQuery {
  using Found = OffsetMap;
  TopicPartitions targets = {};
  Error refusal = {};  ///< set if the call is invalid

  void start(ConsumerDriver& driver, TimePoint deadline, std::function<void(Result<Found>)> done) const {
    driver.lookUpCommitted({targets, deadline, std::move(done)});
  }
};

/// A lookup at the partitions' leaders.
struct LogQuery {
  using Found = FoundOffsets;
  OffsetTargets targets = {};
  Error refusal = {};

  void start(ConsumerDriver& driver, TimePoint deadline, OffsetQueries::Done done) const {
    driver.listOffsets(targets, deadline, std::move(done));
  }
};

/// A lookup of one topic's partitions, at any broker.
struct TopicQuery {
  using Found = PartitionsByTopic;
  std::vector<std::string> targets = {};
  Error refusal = {};

  void start(ConsumerDriver& driver, TimePoint deadline, std::function<void(Result<Found>)> done) const {
    driver.describeTopics(targets.front(), deadline, std::move(done));
  }
};

LogQuery edgeQuery(const TopicPartitions& partitions, std::int64_t timestamp) {
  LogQuery query;
  for (const TopicPartition& partition : partitions) query.targets[partition] = timestamp;
  return query;
}

LogQuery timeQuery(const OffsetTargets& times) {
  for (const auto& [partition, time] : times) {
    if (time >= 0) continue;
    return {.refusal = {ErrorCode::IllegalArgument, "the target time for partition " + partition.toString() + " is " +
                                                        std::to_string(time) + ": the target time cannot be negative"}};
  }
  return {.targets = times};
}

void storeFound(OffsetMap found, OffsetMap& to) { to = std::move(found); }

void storeFound(const FoundOffsets& found, std::map<TopicPartition, std::int64_t>& to) {
  for (const auto& [partition, offset] : found) {
    if (offset.offset >= 0) to[partition] = offset.offset;
  }
}

void storeFound(const FoundOffsets& found, std::map<TopicPartition, std::optional<OffsetAndTimestamp>>& to) {
  for (const auto& [partition, offset] : found) {
    auto& entry = to[partition];
    if (offset.offset >= 0) entry = OffsetAndTimestamp{offset.offset, offset.timestamp, offset.leaderEpoch};
  }
}

void storeFound(const PartitionsByTopic& found, std::map<TopicPartition, PartitionInfo>& to) {
  for (const auto& [topic, partitions] : found) {
    for (const PartitionInfo& info : partitions) to[{topic, info.partition}] = info;
  }
}

}  // namespace

template <class Query, class Offset>
Error NetworkConsumer::lookUp(Query query, Timeout timeout, std::map<TopicPartition, Offset>& to) {
  const Guard guard(*this);
  if (guard.error()) return guard.error();
  if (Error error = checkTimeout(timeout)) return error;
  if (query.refusal) return query.refusal;
  const TimePoint deadline = deadlineOf(timeout);
  Result<typename Query::Found> found;
  if (!query.targets.empty()) {
    found = link_.call<typename Query::Found>(link_.withGrace(deadline),
                                              [query = std::move(query), deadline](ConsumerDriver& driver, auto done) {
                                                query.start(driver, deadline, std::move(done));
                                              });
  }
  if (!found) return found.error();
  to.clear();
  storeFound(std::move(*found), to);
  return {};
}

template <class Query, class Offset>
Error NetworkConsumer::lookUp(Query query, Timeout timeout, LookupCallback<Offset>& to) {
  const Guard guard(*this);
  if (guard.error()) return guard.error();
  if (Error error = checkTimeout(timeout)) return error;
  if (query.refusal) return query.refusal;
  const auto offsets = std::make_shared<std::map<TopicPartition, Offset>>();
  auto report = [offsets, callback = std::move(to)](const Error& error) {
    if (error) offsets->clear();
    if (callback) callback(std::move(*offsets), error);
  };
  return shared_->callbacks.track(std::move(report), thread_->log(), [&](const DoneCallback& done) {
    if (query.targets.empty()) {
      done({});
      return;
    }
    auto onFound = [this, offsets, done](Result<typename Query::Found> found) {
      if (!found) return done(link_.withCause(found.error()));
      storeFound(std::move(*found), *offsets);
      done({});
    };
    link_.call([query = std::move(query), deadline = deadlineOf(timeout), onFound](ConsumerDriver& driver) {
      query.start(driver, deadline, onFound);
    });
  });
}

Error NetworkConsumer::committed(const TopicPartitions& partitions, Timeout timeout, OffsetMap& out) {
  return lookUp(CommittedQuery{partitions, checkHasGroup()}, timeout, out);
}

Error NetworkConsumer::committedAsync(const TopicPartitions& partitions, Timeout timeout,
                                      LookupCallback<OffsetAndMetadata> callback) {
  return lookUp(CommittedQuery{partitions, checkHasGroup()}, timeout, callback);
}

Error NetworkConsumer::beginningOffsets(const TopicPartitions& partitions, Timeout timeout,
                                        std::map<TopicPartition, std::int64_t>& out) {
  return lookUp(edgeQuery(partitions, protocol::kEarliestTimestamp), timeout, out);
}

Error NetworkConsumer::beginningOffsetsAsync(const TopicPartitions& partitions, Timeout timeout,
                                             LookupCallback<std::int64_t> callback) {
  return lookUp(edgeQuery(partitions, protocol::kEarliestTimestamp), timeout, callback);
}

Error NetworkConsumer::endOffsets(const TopicPartitions& partitions, Timeout timeout,
                                  std::map<TopicPartition, std::int64_t>& out) {
  return lookUp(edgeQuery(partitions, protocol::kLatestTimestamp), timeout, out);
}

Error NetworkConsumer::endOffsetsAsync(const TopicPartitions& partitions, Timeout timeout,
                                       LookupCallback<std::int64_t> callback) {
  return lookUp(edgeQuery(partitions, protocol::kLatestTimestamp), timeout, callback);
}

Error NetworkConsumer::offsetsForTimes(const OffsetTargets& times, Timeout timeout,
                                       std::map<TopicPartition, std::optional<OffsetAndTimestamp>>& out) {
  return lookUp(timeQuery(times), timeout, out);
}

Error NetworkConsumer::offsetsForTimesAsync(const OffsetTargets& times, Timeout timeout,
                                            LookupCallback<std::optional<OffsetAndTimestamp>> callback) {
  return lookUp(timeQuery(times), timeout, callback);
}

Error NetworkConsumer::partitionsForAsync(const std::string& topic, Timeout timeout,
                                          LookupCallback<PartitionInfo> callback) {
  return lookUp(TopicQuery{{topic}}, timeout, callback);
}

}  // namespace klamm::consumer

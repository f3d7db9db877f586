// Builds ListOffsets requests, and runs offset queries such as endOffsets() and offsetsForTimes(). It runs on the I/O
// thread, and corresponds to the lookups of Java's OffsetFetcher.
//
// A "query" asks about several partitions. Each attempt sends one request to each of their leaders.
//
// Invariants:
// - A partition is either in `remaining` or in `found`, and an attempt asks only about the remaining ones.
// - A query starts no attempt while a request of the previous one is in flight.
// - Only run() ends a query, and it calls `done` once. A response that arrives later is harmless.

#include "consumer/offsets/list_offsets.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "client/errors/cause.h"
#include "client/errors/reaction.h"
#include "protocol/special_timestamps.h"

namespace klamm::consumer {
namespace {

constexpr protocol::ApiKey kListOffsets = protocol::ApiKey::ListOffsets;

}  // namespace

std::vector<LeaderQuery> queriesByLeader(const OffsetTargets& targets, const client::ClusterSnapshot& cluster,
                                         bool readCommitted, Duration timeout,
                                         std::set<TopicPartition>& withoutLeader) {
  std::map<client::NodeId, protocol::ListOffsetsRequest> requests;
  for (const auto& [partition, timestamp] : targets) {
    const client::PartitionMetadata* known = cluster.partition(partition.topic, partition.partition);
    if (known == nullptr || known->leader < 0) {
      withoutLeader.insert(partition);
      continue;
    }

    // The targets are sorted, so the partitions of one topic are adjacent.
    auto& request = requests[known->leader];
    if (request.topics.empty() || request.topics.back().name != partition.topic)
      request.topics.push_back({.name = partition.topic});
    auto& entry = request.topics.back().partitions.emplace_back();
    entry.partitionIndex = partition.partition;
    // With the epoch, a broker whose view of the leader differs from ours refuses the request (KIP-320).
    entry.currentLeaderEpoch = known->leaderEpoch;
    entry.timestamp = timestamp == kHighWatermark ? protocol::kLatestTimestamp : timestamp;
    request.isolationLevel = readCommitted && timestamp != kHighWatermark ? 1 : 0;
  }

  std::vector<LeaderQuery> result;
  for (auto& [leader, request] : requests) {
    request.replicaId = -1;
    request.timeoutMs = static_cast<std::int32_t>(std::chrono::duration_cast<Millis>(timeout).count());
    result.push_back({leader, std::move(request)});
  }
  return result;
}

FoundOffsets foundOffsets(const protocol::ListOffsetsResponse& response) {
  FoundOffsets found;
  for (const auto& topic : response.topics) {
    for (const auto& partition : topic.partitions) {
      FoundOffset& entry = found[{topic.name, partition.partitionIndex}];
      entry.error = partition.errorCode;
      entry.offset = partition.offset;
      entry.timestamp = partition.timestamp;
      if (partition.leaderEpoch >= 0) entry.leaderEpoch = partition.leaderEpoch;
    }
  }
  return found;
}

void OffsetQueries::Query::addFailure(const Error& error, const std::string& topic) {
  if (!failed) failed = error;
  if (failed.code() == error.code()) refused.topics.insert(topic);
}

void OffsetQueries::start(OffsetTargets targets, TimePoint deadline, Done done, TimePoint notBefore) {
  auto query = std::make_shared<Query>();
  query->remaining = std::move(targets);
  query->retryAt = notBefore;
  query->deadline = deadline;
  query->done = std::move(done);
  queries_.push_back(std::move(query));
}

void OffsetQueries::onClusterChanged(const client::ClusterSnapshot& cluster) {
  for (const auto& query : queries_) {
    // The new metadata may name the missing leader, so the backoff ends.
    query->retryAt = {};
    for (const auto& [partition, timestamp] : query->remaining) {
      const client::TopicMetadata* topic = cluster.topic(partition.topic);
      // A denied or invalid topic never gets a leader. The query would time out without naming the cause.
      if (topic == nullptr || !client::refusesTopic(topic->error)) continue;
      query->addFailure(client::topicError(topic->error, topic->name), topic->name);
    }
  }
}

void OffsetQueries::fail(const Error& error) {
  for (const auto& query : queries_) query->failed = error;
}

void OffsetQueries::addTopics(std::set<std::string>& topics) const {
  for (const auto& query : queries_) {
    for (const auto& [partition, timestamp] : query->remaining) topics.insert(partition.topic);
  }
}

TimePoint OffsetQueries::run(TimePoint now) {
  TimePoint wakeAt = TimePoint::max();
  for (auto at = queries_.begin(); at != queries_.end();) {
    const std::shared_ptr<Query> query = *at;
    // A query ends with its first permanent error, its last result or its deadline.
    if (query->failed || query->remaining.empty() || query->deadline <= now) {
      at = queries_.erase(at);
      // As in Java, one error names all the topics that were refused.
      if (client::refusesTopic(query->failed.code()))
        query->done(klamm::fail(query->failed.withDetails(query->refused)));
      else if (query->failed)
        query->done(klamm::fail(query->failed));
      else if (query->remaining.empty())
        query->done(std::move(query->found));
      else
        query->done(klamm::fail(ErrorCode::RequestTimedOut, pendingReason(query->remaining.begin()->first)));
      continue;
    }

    if (query->inFlight == 0 && query->retryAt <= now) send(query, now);
    wakeAt = std::min(wakeAt, query->deadline);
    // With a request in flight, the response runs this again. The end of the backoff would only make the timer spin.
    if (query->inFlight == 0) wakeAt = std::min(wakeAt, std::max(query->retryAt, now));
    ++at;
  }
  return wakeAt;
}

std::string OffsetQueries::pendingReason(const TopicPartition& partition) const {
  const std::string cause = client::whyMissing(*metadata_.snapshot(), partition);
  return "no response for the offsets of " + partition.toString() + (cause.empty() ? "" : ": " + cause);
}

void OffsetQueries::send(const std::shared_ptr<Query>& query, TimePoint now) {
  std::set<TopicPartition> withoutLeader;
  client::CallOptions options;
  options.timeout = settings_.requestTimeout;
  auto leaderQueries =
      queriesByLeader(query->remaining, *metadata_.snapshot(), settings_.readCommitted, options.timeout, withoutLeader);

  if (!withoutLeader.empty())
    metadata_.requestUpdate("the leader of " + withoutLeader.begin()->toString() + " is not known");
  for (const TopicPartition& partition : withoutLeader) {
    if (std::string reason = client::whyMissing(*metadata_.snapshot(), partition); !reason.empty())
      stalls_.fail(partition, {ErrorCode::None, std::move(reason)}, now);
  }

  query->retryAt = now + settings_.retryBackoff;
  query->inFlight = leaderQueries.size();
  for (LeaderQuery& leaderQuery : leaderQueries) {
    network_.send<protocol::ListOffsetsRequest>(
        leaderQuery.leader, client::Channel::General, std::move(leaderQuery.request), options,
        lifetime_.guard(
            [this, query](Result<protocol::ListOffsetsResponse> response) { onResponse(query, std::move(response)); }));
  }
}

void OffsetQueries::onResponse(const std::shared_ptr<Query>& query, Result<protocol::ListOffsetsResponse> response) {
  KLAMM_CHECK(query->inFlight > 0);
  --query->inFlight;

  const TimePoint now = clock_.now();
  if (!response) {
    for (const auto& [partition, timestamp] : query->remaining) stalls_.fail(partition, response.error(), now);
    // After a lost response, the leader may be down, and the retry needs new metadata.
    if (!client::isRetriableFailure(kListOffsets, response.error().code()))
      query->failed = response.error();
    else
      metadata_.requestUpdate("ListOffsets failed");
  } else {
    for (const auto& [partition, found] : foundOffsets(*response)) {
      const auto remaining = query->remaining.find(partition);
      // A broker may name a partition that we did not ask about.
      if (remaining == query->remaining.end()) continue;
      const client::Reaction reaction = client::reactionTo(kListOffsets, found.error);
      // This includes a log whose format has no timestamps. Its result is "no such record".
      if (reaction == client::Reaction::Accept) {
        stalls_.succeed(partition, now);
        query->found[partition] = found;
        query->remaining.erase(remaining);
      } else if (client::isRetriableFailure(reaction)) {
        stalls_.fail(partition, found.error, now);
        metadata_.requestUpdate(errorName(found.error));
      } else {
        query->addFailure(client::partitionError(found.error, "the offsets of", partition), partition.topic);
      }
    }
  }

  changed_();
}

}  // namespace klamm::consumer

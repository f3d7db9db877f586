#include "consumer/offsets/epoch_checks.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/check.h"
#include "protocol/special_timestamps.h"

namespace klamm::consumer {
namespace {

constexpr Millis kEpochCheckInterval{100};

}  // namespace

EpochChecks::EpochChecks(Duration requestTimeout, const LookupContext& context, GroupCoordinatorLink& coordinator,
                         OffsetQueries& queries)
    : requestTimeout_(requestTimeout),
      network_(context.network),
      metadata_(context.metadata),
      coordinator_(coordinator),
      queries_(queries),
      clock_(context.clock),
      changed_(context.changed) {}

bool EpochChecks::isForeign(const TopicPartition& partition, std::int32_t epoch, std::int64_t offset, TimePoint now) {
  Check& check = checks_[partition];
  if (check.epoch != epoch) check = {.epoch = epoch, .offset = offset};
  check.neededAt = now;
  if (!check.isForeign) topics_.insert(partition.topic);
  return check.isForeign;
}

std::optional<std::int64_t> EpochChecks::takeEnd(const TopicPartition& partition, std::int64_t offset) {
  Check& check = checks_.at(partition);
  KLAMM_CHECK(check.isForeign);
  if (check.offset != offset) return std::nullopt;
  return std::exchange(check.end, std::nullopt);
}

TimePoint EpochChecks::run(const client::ClusterSnapshot& cluster, TimePoint now) {
  if (coordinator_.node()) hasCoordinator_ = true;
  std::erase_if(checks_, [&](const auto& entry) { return now - entry.second.neededAt > requestTimeout_; });
  const std::set<std::string> topics = std::exchange(topics_, {});
  if (topics.empty() || cluster.nodes.empty()) return TimePoint::max();
  if (now < nextRound_) return nextRound_;
  nextRound_ = now + kEpochCheckInterval;
  if (hasCoordinator_) coordinator_.lookUpIfUnknown(now);
  if (const auto coordinator = coordinator_.node()) requestMetadata(*coordinator, topics);
  const auto next = cluster.nodes.upper_bound(lastQueried_);
  lastQueried_ = next != cluster.nodes.end() ? next->first : cluster.nodes.begin()->first;
  requestMetadata(lastQueried_, topics);
  return nextRound_;
}

void EpochChecks::requestMetadata(client::NodeId node, const std::set<std::string>& topics) {
  if (!inFlight_.insert(node).second) return;
  protocol::MetadataRequest request;
  request.allowAutoTopicCreation = false;
  request.topics.emplace();
  for (const std::string& topic : topics) request.topics->push_back({.name = topic});
  network_.send(node, client::Channel::General, std::move(request), {.timeout = requestTimeout_},
                lifetime_.guard([this, node](Result<protocol::MetadataResponse> response) {
                  KLAMM_CHECK(inFlight_.contains(node));
                  inFlight_.erase(node);
                  if (response)
                    onResponse(node, *response);
                  else
                    coordinator_.markUnknown(node);  // after assign(), no heartbeat would notice that it is gone
                  changed_();
                }));
}

void EpochChecks::onResponse(client::NodeId node, const protocol::MetadataResponse& response) {
  std::vector<client::LeaderHint> hints;
  std::set<client::NodeId> leaders;
  OffsetTargets confirmed;
  for (const auto& topic : response.topics) {
    for (const auto& partition : topic.partitions) {
      const auto at = checks_.find({topic.name.value_or(""), partition.partitionIndex});
      if (at == checks_.end() || at->second.isForeign) continue;
      Check& check = at->second;
      if (partition.leaderEpoch < check.epoch) {
        const bool isFirst = !check.confirmedSince;
        for (const auto& broker : response.brokers) check.brokers.insert(broker.nodeId);
        check.brokers.insert(partition.replicaNodes.begin(), partition.replicaNodes.end());
        confirm(check, node, response.brokers.size());
        if (isFirst && check.confirmedSince) confirmed[at->first] = protocol::kLatestTimestamp;
        continue;
      }
      check = {
          .epoch = check.epoch, .offset = check.offset, .neededAt = check.neededAt};  // the confirmations were stale
      hints.push_back({.topic = at->first.topic,
                       .partition = partition.partitionIndex,
                       .leader = partition.leaderId,
                       .leaderEpoch = partition.leaderEpoch,
                       .topicId = topic.topicId});
      leaders.insert(partition.leaderId);
    }
  }
  if (!confirmed.empty()) lookUpEnds(std::move(confirmed));
  if (hints.empty()) return;
  std::vector<Node> nodes;
  for (const auto& broker : response.brokers) {
    if (leaders.contains(broker.nodeId))
      nodes.push_back({.id = broker.nodeId, .host = broker.host, .port = broker.port, .rack = broker.rack});
  }
  metadata_.applyHints(hints, nodes);
  metadata_.requestUpdate("a broker knows a newer leader epoch");  // a hint cannot bring a new topic id
}

void EpochChecks::lookUpEnds(OffsetTargets targets) {
  queries_.start(std::move(targets), clock_.now() + requestTimeout_, [this](const Result<FoundOffsets>& found) {
    if (!found) return;
    for (const auto& [partition, end] : *found) {
      const auto at = checks_.find(partition);
      if (at != checks_.end() && !at->second.isForeign && end.offset >= 0) at->second.end = end.offset;
    }
  });
}

void EpochChecks::confirm(Check& check, client::NodeId node, std::size_t liveBrokers) {
  check.confirmedBy.insert(node);
  if (hasCoordinator_ && coordinator_.node() != node) return;
  if (std::ranges::includes(check.confirmedBy, check.brokers)) {
    check.isForeign = true;
    check.end.reset();  // the first fetch will tell
    return;
  }
  const TimePoint now = clock_.now();
  if (!check.confirmedSince) check.confirmedSince = now;
  check.isForeign =
      now - *check.confirmedSince >= requestTimeout_ && (hasCoordinator_ || 2 * check.confirmedBy.size() > liveBrokers);
}

}  // namespace klamm::consumer

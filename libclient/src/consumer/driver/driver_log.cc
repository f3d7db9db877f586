#include "consumer/driver/driver_log.h"

#include <utility>
#include <variant>

namespace klamm::consumer {
namespace {

constexpr Duration kTransactionCheckInterval = std::chrono::seconds(10);
/// The default of transaction.timeout.ms.
constexpr Duration kTransactionWarnAfter = std::chrono::minutes(1);

}  // namespace

DriverLog::DriverLog(const Log& log, const std::string& groupId)
    : log_(log),
      group_("group '" + groupId + "'"),
      fetches_(log, {.activity = "fetch"}),
      transactions_(log, {.activity = "read",
                          .advice = "it ends at the latest after its producer's transaction.timeout.ms",
                          .warnAfter = kTransactionWarnAfter}),
      joins_(log, {.activity = "join"}),
      heartbeats_(log, {.activity = "send heartbeats to",
                        .advice = "the coordinator removes a member after session.timeout.ms, or after the broker's "
                                  "group.consumer.session.timeout.ms with group.protocol=consumer"}) {}

void DriverLog::onFetchFailed(const AssignedPartitions& partitions, client::NodeId node, const Error& error,
                              TimePoint now) {
  for (const auto& [name, state] : partitions) {
    if (state.sessionNode == node) fetches_.fail(name, error, now, {.node = node});
  }
}

void DriverLog::onFetchResponse(const Fetcher::ValidatedResponse& response, client::NodeId node, TimePoint now) {
  for (const Fetcher::PartitionResult& partition : response.partitions) {
    if (partition.error == ErrorCode::None)
      fetches_.succeed(*partition.name, now);
    else if (partition.error != ErrorCode::OffsetOutOfRange)
      fetches_.fail(*partition.name, partition.error, now, {.node = node});
  }
}

void DriverLog::checkLeaders(const AssignedPartitions& partitions, const client::ClusterSnapshot& cluster,
                             TimePoint now) {
  for (const auto& [name, state] : partitions) {
    const client::TopicMetadata* topic = cluster.topic(name.topic);
    if (state.paused || topic == nullptr || topic->error != ErrorCode::None) continue;  // see MetadataDriver
    const client::PartitionMetadata* known = cluster.partition(name.topic, name.partition);
    if (known == nullptr)
      fetches_.fail(name, {ErrorCode::UnknownTopicOrPartition, client::whyMissing(cluster, name)}, now);
    else if (known->leader < 0)
      fetches_.fail(name, ErrorCode::LeaderNotAvailable, now);
  }
}

void DriverLog::checkTransactions(const AssignedPartitions& partitions, TimePoint now) {
  if (now < nextTransactionCheck_) return;
  nextTransactionCheck_ = now + kTransactionCheckInterval;
  const Error cause(ErrorCode::None, "isolation.level=read_committed waits for an open transaction");
  for (const auto& [name, state] : partitions) {
    const std::int64_t stable = state.lastStableOffset;
    if (state.fetchable() && stable >= 0 && stable <= state.nextFetch && state.nextFetch < state.highWatermark)
      transactions_.fail(name, cause, now, {.offset = stable});
    else
      transactions_.succeed(name, now);
  }
}

void DriverLog::onRevoked(const TopicPartitions& partitions) {
  for (const TopicPartition& partition : partitions) {
    fetches_.forget(partition);
    transactions_.forget(partition);
  }
}

void DriverLog::onPolled(const Membership& membership, const GroupActions& actions) {
  if (!actions.loss.empty()) log_.warn("lost the membership of {}: {}", group_, actions.loss);
  const std::string_view before = std::exchange(state_, membership.stateName());
  if (before != state_) log_.debug("{}: {} -> {}", group_, before, state_);
  for (const GroupRequest& request : actions.requests) {
    const auto* join = std::get_if<protocol::JoinGroupRequest>(&request.body);
    if (join != nullptr && join->reason) log_.info("{}: joining: {}", group_, *join->reason);
  }
}

void DriverLog::groupResponse(protocol::ApiKey api, client::NodeId node, const Error& error, TimePoint now) {
  using protocol::ApiKey;
  if (api == ApiKey::DescribeGroups) return;
  const client::StallLog::Subject group(group_);
  const bool isJoin = api == ApiKey::JoinGroup || api == ApiKey::SyncGroup || state_ == "Joining";
  if (error && error.code() != ErrorCode::RebalanceInProgress && error.code() != ErrorCode::MemberIdRequired) {
    client::StallLog& stalls = isJoin ? joins_ : heartbeats_;
    stalls.fail(group, error, now, {.node = node});
    return;
  }
  heartbeats_.succeed(group, now);
  if (!error && (api == ApiKey::SyncGroup || api == ApiKey::ConsumerGroupHeartbeat)) joins_.succeed(group, now);
}

}  // namespace klamm::consumer

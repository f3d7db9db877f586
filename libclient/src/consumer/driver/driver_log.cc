// Logs why a consumer gets no records, or is not in its group. The driver retries such failures silently, so the
// application would otherwise see only empty polls. It runs on the I/O thread, and decides nothing.
//
// Each activity has a StallLog. fail() begins or continues a *stall* of a partition or the group, and warns once that
// has lasted a while. succeed() ends it. A StallLog has no timer, so a wait without retries must call fail() regularly.

#include "consumer/driver/driver_log.h"

#include <utility>
#include <variant>

#include "base/health_board.h"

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

void DriverLog::onFetchFailed(const AssignedPartitions& partitions, FetchLane lane, const Error& error, TimePoint now) {
  // The partitions of an extra lane just move. If they are idle then, no response would end their stall.
  if (lane.lane > 0) return;
  // An incremental fetch names only the partitions that have changed (KIP-227), but its failure stalls the whole
  // session.
  for (const auto& [name, state] : partitions) {
    if (state.sessionNode == lane.node && state.lane == 0) fetches_.fail(name, error, now, {.node = lane.node});
  }
}

void DriverLog::onFetchResponse(const Fetcher::ValidatedResponse& response, TimePoint now) {
  // An offset that is out of range is not retried: poll() resets the position, or throws.
  for (const Fetcher::PartitionResult& partition : response.partitions) {
    if (partition.error == ErrorCode::None)
      fetches_.succeed(*partition.name, now);
    else if (partition.error != ErrorCode::OffsetOutOfRange)
      fetches_.fail(*partition.name, partition.error, now, {.node = response.from.node});
  }
}

/// No Fetch is sent for a partition without a leader, so no response would report it.
void DriverLog::checkLeaders(const AssignedPartitions& partitions, const client::ClusterSnapshot& cluster,
                             TimePoint now) {
  for (const auto& [name, state] : partitions) {
    const client::TopicMetadata* topic = cluster.topic(name.topic);
    // A paused partition is not expected to deliver. A topic that is unknown or has an error is left to MetadataDriver,
    // which reports it once instead of for each partition.
    if (state.paused || topic == nullptr || topic->error != ErrorCode::None) continue;
    const client::PartitionMetadata* known = cluster.partition(name.topic, name.partition);
    if (known == nullptr)
      fetches_.fail(name, {ErrorCode::UnknownTopicOrPartition, client::whyMissing(cluster, name)}, now);
    else if (known->leader < 0)
      fetches_.fail(name, ErrorCode::LeaderNotAvailable, now);
  }
}

void DriverLog::checkTransactions(const AssignedPartitions& partitions, TimePoint now) {
  // The driver calls this whenever it plans fetches, and the check visits every partition.
  if (now < nextTransactionCheck_) return;
  nextTransactionCheck_ = now + kTransactionCheckInterval;

  const Error cause(ErrorCode::None, "isolation.level=read_committed waits for an open transaction");
  for (const auto& [name, state] : partitions) {
    // A transaction is in the way if we have fetched up to the last stable offset, and the log has more records. That
    // offset is -1 until a response reports it. A partition that may not be fetched is waiting for something else.
    const std::int64_t stable = state.lastStableOffset;
    if (state.fetchable() && stable >= 0 && stable <= state.nextFetch && state.nextFetch < state.highWatermark)
      transactions_.fail(name, cause, now, {.offset = stable});
    else
      transactions_.succeed(name, now);
  }
}

/// No response will end these partitions' stalls any more.
void DriverLog::onRevoked(const TopicPartitions& partitions) {
  for (const TopicPartition& partition : partitions) {
    fetches_.forget(partition);
    transactions_.forget(partition);
  }
}

void DriverLog::onPolled(const Membership& membership, const GroupActions& actions) {
  if (!actions.loss.empty()) {
    const std::string problem = formatted("lost the membership of {}: {}", group_, actions.loss);
    log_.warn("{}", problem);
    reportLastingProblem(log_, &group_, problem);
  }
  const std::string_view before = std::exchange(state_, membership.stateName());
  if (before != state_) log_.debug("{}: {} -> {}", group_, before, state_);
  for (const GroupRequest& request : actions.requests) {
    // The reason that the coordinator gets (KIP-800) also tells the user why the group rebalances.
    const auto* join = std::get_if<protocol::JoinGroupRequest>(&request.body);
    if (join != nullptr && join->reason) log_.info("{}: joining: {}", group_, *join->reason);
  }
}

void DriverLog::groupResponse(protocol::ApiKey api, client::NodeId node, const Error& error, TimePoint now) {
  using protocol::ApiKey;
  // A static member sends this once, to look for partitions without an owner. Its result does not affect the
  // membership.
  if (api == ApiKey::DescribeGroups) return;

  // A KIP-848 member joins with a heartbeat, so only its state tells the two apart. RebalanceInProgress and
  // MemberIdRequired (KIP-394) are normal steps of a join, and show that the coordinator responds.
  const client::StallLog::Subject group(group_);
  const bool isJoin = api == ApiKey::JoinGroup || api == ApiKey::SyncGroup || state_ == "Joining";
  if (error && error.code() != ErrorCode::RebalanceInProgress && error.code() != ErrorCode::MemberIdRequired) {
    client::StallLog& stalls = isJoin ? joins_ : heartbeats_;
    stalls.fail(group, error, now, {.node = node});
    return;
  }

  // A classic join is complete only with its SyncGroup. If a JoinGroup ended the stall, a SyncGroup that always fails
  // would never cause a warning.
  heartbeats_.succeed(group, now);
  if (error || (api != ApiKey::SyncGroup && api != ApiKey::ConsumerGroupHeartbeat)) return;
  joins_.succeed(group, now);
  // The response to the heartbeat with which a KIP-848 member leaves does not end its loss.
  if (isJoin) clearProblem(log_, &group_);
}

void DriverLog::onUnsubscribed() noexcept { clearProblem(log_, &group_); }

}  // namespace klamm::consumer

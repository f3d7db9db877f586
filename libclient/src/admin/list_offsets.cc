#include "admin/list_offsets.h"

#include <algorithm>

#include "admin/call_helpers.h"
#include "admin/leader_call.h"
#include "protocol/02_list_offsets.h"
#include "protocol/field_versions.h"
#include "protocol/special_timestamps.h"

namespace klamm::admin {
namespace {

using protocol::ListOffsetsRequest;
using protocol::ListOffsetsResponse;

// Values of the request's replica id.
constexpr NodeId kLeaderOnly = -1;
constexpr NodeId kAnyReplica = -2;

// OffsetSpec is public, so it repeats the values of these internal constants.
static_assert(OffsetSpec::latest().timestamp == protocol::kLatestTimestamp);
static_assert(OffsetSpec::earliest().timestamp == protocol::kEarliestTimestamp);
static_assert(OffsetSpec::maxTimestamp().timestamp == protocol::kMaxTimestamp);
static_assert(OffsetSpec::earliestLocal().timestamp == protocol::kEarliestLocalTimestamp);
static_assert(OffsetSpec::latestTiered().timestamp == protocol::kLatestTieredTimestamp);
static_assert(OffsetSpec::earliestPendingUpload().timestamp == protocol::kEarliestPendingUploadTimestamp);

Outcomes<TopicPartition, ListedOffset> listedOffsetsIn(const ListOffsetsResponse& response) {
  Outcomes<TopicPartition, ListedOffset> outcomes;
  for (const auto& topic : response.topics) {
    for (const auto& result : topic.partitions) {
      const TopicPartition partition{topic.name, result.partitionIndex};
      const auto epoch = result.leaderEpoch >= 0 ? std::optional(result.leaderEpoch) : std::nullopt;
      outcomes[partition] = {errorOf(result.errorCode, std::nullopt, partition),
                             {result.offset, result.timestamp, epoch}};
    }
  }
  return outcomes;
}

}  // namespace

void listOffsets(Router& router, std::map<TopicPartition, OffsetSpec> partitions, const ListOffsetsOptions& options,
                 OutcomesCallback<TopicPartition, ListedOffset> done) {
  using Call = LeaderCall<ListOffsetsRequest, ListedOffset>;
  Call::Spec spec{.name = "listing offsets",
                  .deadline = router.deadlineOf(options),
                  .replica = options.nodeId,
                  .address = options.address,
                  .waitsForTopics = false};
  for (const auto& entry : partitions) spec.partitions.insert(entry.first);
  if (options.nodeId && options.readCommitted) {
    refuseAll(spec.partitions, "readCommitted cannot be combined with nodeId", done);
    return;
  }
  const NodeId replicaId = options.nodeId ? kAnyReplica : kLeaderOnly;
  spec.build = [wanted = std::move(partitions), readCommitted = options.readCommitted, replicaId](
                   const TopicPartitions& hosted, client::CallOptions& call) {
    ListOffsetsRequest request;
    request.replicaId = replicaId;
    request.isolationLevel = readCommitted ? 1 : 0;
    if (readCommitted) call.minVersion = protocol::versions::list_offsets_request::kIsolationLevel.first;
    for (const TopicPartition& partition : hosted) {
      auto& topic = entryFor(request.topics, &ListOffsetsRequest::ListOffsetsTopic::name, partition.topic);
      auto& entry = topic.partitions.emplace_back();
      entry.partitionIndex = partition.partition;
      entry.timestamp = wanted.at(partition).timestamp;
      call.minVersion = std::max(call.minVersion, protocol::firstListOffsetsVersion(entry.timestamp).value_or(0));
    }
    return request;
  };
  spec.read = listedOffsetsIn;
  Call::start(router, std::move(spec), std::move(done));
}

}  // namespace klamm::admin

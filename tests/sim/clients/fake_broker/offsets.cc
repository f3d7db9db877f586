#include "sim/clients/fake_broker/offsets.h"

#include "protocol/02_list_offsets.h"
#include "protocol/23_offset_for_leader_epoch.h"
#include "protocol/61_describe_producers.h"
#include "sim/clients/fake_broker/cluster.h"

namespace klamm::sim {
namespace {

constexpr std::int64_t kLatest = -1;
constexpr std::int64_t kEarliest = -2;
/// With this replica id, any replica responds, and the latest offset is its log end offset.
constexpr std::int32_t kDebuggingReplica = -2;

}  // namespace

void handleListOffsets(Broker& broker, const RequestPtr& request) {
  const auto body = request->body<protocol::ListOffsetsRequest>();
  if (!body) {
    request->from()->reset(body.error().message());
    return;
  }
  const bool isDebugging = body->replicaId == kDebuggingReplica;
  protocol::ListOffsetsResponse response;
  for (const auto& topic : body->topics) {
    auto& out = response.topics.emplace_back();
    out.name = topic.name;
    for (const auto& requested : topic.partitions) {
      auto& result = out.partitions.emplace_back();
      result.partitionIndex = requested.partitionIndex;
      const Broker::LeaderLookup lookup = broker.lookUpLeader(
          broker.image().topic(topic.name), requested.partitionIndex, requested.currentLeaderEpoch, /*byId=*/false);
      const bool asFollower = isDebugging && lookup.error == ErrorCode::NotLeaderOrFollower;
      result.errorCode =
          lookup.error == ErrorCode::None || asFollower ? broker.injectedError(request->api()) : lookup.error;
      if (result.errorCode != ErrorCode::None) continue;
      const PartitionLog& log = *lookup.partition->log;
      const PartitionLog::Offsets offsets = log.offsetsIn(lookup.partition->epoch);
      if (requested.timestamp == kLatest)
        result.offset = isDebugging && !asFollower ? offsets.end : offsets.highWatermark;
      else if (requested.timestamp == kEarliest)
        result.offset = log.start();
      result.leaderEpoch = log.epochAt(result.offset, lookup.partition->epoch);
    }
  }
  broker.respond(request, std::move(response));
}

/// The producer asks about one partition at a time.
void handleDescribeProducers(Broker& broker, const RequestPtr& request) {
  const auto body = request->body<protocol::DescribeProducersRequest>();
  if (!body) {
    request->from()->reset(body.error().message());
    return;
  }
  const auto& topic = body->topics.at(0);
  const std::int32_t index = topic.partitionIndexes.at(0);
  const Broker::LeaderLookup lookup = broker.lookUpLeader(broker.image().topic(topic.name), index, -1, /*byId=*/false);
  protocol::DescribeProducersResponse response;
  response.topics.push_back({.name = topic.name, .partitions = {{.partitionIndex = index, .errorCode = lookup.error}}});
  if (lookup.error != ErrorCode::None) {
    broker.respond(request, std::move(response));
    return;
  }
  std::map<std::int64_t, record::BatchHeader> last;
  for (const PartitionLog::Batch& batch : lookup.partition->log->batches())
    last[batch.header.producerId] = batch.header;
  for (const auto& [id, header] : last) {
    response.topics.front().partitions.front().activeProducers.push_back(
        {.producerId = id, .producerEpoch = header.producerEpoch, .lastSequence = header.lastSequence()});
  }
  broker.respond(request, std::move(response));
}

void handleOffsetForLeaderEpoch(Broker& broker, const RequestPtr& request) {
  const auto body = request->body<protocol::OffsetForLeaderEpochRequest>();
  if (!body) {
    request->from()->reset(body.error().message());
    return;
  }
  protocol::OffsetForLeaderEpochResponse response;
  for (const auto& topic : body->topics) {
    auto& out = response.topics.emplace_back();
    out.topic = topic.topic;
    for (const auto& requested : topic.partitions) {
      auto& result = out.partitions.emplace_back();
      result.partition = requested.partition;
      const Broker::LeaderLookup lookup = broker.lookUpLeader(broker.image().topic(topic.topic), requested.partition,
                                                              requested.currentLeaderEpoch, /*byId=*/false);
      result.errorCode = lookup.error == ErrorCode::None ? broker.injectedError(request->api()) : lookup.error;
      if (result.errorCode != ErrorCode::None) continue;
      const PartitionLog::EpochEnd end = lookup.partition->log->endOf(requested.leaderEpoch, lookup.partition->epoch);
      result.leaderEpoch = end.epoch;
      result.endOffset = end.offset;
    }
  }
  broker.respond(request, std::move(response));
}

}  // namespace klamm::sim

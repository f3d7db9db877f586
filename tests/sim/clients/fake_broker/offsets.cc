#include "sim/clients/fake_broker/offsets.h"

#include "protocol/02_list_offsets.h"
#include "protocol/23_offset_for_leader_epoch.h"
#include "sim/clients/fake_broker/cluster.h"

namespace klamm::sim {
namespace {

constexpr std::int64_t kLatest = -1;
constexpr std::int64_t kEarliest = -2;

}  // namespace

void handleListOffsets(Broker& broker, const RequestPtr& request) {
  const auto body = request->body<protocol::ListOffsetsRequest>();
  if (!body) {
    request->from()->reset(body.error().message());
    return;
  }
  protocol::ListOffsetsResponse response;
  for (const auto& topic : body->topics) {
    auto& out = response.topics.emplace_back();
    out.name = topic.name;
    for (const auto& requested : topic.partitions) {
      auto& result = out.partitions.emplace_back();
      result.partitionIndex = requested.partitionIndex;
      const Broker::LeaderLookup lookup = broker.lookUpLeader(
          broker.image().topic(topic.name), requested.partitionIndex, requested.currentLeaderEpoch, /*byId=*/false);
      result.errorCode = lookup.error == ErrorCode::None ? broker.injectedError(request->api()) : lookup.error;
      if (result.errorCode != ErrorCode::None) continue;
      const PartitionLog& log = *lookup.partition->log;
      if (requested.timestamp == kLatest)
        result.offset = log.highWatermarkIn(lookup.partition->epoch);
      else if (requested.timestamp == kEarliest)
        result.offset = log.start();
      result.leaderEpoch = log.epochAt(result.offset, lookup.partition->epoch);
    }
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

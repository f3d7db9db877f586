// ListOffsets, DescribeProducers and OffsetForLeaderEpoch.

#include "protocol/61_describe_producers.h"
#include "sim/clients/fake_broker/cluster.h"

namespace klamm::sim {
namespace {

constexpr std::int64_t kLatest = -1;
constexpr std::int64_t kEarliest = -2;
/// With this replica id, any replica responds, and the latest offset is its log end offset.
constexpr std::int32_t kDebuggingReplica = -2;

}  // namespace

void Broker::onListOffsets(const RequestPtr& request) {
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
    for (const auto& one : topic.partitions) {
      auto& result = out.partitions.emplace_back();
      result.partitionIndex = one.partitionIndex;
      const Led led = this->led(image_->topic(topic.name), one.partitionIndex, one.currentLeaderEpoch, false);
      const bool asFollower = isDebugging && led.error == ErrorCode::NotLeaderOrFollower;
      result.errorCode = led.error == ErrorCode::None || asFollower ? injectedError(request->api()) : led.error;
      if (result.errorCode != ErrorCode::None) continue;
      const PartitionLog& log = *led.partition->log;
      const PartitionLog::Offsets offsets = log.offsetsIn(led.partition->epoch);
      if (one.timestamp == kLatest)
        result.offset = isDebugging && !asFollower ? offsets.end : offsets.highWatermark;
      else if (one.timestamp == kEarliest)
        result.offset = log.start();
      result.leaderEpoch = log.epochAt(result.offset, led.partition->epoch);
    }
  }
  respond(request, std::move(response));
}

/// The producer asks about one partition at a time.
void Broker::onDescribeProducers(const RequestPtr& request) {
  const auto body = request->body<protocol::DescribeProducersRequest>();
  if (!body) {
    request->from()->reset(body.error().message());
    return;
  }
  const auto& topic = body->topics.at(0);
  const std::int32_t index = topic.partitionIndexes.at(0);
  const Led led = this->led(image_->topic(topic.name), index, -1, false);
  protocol::DescribeProducersResponse response;
  response.topics.push_back({.name = topic.name, .partitions = {{.partitionIndex = index, .errorCode = led.error}}});
  if (led.error != ErrorCode::None) {
    respond(request, std::move(response));
    return;
  }
  std::map<std::int64_t, record::BatchHeader> last;
  for (const PartitionLog::Batch& batch : led.partition->log->batches()) last[batch.header.producerId] = batch.header;
  for (const auto& [id, header] : last) {
    response.topics.front().partitions.front().activeProducers.push_back(
        {.producerId = id, .producerEpoch = header.producerEpoch, .lastSequence = header.lastSequence()});
  }
  respond(request, std::move(response));
}

void Broker::onLeaderEpoch(const RequestPtr& request) {
  const auto body = request->body<protocol::OffsetForLeaderEpochRequest>();
  if (!body) {
    request->from()->reset(body.error().message());
    return;
  }
  protocol::OffsetForLeaderEpochResponse response;
  for (const auto& topic : body->topics) {
    auto& out = response.topics.emplace_back();
    out.topic = topic.topic;
    for (const auto& one : topic.partitions) {
      auto& result = out.partitions.emplace_back();
      result.partition = one.partition;
      const Led led = this->led(image_->topic(topic.topic), one.partition, one.currentLeaderEpoch, false);
      result.errorCode = led.error == ErrorCode::None ? injectedError(request->api()) : led.error;
      if (result.errorCode != ErrorCode::None) continue;
      const PartitionLog::EpochEnd end = led.partition->log->endOf(one.leaderEpoch, led.partition->epoch);
      result.leaderEpoch = end.epoch;
      result.endOffset = end.offset;
    }
  }
  respond(request, std::move(response));
}

}  // namespace klamm::sim

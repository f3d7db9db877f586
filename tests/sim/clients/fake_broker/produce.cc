#include "sim/clients/fake_broker/produce.h"

#include <utility>

#include "sim/clients/fake_broker/cluster.h"

namespace klamm::sim {

/// A request that is waiting for the results of its partitions.
struct ProduceHandler::PendingProduce {
  RequestPtr request;
  std::int16_t acks;
  protocol::ProduceResponse response = {};
  std::size_t remaining = 1;  ///< batches awaiting replication, plus one while the request is being read
};

/// A batch that the followers do not have yet.
struct ProduceHandler::UnreplicatedBatch {
  std::shared_ptr<PendingProduce> produce;
  std::size_t topicAt;
  std::size_t partitionAt;
  Uuid topic;
  std::int32_t index;
  std::int32_t epoch;
  std::int64_t end;  ///< log end offset after this batch

  [[nodiscard]] auto& result() const { return produce->response.responses[topicAt].partitionResponses[partitionAt]; }
};

void ProduceHandler::handle(const RequestPtr& request) {
  const auto body = request->body<protocol::ProduceRequest>();
  if (!body) {
    request->from()->reset(body.error().message());
    return;
  }
  auto pending = std::make_shared<PendingProduce>(PendingProduce{request, body->acks});
  for (std::size_t topicAt = 0; topicAt < body->topicData.size(); ++topicAt) {
    const auto& topic = body->topicData[topicAt];
    pending->response.responses.push_back({.name = topic.name, .topicId = topic.topicId});
    for (std::size_t at = 0; at < topic.partitionData.size(); ++at) {
      auto& result = pending->response.responses.back().partitionResponses.emplace_back();
      result.index = topic.partitionData[at].index;
      produceTo(pending, topicAt, at, topic.partitionData[at].records->buffer());
    }
  }
  finish(*pending);
}

void ProduceHandler::finish(PendingProduce& pending) {
  --pending.remaining;
  if (pending.remaining != 0) return;
  if (pending.acks != 0) {
    broker_.respond(pending.request, std::move(pending.response));
    return;
  }
  for (const auto& topic : pending.response.responses) {
    for (const auto& partition : topic.partitionResponses) {
      if (partition.errorCode != ErrorCode::None) {
        pending.request->from()->reset("the broker rejects a batch of acks=0");
        return;
      }
    }
  }
  pending.request->finishWithoutResponse();
}

void ProduceHandler::produceTo(const std::shared_ptr<PendingProduce>& pending, std::size_t topicAt,
                               std::size_t partitionAt, const Buffer& batch) {
  broker_.cluster().onBatch(*pending->request, batch.view());
  auto& out = pending->response.responses[topicAt];
  auto& result = out.partitionResponses[partitionAt];
  const bool byId = pending->request->version() >= 13;
  const Topic* topic = byId ? broker_.image().topic(out.topicId) : broker_.image().topic(out.name);
  const Broker::LeaderLookup lookup = broker_.lookUpLeader(topic, result.index, -1, byId);
  result.baseOffset = -1;
  result.errorCode = lookup.error == ErrorCode::None ? broker_.injectedError(pending->request->api()) : lookup.error;
  if (lookup.error == ErrorCode::NotLeaderOrFollower && pending->request->version() >= 10) {
    result.currentLeader = {.leaderId = lookup.partition->leader, .leaderEpoch = lookup.partition->epoch};
    if (const int leader = lookup.partition->leader; leader != kNoBroker)
      pending->response.nodeEndpoints.push_back(
          {.nodeId = leader, .host = broker_.cluster().hostOf(leader), .port = Cluster::kPort});
  }
  if (result.errorCode != ErrorCode::None) return;
  if (batch.size() > topic->maxMessageBytes) {  // Kafka checks this before it looks for a duplicate
    result.errorCode = ErrorCode::MessageTooLarge;
    lookup.partition->log->rejectAsTooLarge(batch.view());
    return;
  }
  const bool deposed = broker_.isDeposed(topic->id, result.index);  // if so, this write will be lost
  const PartitionLog::Appended appended =
      deposed
          ? PartitionLog::Appended{ErrorCode::None, lookup.partition->log->end()}
          : lookup.partition->log->append(batch.view(), lookup.partition->epoch, !pending->request->from()->isOpen());
  if (deposed) lookup.partition->log->lose(batch);
  result.errorCode = appended.error;
  result.baseOffset = appended.baseOffset;
  if (appended.error != ErrorCode::None) return;
  if (pending->acks == -1) {
    ++pending->remaining;
    unreplicated_.push_back(
        std::make_shared<UnreplicatedBatch>(UnreplicatedBatch{.produce = pending,
                                                              .topicAt = topicAt,
                                                              .partitionAt = partitionAt,
                                                              .topic = topic->id,
                                                              .index = result.index,
                                                              .epoch = lookup.partition->epoch,
                                                              .end = lookup.partition->log->end()}));
  }
  if (deposed) return;
  if (broker_.cluster().onAccepted) broker_.cluster().onAccepted(*pending->request, result.index, batch.size());
  broker_.cluster().replicate(topic->id, result.index);
}

void ProduceHandler::completeReplicated() {
  const auto waiting = std::exchange(unreplicated_, {});
  for (const auto& batch : waiting) {
    const Partition* partition = broker_.image().partition(batch->topic, batch->index);
    const bool leads = partition != nullptr && partition->leader == broker_.id() && partition->epoch == batch->epoch;
    if (leads && (broker_.isDeposed(batch->topic, batch->index) || partition->log->highWatermark() < batch->end)) {
      unreplicated_.push_back(batch);
      continue;
    }
    if (!leads)
      batch->result().errorCode = ErrorCode::NotLeaderOrFollower;
    else if (broker_.onceIn(broker_.condition.errorOnceIn))
      batch->result().errorCode = ErrorCode::NotEnoughReplicasAfterAppend;
    if (batch->result().errorCode != ErrorCode::None) batch->result().baseOffset = -1;
    finish(*batch->produce);
  }
}

}  // namespace klamm::sim

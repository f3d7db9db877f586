// Produce: appends to the leader's log and responds after replication.

#include <utility>

#include "sim/clients/fake_broker/cluster.h"

namespace klamm::sim {

/// A request that is waiting for the results of its partitions.
struct Broker::Production {
  RequestPtr request;
  std::int16_t acks;
  protocol::ProduceResponse response = {};
  std::size_t open = 1;  ///< batches awaiting replication, plus one while the request is being read
};

/// A batch that the followers do not have yet.
struct Broker::Unreplicated {
  std::shared_ptr<Production> of;
  std::size_t topicAt;
  std::size_t partitionAt;
  Uuid topic;
  std::int32_t index;
  std::int32_t epoch;
  std::int64_t end;  ///< log end offset after this batch

  [[nodiscard]] auto& result() const { return of->response.responses[topicAt].partitionResponses[partitionAt]; }
};

void Broker::onProduce(const RequestPtr& request) {
  const auto body = request->body<protocol::ProduceRequest>();
  if (!body) {
    request->from()->reset(body.error().message());
    return;
  }
  auto production = std::make_shared<Production>(Production{request, body->acks});
  for (std::size_t topicAt = 0; topicAt < body->topicData.size(); ++topicAt) {
    const auto& topic = body->topicData[topicAt];
    production->response.responses.push_back({.name = topic.name, .topicId = topic.topicId});
    for (std::size_t at = 0; at < topic.partitionData.size(); ++at) {
      production->response.responses.back().partitionResponses.emplace_back().index = topic.partitionData[at].index;
      produceTo(production, topicAt, at, topic.partitionData[at].records->buffer());
    }
  }
  finish(*production);
}

void Broker::finish(Production& production) {
  if (--production.open != 0) return;
  if (production.acks != 0) {
    respond(production.request, std::move(production.response));
    return;
  }
  for (const auto& topic : production.response.responses) {
    for (const auto& partition : topic.partitionResponses) {
      if (partition.errorCode != ErrorCode::None) {
        production.request->from()->reset("the broker rejects a batch of acks=0");
        return;
      }
    }
  }
  production.request->finishWithoutResponse();
}

void Broker::produceTo(const std::shared_ptr<Production>& production, std::size_t topicAt, std::size_t partitionAt,
                       const Buffer& batch) {
  cluster_.onBatch(*production->request, batch.view());
  auto& out = production->response.responses[topicAt];
  auto& result = out.partitionResponses[partitionAt];
  const bool byId = production->request->version() >= 13;
  const Topic* topic = byId ? image_->topic(out.topicId) : image_->topic(out.name);
  const Led led = this->led(topic, result.index, -1, byId);
  result.baseOffset = -1;
  result.errorCode = led.error == ErrorCode::None ? injectedError(production->request->api()) : led.error;
  if (led.error == ErrorCode::NotLeaderOrFollower && production->request->version() >= 10) {
    result.currentLeader = {.leaderId = led.partition->leader, .leaderEpoch = led.partition->epoch};
    if (const int leader = led.partition->leader; leader != kNoBroker)
      production->response.nodeEndpoints.push_back(
          {.nodeId = leader, .host = cluster_.hostOf(leader), .port = Cluster::kPort});
  }
  if (result.errorCode != ErrorCode::None) return;
  if (batch.size() > topic->maxMessageBytes) {  // Kafka checks this before it looks for a duplicate
    result.errorCode = ErrorCode::MessageTooLarge;
    led.partition->log->rejectAsTooLarge(batch.view());
    return;
  }
  const bool deposed = isDeposed(topic->id, result.index);  // if so, this write will be lost
  const PartitionLog::Appended appended =
      deposed ? PartitionLog::Appended{ErrorCode::None, led.partition->log->end()}
              : led.partition->log->append(batch.view(), led.partition->epoch, !production->request->from()->isOpen());
  if (deposed) led.partition->log->lose(batch);
  result.errorCode = appended.error;
  result.baseOffset = appended.baseOffset;
  if (appended.error != ErrorCode::None) return;
  if (production->acks == -1) {
    ++production->open;
    unreplicated_.push_back(std::make_shared<Unreplicated>(Unreplicated{.of = production,
                                                                        .topicAt = topicAt,
                                                                        .partitionAt = partitionAt,
                                                                        .topic = topic->id,
                                                                        .index = result.index,
                                                                        .epoch = led.partition->epoch,
                                                                        .end = led.partition->log->end()}));
  }
  if (deposed) return;
  if (cluster_.onAccepted) cluster_.onAccepted(*production->request, result.index, batch.size());
  cluster_.replicate(topic->id, result.index);
}

void Broker::settleProduced() {
  const auto waiting = std::exchange(unreplicated_, {});
  for (const auto& one : waiting) {
    const Partition* partition = image_->partition(one->topic, one->index);
    const bool leads = partition != nullptr && partition->leader == id_ && partition->epoch == one->epoch;
    if (leads && (isDeposed(one->topic, one->index) || partition->log->highWatermark() < one->end)) {
      unreplicated_.push_back(one);
      continue;
    }
    if (!leads)
      one->result().errorCode = ErrorCode::NotLeaderOrFollower;
    else if (once(condition.errorOnceIn))
      one->result().errorCode = ErrorCode::NotEnoughReplicasAfterAppend;
    if (one->result().errorCode != ErrorCode::None) one->result().baseOffset = -1;
    finish(*one->of);
  }
}

}  // namespace klamm::sim

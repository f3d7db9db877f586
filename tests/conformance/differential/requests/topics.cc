#include "conformance/differential/requests/topics.h"

#include <unistd.h>

#include <algorithm>

#include "protocol/02_list_offsets.h"
#include "protocol/03_metadata.h"
#include "protocol/10_find_coordinator.h"
#include "protocol/19_create_topics.h"
#include "protocol/20_delete_topics.h"
#include "record/batch_builder.h"

namespace klamm::differential {
namespace {

constexpr int kTimeoutMillis = 10'000;
constexpr int kMaxTries = 2'000;

/// Polls until every partition exists or, if `exists` is false, is gone.
void waitUntil(Peer& peer, const std::string& topic, std::int32_t partitions, bool exists) {
  protocol::ListOffsetsRequest request;
  request.topics.emplace_back().name = topic;
  for (std::int32_t i = 0; i < partitions; ++i) {
    auto& partition = request.topics.back().partitions.emplace_back();
    partition.partitionIndex = i;
    partition.timestamp = -1;
  }
  for (int i = 0; i < kMaxTries; ++i) {
    const auto response = peer.call(request, /*version=*/5);
    const auto& found = response.topics.front().partitions;
    if (std::all_of(found.begin(), found.end(), [&](const auto& partition) {
          return partition.errorCode == (exists ? ErrorCode::None : ErrorCode::UnknownTopicOrPartition);
        }))
      return;
    ::usleep(2'000);
  }
  throw std::runtime_error(peer.broker() + ": " + topic + (exists ? " did not become available" : " was not deleted"));
}

}  // namespace

void createTopic(Peer& peer, const std::string& word, std::int32_t partitions,
                 const std::map<std::string, std::string>& config) {
  protocol::CreateTopicsRequest request;
  request.timeoutMs = kTimeoutMillis;
  auto& topic = request.topics.emplace_back();
  topic.name = peer.name(word);
  topic.numPartitions = partitions;
  topic.replicationFactor = 1;
  for (const auto& [name, value] : config) {
    topic.configs.emplace_back().name = name;
    topic.configs.back().value = value;
  }
  const auto created = peer.call(request, /*version=*/7).topics.front();
  if (created.errorCode == ErrorCode::TopicAlreadyExists) return;
  if (created.errorCode != ErrorCode::None)
    throw std::runtime_error(peer.broker() + " failed to create a topic: " + created.errorMessage.value_or(""));
  const std::int64_t life = ++peer.numbers["lives " + word];
  peer.alias(created.topicId.toString(), life == 1 ? word : word + "/" + std::to_string(life));
  peer.words["id " + word] = created.topicId.toString();
  peer.numbers["topic " + word] = partitions;
  waitUntil(peer, topic.name, partitions, /*exists=*/true);
}

Uuid topicId(const Peer& peer, const std::string& word) {
  return Uuid::parse(peer.word("id " + word)).value_or(Uuid{1, 2});
}

void awaitTopic(Peer& peer, const std::string& word) {
  waitUntil(peer, peer.name(word), static_cast<std::int32_t>(peer.number("topic " + word, 0)), /*exists=*/true);
}

void deleteTopic(Peer& peer, const std::string& word) {
  const auto known = peer.numbers.find("topic " + word);
  if (known == peer.numbers.end()) return;
  protocol::DeleteTopicsRequest request;
  request.timeoutMs = kTimeoutMillis;
  request.topics.emplace_back().name = peer.name(word);
  (void)peer.call(request, /*version=*/6);
  waitUntil(peer, peer.name(word), static_cast<std::int32_t>(known->second), /*exists=*/false);
  peer.numbers.erase(known);
}

void deleteTopics(Peer& peer) {
  protocol::DeleteTopicsRequest request;
  request.timeoutMs = kTimeoutMillis;
  const std::string mark = "topic ";
  for (const auto& [key, partitions] : peer.numbers)
    if (key.starts_with(mark)) request.topics.emplace_back().name = peer.name(key.substr(mark.size()));
  if (!request.topics.empty()) (void)peer.call(request, /*version=*/6);
}

// Apache Kafka's coordinators learn of a change after its partitions do, but before they learn of the next one.
void awaitMetadata(Peer& peer) {
  const auto number = ++peer.numbers["barriers"];
  createTopic(peer, "later" + std::to_string(number), 1);
}

protocol::InitProducerIdResponse initProducer(Peer& peer) {
  protocol::InitProducerIdResponse producer;
  peer.pollUntil("a producer id", [&] {
    (void)peer.call(protocol::FindCoordinatorRequest{.keyType = 1, .coordinatorKeys = {peer.name("writer")}},
                    /*version=*/4);
    producer = peer.call(protocol::InitProducerIdRequest{peer.name("writer"), 60'000}, /*version=*/4);
    return producer.errorCode == ErrorCode::None;
  });
  return producer;
}

std::int32_t leaderEpoch(Peer& peer, const std::string& topic) {
  protocol::MetadataRequest request;
  request.topics.emplace().emplace_back().name = topic;
  const auto response = peer.call(request, /*version=*/12);
  const auto& partitions = response.topics.front().partitions;
  return partitions.empty() ? -1 : partitions.front().leaderEpoch;
}

Buffer makeBatch(const std::vector<std::int64_t>& timestamps, std::size_t valueSize, compress::CompressionType codec,
                 const std::vector<std::string>& keys) {
  record::BatchBuilder builder;
  const std::string value(valueSize, 'v');
  for (std::size_t i = 0; i < timestamps.size(); ++i) {
    const auto key = keys.empty() ? std::nullopt : std::optional<BytesView>(asBytes(keys.at(i)));
    (void)builder.append(timestamps[i], key, asBytes(value));
  }
  auto batch = builder.close({.compression = {.type = codec}});
  if (!batch) throw std::runtime_error(batch.error().message());
  return *batch;
}

protocol::ProduceRequest produceRequest(const Peer& peer, const std::string& word, std::int32_t partition,
                                        const Buffer& batch) {
  protocol::ProduceRequest request;
  request.acks = -1;
  request.timeoutMs = kTimeoutMillis;
  auto& topic = request.topicData.emplace_back();
  topic.name = peer.name(word);
  topic.topicId = Uuid::parse(peer.word("id " + word)).value_or(Uuid{});
  topic.partitionData.emplace_back().index = partition;
  topic.partitionData.back().records = BufferChain(batch);
  return request;
}

void produce(Peer& peer, const std::string& word, std::int32_t partition, const Buffer& batch, std::int16_t version,
             bool usesAppendTime) {
  peer.send<protocol::ProduceRequest>(
      "producer", produceRequest(peer, word, partition, batch), version,
      [&peer, word, usesAppendTime](const protocol::ProduceResponse& response, Json& json) {
        if (!usesAppendTime) return;
        const std::int64_t time = response.responses.front().partitionResponses.front().logAppendTimeMs;
        peer.numbers["stamped " + word] = time;
        if (time > 0) json["responses"][0]["partitionResponses"][0]["logAppendTimeMs"] = "now";
      });
}

}  // namespace klamm::differential

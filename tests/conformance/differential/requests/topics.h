#pragma once
// Creates the topics of a run and produces records to them.

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "compress/codec.h"
#include "conformance/differential/requests/peer.h"
#include "protocol/00_produce.h"
#include "protocol/22_init_producer_id.h"

namespace klamm::differential {

/// Creates a topic and waits until its partitions are served. Its id is stored in words["id t1"], and shown as `word`
/// plus its incarnation ("t1/2" after one deletion).
void createTopic(Peer& peer, const std::string& word, std::int32_t partitions,
                 const std::map<std::string, std::string>& config = {});
/// Returns the id of the topic's latest incarnation, or an id that no topic has.
[[nodiscard]] Uuid topicId(const Peer& peer, const std::string& word);
/// Waits until the topic's partitions are served again after a restart.
void awaitTopic(Peer& peer, const std::string& word);
/// Deletes the topic, if it exists, and waits until its partitions are gone.
void deleteTopic(Peer& peer, const std::string& word);
/// Deletes all topics that the run has created.
void deleteTopics(Peer& peer);
/// Waits until the whole broker has applied all changes to the metadata.
void awaitMetadata(Peer& peer);
/// Starts a new epoch of the transactional id "writer". Waits until the previous transaction's markers are written.
protocol::InitProducerIdResponse initProducer(Peer& peer);
/// Returns the current leader epoch of the topic's partitions.
[[nodiscard]] std::int32_t leaderEpoch(Peer& peer, const std::string& topic);

/// Builds a batch with these timestamps and optional keys. Each value has `valueSize` bytes.
[[nodiscard]] Buffer makeBatch(const std::vector<std::int64_t>& timestamps, std::size_t valueSize,
                               compress::CompressionType codec = compress::CompressionType::None,
                               const std::vector<std::string>& keys = {});
[[nodiscard]] protocol::ProduceRequest produceRequest(const Peer& peer, const std::string& word, std::int32_t partition,
                                                      const Buffer& batch);
/// Produces a batch. Versions 3-12 identify the topic by name, and version 13 by id.
void produce(Peer& peer, const std::string& word, std::int32_t partition, const Buffer& batch, std::int16_t version,
             bool usesAppendTime = false);

}  // namespace klamm::differential

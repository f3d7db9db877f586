#pragma once
// Produce: appends to the leader's log and responds after replication.

#include <memory>
#include <vector>

#include "protocol/00_produce.h"
#include "sim/clients/fake_broker/request.h"

namespace klamm::sim {

class Broker;

/// Owns a broker's Produce requests until their batches are replicated. Threading: only the simulation's thread.
class ProduceHandler {
 public:
  explicit ProduceHandler(Broker& broker) : broker_(broker) {}

  void handle(const RequestPtr& request);
  /// Completes the batches that are now replicated, and fails those whose leader has changed.
  void completeReplicated();
  /// Drops the waiting requests, without responding.
  void clear() { unreplicated_.clear(); }

 private:
  struct PendingProduce;
  struct UnreplicatedBatch;

  void produceTo(const std::shared_ptr<PendingProduce>& pending, std::size_t topicAt, std::size_t partitionAt,
                 const Buffer& batch);
  void finish(PendingProduce& pending);

  Broker& broker_;
  std::vector<std::shared_ptr<UnreplicatedBatch>> unreplicated_;
};

}  // namespace klamm::sim

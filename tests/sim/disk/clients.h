#pragma once
// The clients of a simulated broker. They send requests and remember what was acknowledged.

#include <memory>
#include <string>
#include <utility>

#include "base/random.h"
#include "sim/disk/context.h"

namespace klamm::disk_sim {

/// Threading: one thread.
class Clients {
 public:
  explicit Clients(Context& context) : context_(context) {}

  void createTopic(Random& random);
  void deleteTopic(Random& random);
  void produce(Random& random);
  /// Resends one of an idempotent producer's recent batches.
  void retry(Random& random);
  void deleteRecords(Random& random);
  void commitOffset(Random& random);
  /// Compares all of the broker's data with the expected state.
  void compareAll(Random& random);

 private:
  struct Target {
    std::string topic = {};
    std::int32_t index = 0;
    ExpectedPartition* partition = nullptr;
    [[nodiscard]] TopicPartition name() const { return {topic, index}; }
  };
  /// Picks a partition of an existing topic. The result is empty if there are no topics.
  [[nodiscard]] Target choose(Random& random);
  [[nodiscard]] SentBatch nextBatch(Random& random, ExpectedProducer* producer);
  [[nodiscard]] bool produceOne(const Target& target, Random& random, bool idempotent);
  void compareLog(const Target& target, Random& random);
  void compareOffsets(const std::string& group);
  [[nodiscard]] bool hasOffsetsTopic();

  Context& context_;
  std::int64_t lastBatch_ = 0;
  std::int64_t lastProducer_ = 1000;
  std::int64_t lastOffset_ = 0;
};

}  // namespace klamm::disk_sim

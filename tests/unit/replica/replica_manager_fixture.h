#pragma once
// A ReplicaManager on a memory disk, in virtual time.

#include <gmock/gmock.h>

#include "replica/follower.h"
#include "replica/replica_manager.h"
#include "support/fakes/inline_executor.h"
#include "support/fakes/virtual_loop.h"
#include "support/fixtures/log_fixture.h"

namespace klamm::broker {

using klamm::test::InlineExecutor;
using klamm::test::MemoryDisk;
using klamm::test::VirtualLoop;
using log::test::batchOf;
using log::test::idempotent;
using log::test::kTopicId;
using testing::ElementsAre;

inline const TopicPartition kOrders{"orders", 0};

/// Records the high watermarks. Threading: one thread.
struct RecordingListener final : PartitionListener {
  void onHighWatermarkUpdated(const TopicPartition&, std::int64_t offset) override { seen.push_back(offset); }
  void onResigned(const TopicPartition&) override { resigned = true; }
  std::vector<std::int64_t> seen;
  bool resigned = false;
};

class ReplicaManagerTest : public testing::Test {
 protected:
  ReplicaManagerTest() { start(); }
  void start() {
    manager_.reset();
    logs_.reset();
    logs_ = *log::LogManager::open({.disk = &disk_,
                                    .directories = {"/data"},
                                    .clock = &loop_.clock(),
                                    .random = random_.get(),
                                    .workerAt = sharedWorker(worker_)});
    manager_ = std::make_unique<ReplicaManager>(ReplicaManager::Options{.brokerId = 1}, *logs_, worker_, loop_);
  }
  void lead(std::vector<std::int32_t> replicas = {1}, std::vector<std::int32_t> isr = {1}, std::int32_t epoch = 0,
            std::int32_t partitionEpoch = 0, std::int32_t leader = 1, const log::LogConfig& config = {}) {
    const Status applied = manager_->apply({.partition = kOrders,
                                            .topicId = kTopicId,
                                            .leader = leader,
                                            .leaderEpoch = epoch,
                                            .partitionEpoch = partitionEpoch,
                                            .replicas = std::move(replicas),
                                            .isr = std::move(isr)},
                                           config);
    ASSERT_TRUE(applied) << applied.error().message();
  }
  /// Appends a batch and stores the outcome in `appended_`.
  void append(const Buffer& batch, std::int16_t acks = -1, int timeoutMs = 1000) {
    manager_->append(kOrders, batch, {.requiredAcks = acks, .timeout = Millis(timeoutMs)},
                     [this](log::AppendResult result) { appended_.push_back(std::move(result)); });
  }
  void fetch(const FetchParams& params, std::int64_t offset, std::int32_t maxBytes = 1 << 20) {
    manager_->fetch(params, {{.partition = kOrders, .fetchOffset = offset, .maxBytes = maxBytes}},
                    [this](std::vector<FetchedPartition> found) { fetched_.push_back(std::move(found)); });
  }
  MemoryDisk disk_;
  VirtualLoop loop_;
  InlineExecutor worker_;
  std::unique_ptr<Random> random_ = seededRandom(3);
  std::unique_ptr<log::LogManager> logs_;
  std::unique_ptr<ReplicaManager> manager_;
  std::vector<log::AppendResult> appended_;
  std::vector<std::vector<FetchedPartition>> fetched_;
};

}  // namespace klamm::broker

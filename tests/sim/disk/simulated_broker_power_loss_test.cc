// Minimal reproductions of bugs that random histories found. The disk's seed decides what a power loss destroys.

#include <gtest/gtest.h>

#include "controller/controller_client.h"
#include "replica/replica_manager.h"
#include "sim/disk/simulated_broker.h"

namespace klamm::disk_sim {
namespace {

constexpr const char* kDirectory = "/data/d0";

/// A broker with its own disk.
class Machine {
 public:
  explicit Machine(std::uint64_t seed) : disk(seed), broker(disk, {.seed = seed, .directories = {kDirectory}}) {
    start();
  }
  void start() {
    const Status started = broker.start(boot_);
    ASSERT_TRUE(started) << started.error().message();
  }
  void losePower() {
    broker.kill();
    disk.losePower();
    ++boot_;
  }
  void kill() {
    broker.kill();
    disk.restartProcess();
  }
  ErrorCode create(const std::string& name) {
    protocol::CreateTopicsRequest request;
    auto& topic = request.topics.emplace_back();
    topic.name = name;
    topic.numPartitions = 1;
    topic.replicationFactor = 1;
    std::optional<ErrorCode> error;
    broker.context().controller.createTopics(std::move(request), [&](const protocol::CreateTopicsResponse& response) {
      error = response.topics.front().errorCode;
    });
    (void)broker.await([&] { return error.has_value(); }, Millis(5'000));
    if (error == ErrorCode::None) broker.makeSegmentsTiny(name);
    return error.value_or(ErrorCode::RequestTimedOut);
  }
  void fill(const std::string& topic, int batches) {
    for (int i = 0; i < batches; ++i)
      ASSERT_FALSE(broker.append({topic, 0}, SentBatch{.number = i, .records = 3, .padding = 400}.encode()).error);
  }

  test::FaultyDisk disk;
  SimulatedBroker broker;

 private:
  int boot_ = 1;
};

TEST(PowerLoss, KeepsATopicOfAFirstStart) {
  for (std::uint64_t seed = 1; seed <= 30; ++seed) {
    Machine machine(seed);
    ASSERT_EQ(machine.create("orders"), ErrorCode::None);
    machine.losePower();
    machine.start();
    EXPECT_NE(machine.broker.context().image->topic("orders"), nullptr) << "seed " << seed;
  }
}

TEST(PowerLoss, AtAnyStepOfAFirstStartLeavesADirectoryThatStarts) {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    bool hasStarted = false;
    for (int steps = 0; !hasStarted; ++steps) {
      test::FaultyDisk disk(seed);
      SimulatedBroker broker(disk, {.seed = seed, .directories = {kDirectory}});
      disk.endProcessAfter(steps);
      hasStarted = broker.start(1).has_value();
      broker.kill();
      disk.losePower();
      const Status again = broker.start(2);
      ASSERT_TRUE(again) << "seed " << seed << ", step " << steps << ": " << again.error().message();
    }
  }
}

TEST(PowerLoss, LeavesNoGapBetweenRecordsEvenAfterACleanStopBeforeIt) {
  for (std::uint64_t seed = 1; seed <= 60; ++seed) {
    Machine machine(seed);
    ASSERT_EQ(machine.create("orders"), ErrorCode::None);
    ASSERT_TRUE(machine.broker.stop());
    machine.start();
    machine.broker.makeSegmentsTiny("orders");
    machine.fill("orders", 30);
    machine.losePower();
    machine.start();
    const auto log = machine.broker.readAll({"orders", 0});
    ASSERT_TRUE(log) << "seed " << seed << ": " << log.error().message();
    std::int64_t next = log->start;
    for (const auto& batch : log->batches) {
      EXPECT_EQ(batch.header().baseOffset, next) << "seed " << seed;
      EXPECT_TRUE(batch.checkCrc()) << "seed " << seed;
      next = batch.header().nextOffset();
    }
    EXPECT_EQ(next, log->end) << "seed " << seed;
  }
}

TEST(PowerLoss, IsRememberedWhenTheNextStartIsKilled) {
  int rejected = 0;
  for (std::uint64_t seed = 1; seed <= 60; ++seed) {
    Machine machine(seed);
    ASSERT_EQ(machine.create("orders"), ErrorCode::None);
    machine.fill("orders", 30);
    machine.losePower();
    machine.disk.endProcessAfter(5);
    rejected += machine.broker.start(2) ? 0 : 1;
    machine.kill();
    machine.disk.restartProcess();
    machine.start();
    const auto log = machine.broker.readAll({"orders", 0});
    EXPECT_TRUE(log) << "seed " << seed << ": " << log.error().message();
  }
  EXPECT_GT(rejected, 30);
}

TEST(PowerLoss, AfterACleanStopLeavesTheIndexesOfACheckedSegment) {
  constexpr std::int64_t kNewest = 1'700'000'900'000;
  for (std::uint64_t seed = 1; seed <= 60; ++seed) {
    Machine machine(seed);
    ASSERT_EQ(machine.create("orders"), ErrorCode::None);
    machine.fill("orders", 3);
    ASSERT_FALSE(machine.broker.append({"orders", 0}, SentBatch{.timestamp = kNewest}.encode()).error);
    ASSERT_TRUE(machine.broker.stop());
    machine.start();
    machine.kill();
    machine.start();
    ASSERT_TRUE(machine.broker.stop());
    machine.losePower();
    machine.start();
    const auto found = machine.broker.context().replicas.listOffset({"orders", 0}, kNewest,
                                                                    broker::IsolationLevel::ReadUncommitted, {});
    ASSERT_TRUE(found);
    EXPECT_EQ(found->offset, 9) << "seed " << seed;
  }
}

TEST(PowerLoss, AfterACleanStopBringsNoDeletedRecordsBack) {
  for (std::uint64_t seed = 1; seed <= 30; ++seed) {
    Machine machine(seed);
    ASSERT_EQ(machine.create("orders"), ErrorCode::None);
    machine.fill("orders", 30);
    const auto replicas = [&machine]() -> broker::ReplicaManager& { return machine.broker.context().replicas; };
    ASSERT_TRUE(replicas().find(TopicPartition{"orders", 0})->log().roll(machine.broker.wallMillis()));
    ASSERT_TRUE(machine.broker.stop());
    machine.start();
    // Nothing else may change a file name in this run, because a new segment would sync the directory.
    ASSERT_TRUE(replicas().deleteRecords({"orders", 0}, 90));
    ASSERT_TRUE(machine.broker.stop());
    machine.losePower();
    machine.start();
    const auto log = machine.broker.readAll({"orders", 0});
    ASSERT_TRUE(log) << "seed " << seed << ": " << log.error().message();
    EXPECT_EQ(log->start, 90) << "seed " << seed;
  }
}

TEST(FullTable, AChangeOfTheMetadataCommitsWhileNoFileCanBeOpened) {
  Machine machine(1);
  ASSERT_EQ(machine.create("orders"), ErrorCode::None);
  machine.disk.refuseToOpen(/*refuse=*/true);
  EXPECT_EQ(machine.create("payments"), ErrorCode::None);
  EXPECT_FALSE(machine.broker.failure());
  machine.disk.refuseToOpen(/*refuse=*/false);
  machine.broker.pass(Millis(3'000));
  EXPECT_FALSE(machine.broker.append({"payments", 0}, SentBatch{.number = 1}.encode()).error);
}

TEST(Leftovers, OfTheLastDeletedTopicAreRemovedAfterAKill) {
  Machine machine(1);
  ASSERT_EQ(machine.create("orders"), ErrorCode::None);
  protocol::DeleteTopicsRequest request;
  request.topicNames = {"orders"};
  machine.broker.context().controller.deleteTopics(std::move(request), [](const protocol::DeleteTopicsResponse&) {});
  (void)machine.broker.await([&] { return machine.broker.context().image->topic("orders") == nullptr; }, Millis(5'000));
  machine.kill();
  machine.start();
  machine.broker.pass(Millis(12'000));
  for (const std::string& name : machine.disk.names(kDirectory)) EXPECT_FALSE(name.ends_with("-delete")) << name;
}

}  // namespace
}  // namespace klamm::disk_sim

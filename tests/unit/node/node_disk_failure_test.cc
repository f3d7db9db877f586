// A running node whose disk fills up or fails.

#include "controller/quorum_controller.h"
#include "image/features.h"
#include "unit/node/running_node.h"

namespace klamm::broker {
namespace {

TEST(NodeOnAFullDisk, RejectsWritesAndRecoversWhenSpaceIsFreed) {
  MemoryDisk disk;
  RunningNode node(disk);
  ASSERT_EQ(node.create("first"), ErrorCode::None);
  ASSERT_FALSE(node.produce("first").error);
  disk.setSpace(400);  // enough for the metadata record, but not for the partition's files
  (void)node.create("second");
  EXPECT_EQ(node.produce("first").error.code(), ErrorCode::KafkaStorageError);
  node.advance(std::chrono::seconds(20));
  disk.setSpace(std::nullopt);
  node.advance(std::chrono::seconds(7));
  EXPECT_EQ(node.produce("first").baseOffset, 10);
  if (node.end("second") < 0) {
    EXPECT_EQ(node.create("second"), ErrorCode::None) << "the rejected attempt should have left no trace";
  }
  EXPECT_EQ(node.produce("second").baseOffset, 0);
  node.stop();
  RunningNode again(disk);
  EXPECT_EQ(again.end("first"), 20);
  EXPECT_FALSE(node.failure);
}

TEST(NodeOnAFullDisk, FencesASilentBrokerOnceThereIsSpace) {
  MemoryDisk disk;
  RunningNode node(disk);
  controller::QuorumController& controller = *node.node->controllerContext().quorum;
  protocol::BrokerRegistrationRequest registration{.brokerId = 2, .incarnationId = {7, 7}};
  image::addSupportedFeatures(registration.features);
  controller.registerBroker(registration, [&](const auto& granted) {
    controller.heartbeat({2, granted.brokerEpoch, granted.brokerEpoch}, [](const auto&) {});
  });
  node.advance();
  disk.setSpace(0);
  node.advance(std::chrono::seconds(12));
  ASSERT_FALSE(controller.image()->broker(2)->fenced);
  disk.setSpace(std::nullopt);
  node.advance(std::chrono::seconds(1));
  EXPECT_TRUE(controller.image()->broker(2)->fenced);
}

/// Creates a topic. Its metadata is written, but there is no space for its files for `rounds` loop iterations.
void createOnAFullDisk(RunningNode& node, MemoryDisk& disk, std::int32_t partitions, int rounds) {
  node.loop.setTick(Millis(2));
  const std::size_t before = disk.bytes("/data/__cluster_metadata-0/00000000000000000000.log").size();
  protocol::CreateTopicsRequest request;
  request.topics.emplace_back();
  request.topics[0].name = "large";
  request.topics[0].numPartitions = partitions;
  request.topics[0].replicationFactor = 1;
  request.timeoutMs = 600'000;
  std::optional<ErrorCode> result;
  node.node->context().controller.createTopics(
      std::move(request), [&](protocol::CreateTopicsResponse response) { result = response.topics[0].errorCode; });
  while (disk.bytes("/data/__cluster_metadata-0/00000000000000000000.log").size() == before) node.loop.runRound();
  disk.setSpace(0);
  for (int i = 0; i < rounds && !result; ++i) node.loop.runRound();
  disk.setSpace(std::nullopt);
  while (!result) node.loop.runRound();
  EXPECT_EQ(result, ErrorCode::None);
}

int countOffline(RunningNode& node, std::int32_t partitions) {
  int offline = 0;
  for (std::int32_t p = 0; p < partitions; ++p)
    offline += node.node->context().replicas.find(TopicPartition{"large", p}) == nullptr ? 1 : 0;
  return offline;
}

TEST(NodeOnAFullDisk, RetriesFailedPartitionsOfATopicThatIsSlowToCreate) {
  MemoryDisk disk;
  RunningNode node(disk);
  createOnAFullDisk(node, disk, 2000, 10);
  node.loop.setTick({});
  node.advance(std::chrono::seconds(10));
  EXPECT_EQ(countOffline(node, 2000), 0);
}

TEST(NodeOnAFullDisk, RecoversHundredsOfFailedPartitionsWithinSeconds) {
  MemoryDisk disk;
  RunningNode node(disk);
  createOnAFullDisk(node, disk, 500, 100'000);
  EXPECT_GT(countOffline(node, 500), 400);
  node.advance(std::chrono::seconds(5));  // each partition takes a few milliseconds
  EXPECT_EQ(countOffline(node, 500), 0);
}

TEST(NodeWithTooManyOpenFiles, SurvivesATemporaryFailureToSyncTheMetadataLog) {
  FaultyDisk disk(1);
  RunningNode node(disk, {{"log.dirs", "/data"}, {"metadata.log.segment.ms", "20000"}});
  ASSERT_EQ(node.create("first"), ErrorCode::None);
  node.advance(std::chrono::seconds(30));
  node.worker.hold = true;
  // The record goes to a new segment, whose file name must be synced.
  EXPECT_EQ(node.create("second"), ErrorCode::RequestTimedOut);
  disk.refuseToOpen(/*refuse=*/true);
  node.worker.release();
  node.advance(std::chrono::seconds(10));
  EXPECT_FALSE(node.failure);
  EXPECT_LT(node.end("second"), 0) << "the topic should not be committed yet";
  disk.refuseToOpen(/*refuse=*/false);
  node.advance(std::chrono::seconds(3));
  EXPECT_EQ(node.end("second"), 0);
  EXPECT_EQ(node.create("third"), ErrorCode::None);
}

TEST(NodeOnAFailingDisk, StopsAndReportsTheCauseWhenItsOnlyDirectoryFails) {
  MemoryDisk disk;
  RunningNode node(disk);
  ASSERT_EQ(node.create("orders"), ErrorCode::None);
  ASSERT_FALSE(node.produce("orders").error);
  disk.failReads("orders-0/00000000000000000000.log");
  (void)node.offset("orders", 5);  // a look-up by time reads the file
  node.advance();
  ASSERT_TRUE(node.failure);
  EXPECT_THAT(node.failure->context(), HasSubstr("Input/output error"));
  EXPECT_EQ(node.produce("orders").error.code(), ErrorCode::KafkaStorageError);
}

TEST(NodeOnAFailingDisk, EachDirectoryThatFailsGoesOffline) {
  MemoryDisk disk;
  RunningNode node(disk, {{"log.dirs", "/a,/b,/c"}});
  for (const char* topic : {"one", "two", "three", "four", "five", "six"}) {
    ASSERT_EQ(node.create(topic), ErrorCode::None);
    ASSERT_FALSE(node.produce(topic).error);
  }
  for (const std::string directory : {"/b", "/c"}) {
    const std::string partition = directoriesIn(disk, directory).front();
    const std::string topic = partition.substr(0, partition.rfind('-'));
    disk.failReads(directory + "/" + partition + "/00000000000000000000.log");
    (void)node.offset(topic, 5);  // a look-up by time reads the file
    node.advance();
    EXPECT_EQ(node.produce(topic).error.code(), ErrorCode::KafkaStorageError) << directory;
  }
  EXPECT_FALSE(node.failure);
}

/// The controller assigns the directory before it learns that the directory has failed.
TEST(NodeOnAFailingDisk, APartitionAssignedToAFailedDirectoryIsCreatedInAnother) {
  const config::BrokerConfig::Entries both{{"log.dirs", "/a,/b"}};
  MemoryDisk disk;
  {
    RunningNode node(disk, both);
    (void)node.node->context().logs.takeOffline("/b", Error(ErrorCode::KafkaStorageError, "Input/output error"));
    for (const char* topic : {"one", "two"}) {
      ASSERT_EQ(node.create(topic), ErrorCode::None);
      EXPECT_EQ(node.produce(topic, 3).baseOffset, 0) << topic;
    }
    node.stop();
  }
  RunningNode again(disk, both);
  ASSERT_EQ(again.refused, "");
  for (const char* topic : {"one", "two"}) EXPECT_EQ(again.end(topic), 3) << topic;
}

TEST(NodeOnAFailingDisk, ATopicInAFailedDirectoryCanBeRecreatedAndTheOthersRecover) {
  const config::BrokerConfig::Entries both{{"log.dirs", "/a,/b"}};
  const std::vector<std::string> topics{"one", "two", "three", "four"};
  for (const bool failsAtStart : {true, false}) {
    MemoryDisk disk;
    auto node = std::make_unique<RunningNode>(disk, both);
    for (const std::string& topic : topics) {
      ASSERT_EQ(node->create(topic), ErrorCode::None);
      ASSERT_FALSE(node->produce(topic).error);
    }
    const std::vector<std::string> failed = directoriesIn(disk, "/b");
    ASSERT_GE(failed.size(), 2U);
    const std::string topic = failed[0].substr(0, failed[0].size() - 2);
    disk.failReads(failsAtStart ? "/b/meta.properties" : "/b/" + failed[0] + "/00000000000000000000.log");
    if (failsAtStart) {
      node->stop();
      node = std::make_unique<RunningNode>(disk, both);
    }
    ASSERT_EQ(node->refused, "");
    (void)node->offset(topic, 5);  // a look-up by time reads the file
    node->advance();
    for (const std::string& name : topics)
      EXPECT_EQ(node->end(name), std::find(failed.begin(), failed.end(), name + "-0") == failed.end() ? 10 : -56);
    ASSERT_EQ(node->erase(topic), ErrorCode::None);
    ASSERT_EQ(node->create(topic), ErrorCode::None);
    EXPECT_EQ(node->produce(topic, 3).baseOffset, 0) << failsAtStart;
    node->stop();
    disk.failReads("");
    node = std::make_unique<RunningNode>(disk, both);
    ASSERT_EQ(node->refused, "");
    for (const std::string& name : topics) EXPECT_EQ(node->end(name), name == topic ? 3 : 10) << name << failsAtStart;
    EXPECT_EQ(directoriesIn(disk, "/b").size(), failed.size() - 1) << "the deleted topic's directory should be gone";
  }
}

TEST(NodeOnAFailingDisk, AFailureDuringShutdownLeavesNoCleanShutdownMarker) {
  MemoryDisk disk;
  RunningNode node(disk);
  ASSERT_EQ(node.create("orders"), ErrorCode::None);
  ASSERT_FALSE(node.produce("orders").error);
  node.node->close();
  disk.failReads("orders-0/00000000000000000000.log");
  std::byte first[1];
  EXPECT_FALSE((*disk.open("/data/orders-0/00000000000000000000.log", log::OpenMode::Read))->readAt(0, first));
  disk.failReads("");
  (void)node.node->closeLogs();
  EXPECT_FALSE(disk.has("/data/.kafka_cleanshutdown"));
}

}  // namespace
}  // namespace klamm::broker

// Checks `advance` together with other faults and under load. system.broker.time compares its effects with Apache
// Kafka.
#include <klamm/consumer.h>
#include <klamm/producer.h>

#include "fixture.h"
#include "protocol/02_list_offsets.h"
#include "protocol/03_metadata.h"
#include "protocol/55_describe_quorum.h"
#include "work/age_calculator.h"

namespace klamm::broker {
namespace {

using std::chrono::days;
using TextProducer = Producer<std::string, std::string>;

TEST(Ages, CountOnlyLaterJumpsUntilTheListIsFull) {
  TimeAdvances advances;
  const AgeCalculator ages{&advances};
  ASSERT_TRUE(advances.add(100, 1) && advances.add(200, 10) && advances.add(150, 20));  // the wall clock was set back
  EXPECT_EQ(ages.backdate(100), 69);
  EXPECT_EQ(ages.backdate(200), 170);
  EXPECT_EQ(ages.backdate(201), 201);
  while (advances.add(300, 1)) continue;
  EXPECT_EQ(ages.advancedSince(300), 4093);
}

class Advance : public ClusterTest {
 protected:
  void start(int nodes) {
    startCluster(nodes, /*asProcesses=*/false, {{"transaction.state.log.num.partitions", "1"}});
    embedded->createTopic("t");
  }
  TextProducer openTransaction() {
    TextProducer producer(embedded->clientConfig().set("transactional.id", "id"));
    producer.initTransactions();
    producer.beginTransaction();
    (void)producer.send({.topic = "t", .value = "v"}).get();
    return producer;
  }
  /// Unlike the test kit, these do not wait for open transactions.
  std::int64_t startOffset() { return offsetAt(-2); }
  std::int64_t stableOffset() { return offsetAt(-1); }
  std::int64_t offsetAt(std::int64_t timestamp) {
    const protocol::ListOffsetsRequest request{-1, 1, {{"t", {{0, -1, timestamp}}}}};
    return send(cluster().leader("t", 0), request).get().topics.at(0).partitions.at(0).offset;
  }
  /// Returns the epochs of the quorum and of all partitions.
  std::vector<std::int32_t> epochs() {
    const auto quorum = send(1, protocol::DescribeQuorumRequest{{{"__cluster_metadata", {{0}}}}}).get();
    std::vector<std::int32_t> all{quorum.topics.at(0).partitions.at(0).leaderEpoch};
    const auto metadata = send(1, protocol::MetadataRequest{.topics = std::nullopt}).get();
    for (const auto& topic : metadata.topics)
      for (const auto& partition : topic.partitions) all.push_back(partition.leaderEpoch);
    return all;
  }
};

TEST_F(Advance, AddsUpAndSparesLaterRecords) {
  start(1);
  TextProducer producer(embedded->clientConfig());
  for (int round = 0; round < 5; ++round) {
    (void)producer.send({.topic = "t", .value = "v"}).get();
    cluster().advance(days(6));
    EXPECT_EQ(startOffset(), round);
    remote->advance(round == 0 ? days(36'500) : days(2));
    EXPECT_EQ(startOffset(), round + 1);
  }
}

TEST_F(Advance, AStoppedOrPausedNodeCatchesUp) {
  start(1);
  embedded->produce("t", {"old"});
  cluster().kill(1);
  cluster().advance(days(8));
  cluster().restart(1);
  EXPECT_EQ(startOffset(), 1);

  TextProducer producer = openTransaction();
  cluster().pause(1);
  cluster().advance(1min);
  cluster().resume(1);
  EXPECT_THROW(producer.commitTransaction(), KafkaException);
}

TEST_F(Advance, DoesNotWaitForNodesThatCannotBeReplaced) {
  start(3);
  embedded->produce("t", {"old"});
  const int leader = cluster().leader("t", 0);
  cluster().pause(leader % 3 + 1);
  cluster().kill(leader);
  cluster().advance(days(8));
  cluster().heal();
  EXPECT_EQ(embedded->values("t"), Values());  // the new leader has caught up
}

TEST_F(Advance, WaitsForAnElection) {
  start(3);
  embedded->produce("t", {"old"});
  const int node = cluster().controller();
  cluster().moveLeader("t", 0, node);
  cluster().holdRequests("Vote", {.count = kAllRequests});
  cluster().kill(node);
  EXPECT_THROW(cluster().advance(days(6), 100ms), TimeoutException);
  cluster().heal();
  cluster().advance(days(6));
  EXPECT_EQ(startOffset(), 0);  // the first call has made no jump
}

TEST_F(Advance, AbortsATransactionWhicheverNodeHasJustDied) {
  start(3);
  for (const int node : {1, 2, 3}) {
    const TextProducer producer = openTransaction();
    cluster().kill(node);
    cluster().advance(1min);
    EXPECT_EQ(stableOffset(), 2 * node);
    cluster().restart(node);
    for (const char* topic : {"t", "__transaction_state"}) cluster().moveLeader(topic, 0, node);  // waits for the ISR
  }
}

TEST_F(Advance, ByZeroWaitsForMarkersAlsoAfterARestart) {
  start(3);
  TextProducer producer = openTransaction();
  cluster().advance(0ms);  // an open transaction is not ending
  const int node = cluster().leader("__transaction_state", 0);
  cluster().moveLeader("t", 0, node % 3 + 1);
  cluster().holdRequests("WriteTxnMarkers", {.count = kAllRequests, .clientId = formatted("node-{}", node)});
  producer.commitTransaction();
  EXPECT_THROW(cluster().advance(0ms, 100ms), TimeoutException);
  EXPECT_EQ(stableOffset(), 0);
  cluster().kill(node);
  cluster().restart(node);
  cluster().advance(0ms);
  EXPECT_GE(stableOffset(), 2);
}

TEST_F(Advance, ExpiresOldRecordsWhileAProducerIsRunning) {
  start(1);
  embedded->produce("t", {"old"});
  TextProducer producer(embedded->clientConfig().set("linger.ms", "0"));
  const auto sendOne = [&] { (void)producer.send({.topic = "t", .value = "v"}).get(); };
  sendOne();
  auto advanced = std::async(std::launch::async, [this] { cluster().advance(days(30)); });
  while (advanced.wait_for(1ms) != std::future_status::ready) sendOne();
  advanced.get();
  EXPECT_GT(startOffset(), 0);
}

TEST_F(Advance, CausesNoElectionOrRebalanceUnderLoad) {
  // A busy machine must not cause an election either.
  startCluster(3, /*asProcesses=*/false, {{"controller.quorum.fetch.timeout.ms", "30000"}});
  embedded->createTopic("t", {.partitions = 3, .configs = {{"cleanup.policy", "compact"}}});
  TextProducer producer(embedded->clientConfig());
  std::future<void> load;
  const auto running = std::make_shared<int>();  // also ends the load after an exception
  load = std::async(std::launch::async, [&producer, token = std::weak_ptr(running)] {
    for (int n = 0; !token.expired(); ++n)
      EXPECT_NO_THROW((void)producer.send({.topic = "t", .key = std::to_string(n % 9), .value = "v"}).get());
  });
  for (const char* kind : {"classic", "consumer"}) {
    Consumer<std::string, std::string> consumer(
        embedded->clientConfig().set("group.id", kind).set("group.protocol", kind));
    consumer.subscribe({"t"});
    const auto consume = [&] {
      EXPECT_FALSE(consumer.poll(30s).empty());
      consumer.commitSync();
      return std::tuple(consumer.groupMetadata().memberId, consumer.groupMetadata().generationId, epochs());
    };
    const auto before = consume();
    for (int round = 0; round < 3; ++round) {
      cluster().advance(days(30));
      EXPECT_EQ(consume(), before);
    }
  }
}

}  // namespace
}  // namespace klamm::broker

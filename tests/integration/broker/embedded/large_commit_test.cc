// Commits that exceed the coordinator's limit of 1 MB for one request. A long group id stands for many partitions.

#include <gtest/gtest.h>
#include <klamm/broker/embedded.h>
#include <klamm/consumer.h>
#include <klamm/parallel_consumer.h>
#include <klamm/producer.h>

#include <chrono>
#include <string>

namespace klamm::broker::large_commit_test {
namespace {

using namespace std::chrono_literals;
using Text = std::string;

class LargeCommit : public testing::Test {
 protected:
  static constexpr int kPartitions = 40;

  LargeCommit() {
    for (const char* topic : {"a", "b"}) {
      cluster_.createTopic(topic, {.partitions = kPartitions});
      for (int partition = 0; partition < kPartitions; ++partition) {
        partitions_.push_back({topic, partition});
        offsets_[partitions_.back()] = {.offset = partition, .metadata = "note"};
      }
    }
  }
  [[nodiscard]] Config member() const {
    return cluster_.clientConfig().set("group.id", group_).set("auto.offset.reset", "earliest");
  }

  const Text group_ = Text(30'000, 'g');
  Embedded cluster_ = Embedded::start({.faultPort = 0});
  TopicPartitions partitions_;
  OffsetMap offsets_;
};

TEST_F(LargeCommit, IsStoredInParts) {
  Consumer<Text, Text> consumer(member());
  consumer.commitSync(offsets_);
  EXPECT_EQ(consumer.committed(partitions_), offsets_);
  EXPECT_EQ(cluster_.requests("OffsetCommit").size(), 3U);
}

TEST_F(LargeCommit, FailsIfOnePartFails) {
  Consumer<Text, Text> consumer(member());
  cluster_.failRequests("OffsetCommit", ErrorCode::GroupAuthorizationFailed, {.skip = 1});
  EXPECT_THROW(consumer.commitSync(offsets_), GroupAuthorizationException);
}

TEST_F(LargeCommit, IsRetriedIfOnePartIsLost) {
  Consumer<Text, Text> consumer(member());
  cluster_.dropRequests("OffsetCommit", {.skip = 1});
  consumer.commitSync(offsets_);
  EXPECT_EQ(consumer.committed(partitions_), offsets_);
}

TEST_F(LargeCommit, DoesNotOverwriteALaterCommit) {
  Consumer<Text, Text> consumer(member());
  const OffsetMap later = {{partitions_.back(), {.offset = 1000, .metadata = "later"}}};
  consumer.commitAsync(offsets_);
  consumer.commitSync(later);
  EXPECT_EQ(consumer.committed({partitions_.back()}), later);
}

TEST_F(LargeCommit, IsStoredByATransaction) {
  Consumer<Text, Text> consumer(member());
  Producer<Text, Text> producer(cluster_.clientConfig().set("transactional.id", "x"));
  producer.initTransactions();
  producer.beginTransaction();
  producer.sendOffsetsToTransaction(offsets_, consumer.groupMetadata());
  producer.commitTransaction();
  EXPECT_EQ(consumer.committed(partitions_), offsets_);
}

TEST_F(LargeCommit, DoesNotKeepAParallelConsumerFromItsFirstRecord) {
  cluster_.produce("b", {"tea"}, {.partition = kPartitions - 1});
  ParallelConsumer<Text, Text> consumer(member(), {});
  consumer.run({"a", "b"}, [&](const auto&) { consumer.stop(); });
  EXPECT_EQ(cluster_.awaitCommitted(group_, "b", kPartitions - 1, 1), 1);
}

}  // namespace
}  // namespace klamm::broker::large_commit_test

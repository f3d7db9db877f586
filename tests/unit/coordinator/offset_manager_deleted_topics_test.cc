// Committed offsets are deleted with their topic, however late the broker finds out and even if the log rejects the
// tombstones.

#include "unit/coordinator/group_fixture.h"
#include "unit/coordinator/test_topics.h"

namespace klamm::broker::coordinator {
namespace {

using namespace std::chrono_literals;

constexpr Millis kNoRetention{-1};

class DeletedTopics : public GroupFixture {
 protected:
  DeletedTopics() {
    topics_.add("t", 1);
    publishMetadata();
  }
  /// Passes the current metadata to the coordinator, with the deletions that it has seen.
  void publishMetadata(const std::vector<std::string>& deleted = {}) {
    runtime_->shard().onTopics(topics_.image(),
                               deleted.empty() ? nullptr : std::make_shared<const std::vector<std::string>>(deleted),
                               runtime_->moment());
    runtime_->runTimers();
  }
  /// A starting broker has the metadata before it reads the log.
  void restartBroker() {
    runtime_->resign();
    runtime_ = std::make_unique<ShardRuntime<GroupShard>>(kPartition, writer_, config_, clock_, *random_, Log());
    runtime_->shard().onTopics(topics_.image(), {}, runtime_->moment());
    runtime_->elect();
    while (runtime_->load()) {
    }
  }
  void commitFor(std::uint64_t topicId, std::int64_t offset, Millis retention = kNoRetention) {
    OffsetCommitRequest request;
    request.groupId = "g";
    request.retentionTimeMs = retention.count();
    request.topics.emplace_back();
    request.topics.back().name = "t";
    if (topicId != 0) request.topics.back().topicId = TestTopics::idOf(topicId);
    request.topics.back().partitions.emplace_back();
    request.topics.back().partitions.back().committedOffset = offset;
    EXPECT_EQ(commitError(commit(request, /*version=*/9)), ErrorCode::None);
  }
  [[nodiscard]] bool isStored() const { return runtime_->shard().offsets().find("g", "t", 0) != nullptr; }

  TestTopics topics_;
};

TEST_F(DeletedTopics, DeletingATopicDeletesItsOffsets) {
  commitFor(/*topicId=*/1, /*offset=*/5);
  topics_.remove(1);
  publishMetadata({"t"});
  EXPECT_EQ(fetchOffset(), -1);
  EXPECT_FALSE(isStored());
  restartBroker();
  EXPECT_FALSE(isStored());
}

TEST_F(DeletedTopics, OffsetsAreDeletedEvenIfTheBrokerMissedTheDeletion) {
  commitFor(/*topicId=*/1, /*offset=*/5);
  topics_.remove(1);
  restartBroker();
  EXPECT_EQ(fetchOffset(), -1);
  EXPECT_FALSE(isStored()) << "the tombstone should be written after loading";
}

TEST_F(DeletedTopics, ARecreatedTopicInheritsNoOffsets) {
  commitFor(/*topicId=*/1, /*offset=*/5);
  topics_.remove(1);
  topics_.add("t", 2);
  restartBroker();
  EXPECT_EQ(fetchOffset(), -1);
  EXPECT_FALSE(isStored());
  commitFor(/*topicId=*/2, /*offset=*/7);
  restartBroker();
  EXPECT_EQ(fetchOffset(), 7);
}

TEST_F(DeletedTopics, ATopicRecreatedBetweenTwoImagesInheritsNoOffsets) {
  commitFor(/*topicId=*/1, /*offset=*/5);
  commitFor(/*topicId=*/0, /*offset=*/6);  // stored without a topic id, but the deletion must still remove it
  topics_.remove(1);
  topics_.add("t", 2);
  publishMetadata({"t"});
  EXPECT_EQ(fetchOffset(), -1);
  EXPECT_FALSE(isStored());
}

TEST_F(DeletedTopics, DelayedTombstonesNeitherExposeOldOffsetsNorDeleteNewOnes) {
  for (const std::uint64_t storedId : {1, 0}) {
    SCOPED_TRACE(storedId == 0 ? "stored without the topic's id" : "stored with the topic's id");
    commitFor(storedId, 5);
    writer_.refuseWith = ErrorCode::KafkaStorageError;
    topics_.remove(1);
    topics_.add("t", 2);
    publishMetadata({"t"});
    EXPECT_TRUE(isStored());
    EXPECT_EQ(fetchOffset(), -1) << "the offset should be hidden although it is still stored";
    advance(1min);
    EXPECT_EQ(fetchOffset(), -1);
    writer_.refuseWith.reset();
    advance(1ms);
    commitFor(/*topicId=*/2, /*offset=*/7);  // replaces the old offset before its tombstone is written
    advance(1min);
    EXPECT_EQ(fetchOffset(), 7);
    topics_.remove(2);
    topics_.add("t", 1);
    publishMetadata({"t"});
    advance(1ms);
  }
}

TEST_F(DeletedTopics, RejectedTombstonesAreRetried) {
  commitFor(/*topicId=*/1, /*offset=*/5);
  writer_.refuseWith = ErrorCode::KafkaStorageError;
  topics_.remove(1);
  publishMetadata({"t"});
  EXPECT_TRUE(isStored());
  writer_.refuseWith.reset();
  advance(10s);
  EXPECT_FALSE(isStored());
}

TEST_F(DeletedTopics, ADeletionDuringLoadingIsApplied) {
  commitFor(/*topicId=*/0, /*offset=*/5);
  commitFor(/*topicId=*/1, /*offset=*/6, 1h);
  config_.loadChunkBytes = 1;
  runtime_->resign();
  runtime_->elect();
  ASSERT_TRUE(runtime_->load());
  topics_.remove(1);
  topics_.add("t", 2);
  publishMetadata({"t"});
  while (runtime_->load()) {
  }
  EXPECT_EQ(fetchOffset(), -1);
  EXPECT_FALSE(isStored());
}

TEST_F(DeletedTopics, AnOffsetWithoutATopicIdIsMatchedByName) {
  commitFor(/*topicId=*/0, /*offset=*/5);
  restartBroker();
  EXPECT_EQ(fetchOffset(), 5);
  topics_.remove(1);
  restartBroker();
  EXPECT_EQ(fetchOffset(), -1);
}

TEST_F(DeletedTopics, ALateCommitForADeletedTopicIsIgnored) {
  topics_.remove(1);
  topics_.add("t", 2);
  publishMetadata({"t"});
  commitFor(/*topicId=*/1, /*offset=*/5);
  EXPECT_EQ(fetchOffset(), -1);
  restartBroker();
  EXPECT_FALSE(isStored());
}

TEST_F(DeletedTopics, OffsetsOfThousandsOfGroupsAreDeletedIncrementally) {
  constexpr int kGroups = 5'000;
  for (int i = 0; i < kGroups; ++i) {
    OffsetCommitRequest request;
    request.groupId = "group " + std::to_string(i);
    request.topics.emplace_back();
    request.topics.back().name = "t";
    request.topics.back().topicId = TestTopics::idOf(1);
    request.topics.back().partitions.emplace_back();
    ASSERT_EQ(commitError(commit(request, /*version=*/9)), ErrorCode::None);
  }
  writer_.maxBytes = 10'000;
  const std::size_t before = writer_.appends;
  topics_.remove(1);
  publishMetadata({"t"});
  const std::size_t left = runtime_->shard().offsets().groups().size();
  EXPECT_GT(left, 0U) << "should not process all groups at once";
  EXPECT_LT(left, static_cast<std::size_t>(kGroups));
  for (int i = 0; i < 10; ++i) advance(1ms);
  EXPECT_TRUE(runtime_->shard().offsets().groups().empty());
  EXPECT_GT(writer_.appends, before + 10) << "no batch may exceed the topic's size limit";
}

}  // namespace
}  // namespace klamm::broker::coordinator

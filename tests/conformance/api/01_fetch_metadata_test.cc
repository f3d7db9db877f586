// Fetch, key 1, on a controller's listener.

#include "conformance/api/controller.h"
#include "conformance/api/topics.h"

namespace klamm::conformance {
namespace {

class FetchMetadata : public Controller {
 protected:
  protocol::FetchResponse::PartitionData fetch(std::int32_t leaderEpoch, std::int64_t offset, std::int16_t version) {
    protocol::FetchRequest request;
    auto& topic = request.topics.emplace_back();
    topic.topic = kMetadataTopic;
    topic.topicId = {.high = 0, .low = 1};
    auto& partition = topic.partitions.emplace_back();
    partition.currentLeaderEpoch = leaderEpoch;
    partition.fetchOffset = offset;
    partition.lastFetchedEpoch = offset == 0 ? 0 : epoch_;
    partition.partitionMaxBytes = 10'000;
    request.maxBytes = 10'000;
    return client_.call(request, version).responses.at(0).partitions.at(0);
  }
};

TEST_F(FetchMetadata, ReturnsTheLogOrThePointOfDivergence) {
  for (std::int16_t version = 13; version <= 18; ++version) {  // Kafka requires the topic id
    SCOPED_TRACE(version);
    const auto batches = batchesOf(fetch(epoch_, 1, version));
    ASSERT_FALSE(batches.empty());
    EXPECT_LE(batches[0].header().baseOffset, 1);
    EXPECT_GE(batches[0].header().lastOffset(), 1);
    const auto diverged = fetch(epoch_, 1'000'000'000, version).divergingEpoch;
    EXPECT_EQ(diverged.epoch, epoch_);
    EXPECT_GT(diverged.endOffset, 0);
  }
}

TEST_F(FetchMetadata, RejectsOtherEpochsAndClusters) {
  EXPECT_EQ(fetch(epoch_ - 1, 0, /*version=*/18).errorCode, ErrorCode::FencedLeaderEpoch);
  EXPECT_EQ(fetch(epoch_ + 1, 0, /*version=*/18).errorCode, ErrorCode::UnknownLeaderEpoch);
  expectRejectsOtherCluster<protocol::FetchRequest>(/*version=*/18);
}

}  // namespace
}  // namespace klamm::conformance

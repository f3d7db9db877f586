// FetchSnapshot, key 59.

#include "protocol/59_fetch_snapshot.h"

#include "conformance/api/controller.h"

namespace klamm::conformance {
namespace {

class FetchSnapshot : public Controller {
 protected:
  void expectError(std::int32_t leaderEpoch, std::int16_t version, ErrorCode expected) {
    protocol::FetchSnapshotRequest request;
    request.topics.push_back({kMetadataTopic, {{.currentLeaderEpoch = leaderEpoch, .snapshotId = {1'000'000'000, 1}}}});
    const auto response = client_.call(request, version);
    if (isKafka()) {  // Kafka 4.4.0 fails to encode a partition without snapshot bytes
      EXPECT_EQ(response.errorCode, ErrorCode::UnknownServerError);
    } else {
      EXPECT_EQ(response.topics.at(0).partitions.at(0).errorCode, expected);
    }
  }
};

TEST_F(FetchSnapshot, RejectsUnknownSnapshotsEpochsAndClustersInEveryVersion) {
  for (std::int16_t version = 0; version <= 1; ++version) {
    SCOPED_TRACE(version);
    expectError(epoch_, version, ErrorCode::SnapshotNotFound);
    expectError(epoch_ - 1, version, ErrorCode::FencedLeaderEpoch);
    expectError(epoch_ + 1, version, ErrorCode::UnknownLeaderEpoch);
    expectRejectsOtherCluster<protocol::FetchSnapshotRequest>(version);
  }
}

}  // namespace
}  // namespace klamm::conformance

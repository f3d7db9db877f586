// OffsetForLeaderEpoch, key 23.

#include "protocol/23_offset_for_leader_epoch.h"

#include "conformance/api/topics.h"

namespace klamm::conformance {
namespace {

class OffsetForLeaderEpoch : public Topics {
 protected:
  auto call(const protocol::OffsetForLeaderEpochRequest::OffsetForLeaderPartition& partition, std::int16_t version) {
    protocol::OffsetForLeaderEpochRequest request;
    request.topics.push_back({topic_, {partition}});
    return client_.call(request, version).topics.at(0).partitions.at(0);
  }
};

TEST_F(OffsetForLeaderEpoch, ReturnsTheEndOfKnownEpochsInEveryVersion) {
  append();
  for (std::int16_t version = 2; version <= 4; ++version) {
    SCOPED_TRACE(version);
    EXPECT_EQ(call({.leaderEpoch = 0}, version).endOffset, 1);
    EXPECT_EQ(call({.leaderEpoch = 5}, version).endOffset, -1);
    EXPECT_EQ(call({.currentLeaderEpoch = 5}, version).errorCode, ErrorCode::UnknownLeaderEpoch);
    EXPECT_EQ(call({.partition = 2}, version).errorCode, ErrorCode::UnknownTopicOrPartition);
  }
}

}  // namespace
}  // namespace klamm::conformance

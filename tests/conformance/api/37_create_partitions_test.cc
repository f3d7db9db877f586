// CreatePartitions, key 37.

#include "protocol/37_create_partitions.h"

#include "conformance/api/topics.h"

namespace klamm::conformance {
namespace {

class CreatePartitions : public Topics {
 protected:
  ErrorCode grow(const std::string& topic, std::int32_t count, std::int16_t version = 3, std::int32_t broker = 1) {
    protocol::CreatePartitionsRequest request{.timeoutMs = 10'000};
    request.topics.push_back({topic, count});
    request.topics[0].assignments.emplace().emplace_back().brokerIds = {broker};
    return client_.call(request, version).results.at(0).errorCode;
  }
};

TEST_F(CreatePartitions, GrowsATopicInEveryVersion) {
  for (std::int16_t version = 0; version <= 3; ++version) {
    SCOPED_TRACE(version);
    EXPECT_EQ(grow(topic_, 3 + version, version), ErrorCode::None);
  }
  EXPECT_TRUE(eventually([&] { return metadataOf(topic_).partitions.size() == 6; }));
}

TEST_F(CreatePartitions, RejectsInvalidRequests) {
  EXPECT_EQ(grow(topic_, 2), ErrorCode::InvalidPartitions);
  EXPECT_EQ(grow(topic_, 4), ErrorCode::InvalidReplicaAssignment);
  EXPECT_EQ(grow(topic_, 3, /*version=*/3, 9), ErrorCode::InvalidReplicaAssignment);
  EXPECT_EQ(grow(uniqueName("unknown"), 3), ErrorCode::UnknownTopicOrPartition);
}

}  // namespace
}  // namespace klamm::conformance

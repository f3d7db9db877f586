// AlterPartitionReassignments, key 45.

#include "protocol/45_alter_partition_reassignments.h"

#include "conformance/api/topics.h"

namespace klamm::conformance {
namespace {

class AlterPartitionReassignments : public Topics {
 protected:
  ErrorCode reassign(std::int32_t partition, std::optional<std::vector<std::int32_t>> replicas, std::int16_t version) {
    protocol::AlterPartitionReassignmentsRequest request;
    request.topics.push_back({topic_, {{partition, std::move(replicas)}}});
    return client_.call(request, version).responses.at(0).partitions.at(0).errorCode;
  }
};

TEST_F(AlterPartitionReassignments, ValidatesTheReplicasInEveryVersion) {
  for (std::int16_t version = 0; version <= 1; ++version) {
    SCOPED_TRACE(version);
    EXPECT_EQ(reassign(0, std::vector{1}, version), ErrorCode::None);
    EXPECT_EQ(reassign(0, std::nullopt, version), ErrorCode::NoReassignmentInProgress);
    EXPECT_EQ(reassign(0, std::vector{1, 1}, version), ErrorCode::InvalidReplicaAssignment);
    EXPECT_EQ(reassign(0, std::vector{9}, version), ErrorCode::InvalidReplicaAssignment);
    EXPECT_EQ(reassign(2, std::vector{1}, version), ErrorCode::UnknownTopicOrPartition);
  }
}

}  // namespace
}  // namespace klamm::conformance

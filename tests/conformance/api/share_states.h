#pragma once
// Fixture for the tests of the share coordinator.

#include "conformance/api/share_groups.h"
#include "protocol/83_initialize_share_group_state.h"
#include "protocol/84_read_share_group_state.h"
#include "protocol/85_write_share_group_state.h"

namespace klamm::conformance {

/// Partition 0 starts at offset 3, in state epoch 50.
class ShareStates : public ShareGroups {
 protected:
  ShareStates() {
    createGroupWithTenRecords();
    EXPECT_EQ(initialize(50, 3), ErrorCode::None);
  }

  template <class Request>
  auto callForPartition(const typename Request::PartitionData& data, std::int16_t version = 0) {
    return client_.call(Request{group_, {{topicId_, {data}}}}, version).results.at(0).partitions.at(0);
  }
  ErrorCode initialize(std::int32_t stateEpoch, std::int64_t startOffset) {
    return callForPartition<protocol::InitializeShareGroupStateRequest>({0, stateEpoch, startOffset}).errorCode;
  }
  auto readState(std::int32_t leaderEpoch = 0) {
    return callForPartition<protocol::ReadShareGroupStateRequest>({0, leaderEpoch});
  }
  ErrorCode writeState(const protocol::WriteShareGroupStateRequest::PartitionData& data) {
    return callForPartition<protocol::WriteShareGroupStateRequest>(data, /*version=*/1).errorCode;
  }
};

}  // namespace klamm::conformance

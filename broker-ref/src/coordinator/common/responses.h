#pragma once
// Turns group responses into errors when the records they depend on are lost.

#include <klamm/error.h>

#include <vector>

#include "base/result.h"
#include "protocol/08_offset_commit.h"
#include "protocol/09_offset_fetch.h"
#include "protocol/11_join_group.h"
#include "protocol/12_heartbeat.h"
#include "protocol/13_leave_group.h"
#include "protocol/14_sync_group.h"
#include "protocol/15_describe_groups.h"
#include "protocol/16_list_groups.h"
#include "protocol/42_delete_groups.h"
#include "protocol/47_offset_delete.h"
#include "protocol/68_consumer_group_heartbeat.h"
#include "protocol/69_consumer_group_describe.h"
#include "protocol/77_share_group_describe.h"

namespace klamm::broker::coordinator {

/// setFailure(response, error) makes the response report `error`. An existing error is kept.
void setFailure(protocol::JoinGroupResponse& response, ErrorCode error);
void setFailure(protocol::SyncGroupResponse& response, ErrorCode error);
void setFailure(protocol::HeartbeatResponse& response, ErrorCode error);
void setFailure(protocol::OffsetCommitResponse& response, ErrorCode error);
void setFailure(protocol::OffsetFetchResponse::OffsetFetchResponseGroup& response, ErrorCode error);
void setFailure(protocol::DeleteGroupsResponse::DeletableGroupResult& response, ErrorCode error);

/// Any other response keeps only its group id.
template <class Response>
void setFailure(Response& response, ErrorCode error) {
  Response failed{.errorCode = error};
  if constexpr (requires { failed.groupId; }) failed.groupId = std::move(response.groupId);
  response = std::move(failed);
}
inline void setFailure(Status& status, ErrorCode error) { status = fail(error); }

/// Maps a __consumer_offsets write error to a coordinator error, so that the client retries or finds the coordinator.
[[nodiscard]] ErrorCode coordinatorError(ErrorCode error) noexcept;

}  // namespace klamm::broker::coordinator

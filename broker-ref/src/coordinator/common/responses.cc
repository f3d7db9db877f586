#include "coordinator/common/responses.h"

namespace klamm::broker::coordinator {

void setFailure(protocol::JoinGroupResponse& response, ErrorCode error) {
  // Replace MEMBER_ID_REQUIRED too, because the group that issued the id may not have been created.
  if (response.errorCode != ErrorCode::None && response.errorCode != ErrorCode::MemberIdRequired) return;
  protocol::JoinGroupResponse failed;
  failed.errorCode = error;
  failed.memberId = std::move(response.memberId);
  response = std::move(failed);
}

void setFailure(protocol::SyncGroupResponse& response, ErrorCode error) {
  if (response.errorCode != ErrorCode::None) return;
  response = {};
  response.errorCode = error;
}

void setFailure(protocol::HeartbeatResponse& response, ErrorCode error) {
  if (response.errorCode == ErrorCode::None) response.errorCode = error;
}

void setFailure(protocol::OffsetCommitResponse& response, ErrorCode error) {
  for (auto& topic : response.topics)
    for (auto& partition : topic.partitions)
      if (partition.errorCode == ErrorCode::None) partition.errorCode = error;
}

void setFailure(protocol::OffsetFetchResponse::OffsetFetchResponseGroup& response, ErrorCode error) {
  response.topics.clear();
  response.errorCode = error;
}

void setFailure(protocol::DeleteGroupsResponse::DeletableGroupResult& response, ErrorCode error) {
  if (response.errorCode == ErrorCode::None) response.errorCode = error;
}

ErrorCode coordinatorError(ErrorCode error) noexcept {
  switch (error) {
    case ErrorCode::UnknownTopicOrPartition:
    case ErrorCode::NotEnoughReplicas:
    case ErrorCode::NotEnoughReplicasAfterAppend:
    case ErrorCode::RequestTimedOut:
      return ErrorCode::CoordinatorNotAvailable;
    case ErrorCode::NotLeaderOrFollower:
    case ErrorCode::KafkaStorageError:
      return ErrorCode::NotCoordinator;
    case ErrorCode::MessageTooLarge:
    case ErrorCode::RecordListTooLarge:
    case ErrorCode::InvalidFetchSize:
      return ErrorCode::UnknownServerError;
    default:
      // Local error codes cannot go on the wire.
      return static_cast<std::int16_t>(error) < -1 ? ErrorCode::UnknownServerError : error;
  }
}

}  // namespace klamm::broker::coordinator

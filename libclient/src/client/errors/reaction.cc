#include "client/errors/reaction.h"

#include <algorithm>
#include <iterator>
#include <span>

namespace klamm::client {
namespace {

using protocol::ApiKey;
using enum Reaction;

/// A request's target, which determines how to react to a lost response.
enum class RequestTarget : std::uint8_t { Leader, Coordinator, Controller, Any };

RequestTarget targetOf(ApiKey api) noexcept {
  switch (api) {
    case ApiKey::Produce:
    case ApiKey::Fetch:
    case ApiKey::ListOffsets:
    case ApiKey::OffsetForLeaderEpoch:
      return RequestTarget::Leader;
    case ApiKey::OffsetCommit:
    case ApiKey::OffsetFetch:
    case ApiKey::JoinGroup:
    case ApiKey::SyncGroup:
    case ApiKey::Heartbeat:
    case ApiKey::LeaveGroup:
    case ApiKey::DescribeGroups:
    case ApiKey::ConsumerGroupHeartbeat:
    case ApiKey::ShareGroupHeartbeat:
    case ApiKey::ConsumerGroupDescribe:
    case ApiKey::DeleteGroups:
    case ApiKey::OffsetDelete:
    case ApiKey::ShareGroupDescribe:
      return RequestTarget::Coordinator;
    case ApiKey::CreateTopics:
    case ApiKey::DeleteTopics:
    case ApiKey::CreatePartitions:
    case ApiKey::ElectLeaders:
    case ApiKey::AlterPartitionReassignments:
    case ApiKey::ListPartitionReassignments:
    case ApiKey::UpdateFeatures:
      return RequestTarget::Controller;
    default:
      return RequestTarget::Any;
  }
}

struct Row {
  ApiKey api;
  ErrorCode code;
  Reaction reaction;
};

/// Per-API exceptions to the tables below.
constexpr Row kReactions[] = {
    {ApiKey::Produce, ErrorCode::DuplicateSequenceNumber, Accept},

    {ApiKey::Fetch, ErrorCode::OffsetOutOfRange, ResetOffset},
    {ApiKey::Fetch, ErrorCode::CorruptMessage, Fail},
    {ApiKey::Fetch, ErrorCode::OffsetNotAvailable, RefreshMetadata},
    {ApiKey::Fetch, ErrorCode::FetchSessionTopicIdError, RefreshMetadata},
    {ApiKey::Fetch, ErrorCode::UnknownServerError, Retry},
    {ApiKey::Fetch, ErrorCode::UnknownLeaderEpoch, RefreshMetadata},  // the topic may have been recreated
    {ApiKey::Fetch, ErrorCode::FetchSessionIdNotFound, Retry},
    {ApiKey::Fetch, ErrorCode::InvalidFetchSessionEpoch, Retry},

    {ApiKey::ListOffsets, ErrorCode::UnsupportedForMessageFormat, Accept},  // no record with a timestamp
    {ApiKey::ListOffsets, ErrorCode::TopicAuthorizationFailed, Fail},
    {ApiKey::ListOffsets, ErrorCode::UnsupportedVersion, Fail},
    {ApiKey::OffsetForLeaderEpoch, ErrorCode::TopicAuthorizationFailed, Fail},
    {ApiKey::OffsetForLeaderEpoch, ErrorCode::UnsupportedVersion, Fail},

    {ApiKey::OffsetCommit, ErrorCode::UnknownTopicOrPartition, Retry},
    {ApiKey::OffsetFetch, ErrorCode::UnknownTopicOrPartition, Fail},
    {ApiKey::OffsetFetch, ErrorCode::StaleMemberEpoch, Retry},  // the next heartbeat brings the epoch, or ends it
    {ApiKey::OffsetFetch, ErrorCode::UnknownMemberId, Retry},
    {ApiKey::ConsumerGroupHeartbeat, ErrorCode::FencedMemberEpoch, LoseMember},
    {ApiKey::ShareGroupHeartbeat, ErrorCode::FencedMemberEpoch, LoseMember},
    {ApiKey::JoinGroup, ErrorCode::RebalanceInProgress, Retry},
    {ApiKey::SyncGroup, ErrorCode::CoordinatorLoadInProgress, Rejoin},  // the coordinator lost the rebalance state
};

struct CodeRow {
  ErrorCode code;
  Reaction reaction;
};

constexpr CodeRow kCoordinatorCodeRows[] = {
    {ErrorCode::RequestTimedOut, FindCoordinator},  {ErrorCode::NetworkException, FindCoordinator},
    {ErrorCode::ResolveFailed, FindCoordinator},    {ErrorCode::RebalanceInProgress, Rejoin},
    {ErrorCode::IllegalGeneration, LoseGeneration}, {ErrorCode::UnknownMemberId, LoseMember},
    {ErrorCode::FencedInstanceId, Fence},
};

constexpr CodeRow kControllerCodeRows[] = {
    {ErrorCode::NotController, FindController},
    {ErrorCode::ThrottlingQuotaExceeded, Retry},
    {ErrorCode::NetworkException, FindController},
    {ErrorCode::ResolveFailed, FindController},
};

/// Kafka's InvalidMetadataException and RefreshRetriableException, plus timeouts, since the broker may be gone.
constexpr CodeRow kCommonRows[] = {
    {ErrorCode::UnknownTopicOrPartition, RefreshMetadata},
    {ErrorCode::LeaderNotAvailable, RefreshMetadata},
    {ErrorCode::NotLeaderOrFollower, RefreshMetadata},
    {ErrorCode::ReplicaNotAvailable, RefreshMetadata},
    {ErrorCode::NetworkException, RefreshMetadata},
    {ErrorCode::KafkaStorageError, RefreshMetadata},
    {ErrorCode::ListenerNotFound, RefreshMetadata},
    {ErrorCode::FencedLeaderEpoch, RefreshMetadata},
    {ErrorCode::PreferredLeaderNotAvailable, RefreshMetadata},
    {ErrorCode::EligibleLeadersNotAvailable, RefreshMetadata},
    {ErrorCode::ElectionNotNeeded, RefreshMetadata},
    {ErrorCode::UnknownTopicId, RefreshMetadata},
    {ErrorCode::InconsistentTopicId, RefreshMetadata},
    {ErrorCode::RequestTimedOut, RefreshMetadata},
    {ErrorCode::ResolveFailed, RefreshMetadata},
    {ErrorCode::NotController, FindController},
    {ErrorCode::CoordinatorNotAvailable, FindCoordinator},
    {ErrorCode::NotCoordinator, FindCoordinator},
};

const CodeRow* find(std::span<const CodeRow> rows, ErrorCode code) noexcept {
  const auto at = std::find_if(rows.begin(), rows.end(), [code](const CodeRow& row) { return row.code == code; });
  return at == rows.end() ? nullptr : &*at;
}

/// Java's consumer retries these APIs after any unexpected error.
bool retriesUnexpected(ApiKey api) noexcept {
  return api == ApiKey::ListOffsets || api == ApiKey::OffsetForLeaderEpoch;
}

struct BatchInLogRow {
  ErrorCode code;
  BatchInLog stored;
};

constexpr BatchInLogRow kBatchInLogRows[] = {
    {ErrorCode::OutOfOrderSequenceNumber, BatchInLog::No},
    {ErrorCode::UnknownProducerId, BatchInLog::No},
    {ErrorCode::MessageTooLarge, BatchInLog::NotThisTime},
    {ErrorCode::RecordListTooLarge, BatchInLog::NotThisTime},
    {ErrorCode::InvalidRecord, BatchInLog::NotThisTime},
    {ErrorCode::CorruptMessage, BatchInLog::NotThisTime},
    {ErrorCode::NotEnoughReplicas, BatchInLog::NotThisTime},
    {ErrorCode::TopicAuthorizationFailed, BatchInLog::NotThisTime},
    {ErrorCode::InvalidTimestamp, BatchInLog::NotThisTime},
};

}  // namespace

BatchInLog storedAfter(ErrorCode code) noexcept {
  const auto* const at = std::find_if(std::begin(kBatchInLogRows), std::end(kBatchInLogRows),
                                      [code](const BatchInLogRow& row) { return row.code == code; });
  return at == std::end(kBatchInLogRows) ? BatchInLog::Maybe : at->stored;
}

Reaction reactionTo(ApiKey api, ErrorCode code) noexcept {
  if (code == ErrorCode::None) return Accept;
  // As in Java, accepted records wait for a handshake or login to succeed again, until delivery.timeout.ms.
  if (api == ApiKey::Produce && isAuthenticationFailure(code)) return RefreshMetadata;
  for (const Row& row : kReactions) {
    if (row.api == api && row.code == code) return row.reaction;
  }
  const RequestTarget target = targetOf(api);
  if (target == RequestTarget::Controller) {  // a controller's topic errors are final, even those that other APIs retry
    const CodeRow* row = find(kControllerCodeRows, code);
    return row != nullptr ? row->reaction : Fail;
  }
  if (target == RequestTarget::Coordinator) {
    if (const CodeRow* row = find(kCoordinatorCodeRows, code)) return row->reaction;
  }
  if (const CodeRow* row = find(kCommonRows, code)) return row->reaction;
  const bool isFromBroker = static_cast<std::int16_t>(code) >= -1 && !isLoginFailure(code);
  if (isFromBroker && retriesUnexpected(api)) return RefreshMetadata;
  return isRetriable(code) ? Retry : Fail;
}

}  // namespace klamm::client

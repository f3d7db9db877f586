#include "client/errors/reaction.h"

#include <gtest/gtest.h>

#include <set>

namespace klamm::client {
namespace {

using protocol::ApiKey;

/// Kafka 4.4: the codes whose exception is an InvalidMetadataException.
const std::set<ErrorCode> kOldMetadata = {
    ErrorCode::UnknownTopicOrPartition,
    ErrorCode::LeaderNotAvailable,
    ErrorCode::NotLeaderOrFollower,
    ErrorCode::ReplicaNotAvailable,
    ErrorCode::NetworkException,
    ErrorCode::KafkaStorageError,
    ErrorCode::ListenerNotFound,
    ErrorCode::FencedLeaderEpoch,
    ErrorCode::PreferredLeaderNotAvailable,
    ErrorCode::EligibleLeadersNotAvailable,
    ErrorCode::ElectionNotNeeded,
    ErrorCode::UnknownTopicId,
    ErrorCode::InconsistentTopicId,
};

TEST(Reaction, MatchesKafkaExceptionClassForEveryErrorCode) {
  for (int number = -1; number <= 133; ++number) {
    const auto code = static_cast<ErrorCode>(number);
    const Reaction reaction = reactionTo(ApiKey::Metadata, code);
    if (kOldMetadata.contains(code)) {
      EXPECT_EQ(reaction, Reaction::RefreshMetadata) << errorName(code);
    }
    EXPECT_EQ(isRetriableFailure(reaction), isRetriable(code)) << errorName(code);
  }
}

TEST(Reaction, TimeoutRefreshesMetadataOrRediscoversCoordinator) {
  for (const ErrorCode lost : {ErrorCode::RequestTimedOut, ErrorCode::NetworkException, ErrorCode::ResolveFailed}) {
    EXPECT_EQ(reactionTo(ApiKey::Produce, lost), Reaction::RefreshMetadata);
    EXPECT_EQ(reactionTo(ApiKey::Fetch, lost), Reaction::RefreshMetadata);
    EXPECT_EQ(reactionTo(ApiKey::OffsetCommit, lost), Reaction::FindCoordinator);
    EXPECT_EQ(reactionTo(ApiKey::JoinGroup, lost), Reaction::FindCoordinator);
  }
  for (const ApiKey api : {ApiKey::Produce, ApiKey::Fetch, ApiKey::ListOffsets, ApiKey::OffsetCommit})
    EXPECT_EQ(reactionTo(api, ErrorCode::Closed), Reaction::Fail) << "the client itself is closed";
}

TEST(Reaction, DependsOnApiAsInJava) {
  struct Case {
    ApiKey api;
    ErrorCode code;
    Reaction reaction;
  };
  const Case cases[] = {
      {ApiKey::Produce, ErrorCode::DuplicateSequenceNumber, Reaction::Accept},
      {ApiKey::Produce, ErrorCode::NotEnoughReplicas, Reaction::Retry},
      {ApiKey::Produce, ErrorCode::MessageTooLarge, Reaction::Fail},
      {ApiKey::Fetch, ErrorCode::OffsetOutOfRange, Reaction::ResetOffset},
      {ApiKey::Fetch, ErrorCode::CorruptMessage, Reaction::Fail},
      {ApiKey::Fetch, ErrorCode::UnsupportedCompressionType, Reaction::Fail},
      {ApiKey::Fetch, ErrorCode::UnknownLeaderEpoch, Reaction::RefreshMetadata},
      {ApiKey::Fetch, ErrorCode::OffsetNotAvailable, Reaction::RefreshMetadata},
      {ApiKey::ListOffsets, ErrorCode::UnsupportedForMessageFormat, Reaction::Accept},
      {ApiKey::ListOffsets, ErrorCode::UnknownServerError, Reaction::RefreshMetadata},
      {ApiKey::ListOffsets, ErrorCode::TopicAuthorizationFailed, Reaction::Fail},
      {ApiKey::OffsetForLeaderEpoch, ErrorCode::UnknownServerError, Reaction::RefreshMetadata},
      {ApiKey::OffsetCommit, ErrorCode::UnknownTopicOrPartition, Reaction::Retry},
      {ApiKey::OffsetCommit, ErrorCode::IllegalGeneration, Reaction::LoseGeneration},
      {ApiKey::OffsetFetch, ErrorCode::UnknownTopicOrPartition, Reaction::Fail},
      {ApiKey::OffsetFetch, ErrorCode::UnstableOffsetCommit, Reaction::Retry},
      {ApiKey::JoinGroup, ErrorCode::RebalanceInProgress, Reaction::Retry},
      {ApiKey::SyncGroup, ErrorCode::RebalanceInProgress, Reaction::Rejoin},
      {ApiKey::Heartbeat, ErrorCode::UnknownMemberId, Reaction::LoseMember},
      {ApiKey::Heartbeat, ErrorCode::FencedInstanceId, Reaction::Fence},
      {ApiKey::Heartbeat, ErrorCode::NotCoordinator, Reaction::FindCoordinator},
      {ApiKey::CreateTopics, ErrorCode::NotController, Reaction::FindController},
      {ApiKey::CreateTopics, ErrorCode::ThrottlingQuotaExceeded, Reaction::Retry},
      {ApiKey::DeleteTopics, ErrorCode::UnknownTopicOrPartition, Reaction::Fail},
  };
  for (const Case& testCase : cases)
    EXPECT_EQ(reactionTo(testCase.api, testCase.code), testCase.reaction) << errorName(testCase.code);
}

}  // namespace
}  // namespace klamm::client

// TxnOffsetCommit, key 28.

#include "conformance/api/transactions.h"

namespace klamm::conformance {
namespace {

class TxnOffsetCommit : public Transactions {
 protected:
  ErrorCode sendAs(const std::string& member, std::int32_t generation, std::int16_t version,
                   std::optional<std::string> instance = {}) {
    auto request = txnOffsetCommitRequest(producer_, 9);
    request.memberId = member;
    request.generationIdOrMemberEpoch = generation;
    request.groupInstanceId = std::move(instance);
    return txnOffsetCommit(request, version);
  }
};

TEST_F(TxnOffsetCommit, CommitsWithTheTransactionInEveryVersion) {
  for (std::int16_t version = 0; version <= 6; ++version) {
    SCOPED_TRACE(version);
    auto request = txnOffsetCommitRequest(producer_, version);
    request.topics[0].partitions[0].committedLeaderEpoch = 3;
    request.topics[0].partitions[0].committedMetadata = "note";
    if (version < 5) {
      EXPECT_EQ(txnOffsetCommit(request, version),
                version < 4 ? ErrorCode::InvalidTxnState : ErrorCode::TransactionAbortable);
      EXPECT_EQ(addOffsets(producer_), ErrorCode::None);
    }
    EXPECT_EQ(txnOffsetCommit(request, version), ErrorCode::None);
    EXPECT_EQ(fetchOffset(/*requireStable=*/false).committedOffset, version - 1);
    completeTransaction(producer_, kCommit, version < 5 ? kEndTxnV1 : kEndTxnV2);
    const auto fetched = fetchOffset(/*requireStable=*/true);
    EXPECT_EQ(fetched.committedOffset, version);
    EXPECT_EQ(fetched.committedLeaderEpoch, version < 2 ? -1 : 3);
    EXPECT_EQ(fetched.metadata, "note");
  }
}

TEST_F(TxnOffsetCommit, AnAbortDiscardsTheOffset) {
  EXPECT_EQ(commit("", kNoGeneration), ErrorCode::None);
  EXPECT_EQ(txnOffsetCommit(txnOffsetCommitRequest(producer_, 9)), ErrorCode::None);
  completeTransaction(producer_, kAbort);
  EXPECT_EQ(fetchOffset(/*requireStable=*/true).committedOffset, 5);
}

TEST_F(TxnOffsetCommit, RejectsAWrongIdentity) {
  EXPECT_EQ(addOffsets(producer_), ErrorCode::None);
  completeTransaction(producer_, kAbort);
  for (std::int16_t version = 0; version <= 6; ++version) {
    SCOPED_TRACE(version);
    EXPECT_EQ(txnOffsetCommit(txnOffsetCommitRequest(producer_.withWrongId(), 9), version),
              ErrorCode::InvalidProducerIdMapping);
    EXPECT_EQ(txnOffsetCommit(txnOffsetCommitRequest(producer_.withEpoch(0), 9), version),
              ErrorCode::InvalidProducerEpoch);
    EXPECT_EQ(txnOffsetCommit(txnOffsetCommitRequest(producer_.withEpoch(2), 9), version),
              ErrorCode::InvalidProducerEpoch);
  }
}

TEST_F(TxnOffsetCommit, RejectsInvalidRequests) {
  auto request = txnOffsetCommitRequest(producer_, 9);
  request.groupId = "";
  EXPECT_EQ(txnOffsetCommit(request), ErrorCode::InvalidGroupId);
  request.groupId = group_;
  request.topics[0].partitions[0].committedMetadata = std::string(4097, 'x');
  EXPECT_EQ(txnOffsetCommit(request), ErrorCode::OffsetMetadataTooLarge);
  request.topics[0].partitions[0].partitionIndex = 2;
  EXPECT_EQ(txnOffsetCommit(request), ErrorCode::UnknownTopicOrPartition);
  request.topics[0].topicId = kUnknownId;
  EXPECT_EQ(txnOffsetCommit(request, /*version=*/6), ErrorCode::UnknownTopicId);
}

TEST_F(TxnOffsetCommit, AMemberCannotCommitToAnUnknownGroup) {
  EXPECT_EQ(sendAs("member", 1, /*version=*/5), ErrorCode::IllegalGeneration);
  EXPECT_EQ(sendAs("member", 1, /*version=*/6), ErrorCode::GroupIdNotFound);
}

TEST_F(TxnOffsetCommit, ValidatesTheMemberButAcceptsACommitWhileTheRebalanceCompletes) {
  const std::string member = joinRetryingWithMemberId({.instance = "static"}).memberId;
  EXPECT_EQ(commit(member, 1), ErrorCode::RebalanceInProgress);
  EXPECT_EQ(addOffsets(producer_), ErrorCode::None);
  for (std::int16_t version = 3; version <= 6; ++version) {
    SCOPED_TRACE(version);
    EXPECT_EQ(sendAs(member, 1, version), ErrorCode::None);
    EXPECT_EQ(sendAs("", -1, version), ErrorCode::None);
    EXPECT_EQ(sendAs(member, 0, version), ErrorCode::IllegalGeneration);
    EXPECT_EQ(sendAs(member, -1, version), ErrorCode::IllegalGeneration);
    EXPECT_EQ(sendAs("other", 1, version), ErrorCode::UnknownMemberId);
    EXPECT_EQ(sendAs("other", 1, version, "static"), ErrorCode::FencedInstanceId);
  }
}

TEST_F(TxnOffsetCommit, TheLaterRecordWinsWhicheverCommitsFirst) {
  EXPECT_EQ(txnOffsetCommit(txnOffsetCommitRequest(producer_, 9)), ErrorCode::None);
  EXPECT_EQ(commit("", kNoGeneration), ErrorCode::None);
  completeTransaction(producer_, kCommit);
  EXPECT_EQ(fetchOffset(/*requireStable=*/true).committedOffset, 5);

  ProducerIdentity second = newProducer();
  EXPECT_EQ(txnOffsetCommit(txnOffsetCommitRequest(producer_, 30)), ErrorCode::None);
  EXPECT_EQ(txnOffsetCommit(txnOffsetCommitRequest(second, 20)), ErrorCode::None);
  completeTransaction(second, kCommit);
  EXPECT_EQ(fetchOffset(/*requireStable=*/true).errorCode, ErrorCode::UnstableOffsetCommit);
  completeTransaction(producer_, kCommit);
  EXPECT_EQ(fetchOffset(/*requireStable=*/true).committedOffset, 20);
}

TEST_F(TxnOffsetCommit, DeletingTheGroupDiscardsPendingOffsets) {
  EXPECT_EQ(txnOffsetCommit(txnOffsetCommitRequest(producer_, 9)), ErrorCode::None);
  EXPECT_EQ(describe(/*version=*/6).groupState, "Empty");
  protocol::DeleteGroupsRequest request;
  request.groupsNames = {group_};
  EXPECT_EQ(client_.call(request, /*version=*/2).results.at(0).errorCode, ErrorCode::None);
  completeTransaction(producer_, kCommit);
  EXPECT_EQ(fetchOffset(/*requireStable=*/true).errorCode, ErrorCode::None);
  EXPECT_EQ(fetchOffset(/*requireStable=*/true).committedOffset, -1);
}

}  // namespace
}  // namespace klamm::conformance

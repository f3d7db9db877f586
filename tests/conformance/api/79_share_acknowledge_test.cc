// ShareAcknowledge, key 79.

#include "conformance/api/share_groups.h"
#include "support/fixtures/record_batches.h"

namespace klamm::conformance {
namespace {

using ShareAcknowledge = ShareGroups;

TEST_F(ShareAcknowledge, AWrongAcknowledgementChangesNothing) {
  startWithTen();
  ASSERT_EQ(acquire(a_, 5, RecordLimit), "0-4#1");
  ASSERT_EQ(acquire(b_), "5-9#1");
  EXPECT_EQ(acknowledge(a_, {{0, 1, {Accept}}, {5, 5, {Accept}}}), ErrorCode::InvalidRecordState);
  EXPECT_EQ(acknowledge(a_, {{3, 4, {Accept}}, {0, 1, {Accept}}}), ErrorCode::InvalidRequest);
  Session unopened{"a"};
  EXPECT_EQ(acknowledge(unopened, {{0, 4, {Accept}}}), ErrorCode::InvalidShareSessionEpoch);
  EXPECT_EQ(acknowledge(a_, {{0, 4, {Release}}}), ErrorCode::None);
  EXPECT_EQ(acquire(b_), "0-4#2");
}

TEST_F(ShareAcknowledge, ASecondAcceptSucceedsOnlyBelowTheStartOffset) {
  startWithTen();
  ASSERT_EQ(acquire(a_), "0-9#1");
  ASSERT_EQ(acknowledge(a_, {{0, 1, {Accept}}, {5, 5, {Accept}}}), ErrorCode::None);
  EXPECT_EQ(acknowledge(a_, {{0, 1, {Accept}}}), ErrorCode::None);
  EXPECT_EQ(acknowledge(a_, {{5, 5, {Accept}}}), ErrorCode::InvalidRecordState);
  EXPECT_EQ(progress().lag, 7);
}

TEST_F(ShareAcknowledge, APartitionMayBeNamedSeveralTimes) {
  using Request = protocol::ShareAcknowledgeRequest;
  const auto send = [this](const std::vector<Request::AcknowledgementBatch>& entries) {
    auto request = nextIn<Request>(a_);
    request.isRenewAck = true;
    for (const auto& batch : entries)
      request.topics[0].partitions.push_back({.partitionIndex = 0, .acknowledgementBatches = {batch}});
    return a_.connection.call(request, 2).responses.at(0).partitions.at(0).errorCode;
  };
  startWithTen();
  ASSERT_EQ(acquire(a_), "0-9#1");
  EXPECT_EQ(send({{6, 7, {Accept}}, {0, 9, {Renew}}, {2, 3, {Accept, Reject}}, {6, 7, {Accept}}}), ErrorCode::None);
  // Kafka applies only the last entry: see docs/deviations.md.
  EXPECT_EQ(progress().lag, isKafka() ? 8 : 6);
  EXPECT_EQ(send({{0, 1, {Accept}}, {1, 1, {Release}}}), isKafka() ? ErrorCode::None : ErrorCode::InvalidRecordState);
  EXPECT_EQ(send({{0, 0, {Accept}}}), ErrorCode::None);
}

TEST_F(ShareAcknowledge, OneEntryMayNameARenewedRecordAgain) {
  startWithTen();
  ASSERT_EQ(acquire(a_), "0-9#1");
  EXPECT_EQ(acknowledge(a_, {{3, 3, {Renew}}, {3, 3, {Renew}}, {3, 3, {Accept}}}), ErrorCode::None);
  EXPECT_EQ(progress().lag, 9);
}

TEST_F(ShareAcknowledge, ARenewedLockExpiresAfterItsNewDuration) {
  startWithTen();
  ASSERT_EQ(acquire(a_), "0-9#1");
  // A renewal takes the current duration. A shorter one shows its effect without a race.
  configure("share.record.lock.duration.ms", "1000");
  ASSERT_EQ(acknowledge(a_, {{3, 3, {Renew}}}), ErrorCode::None);
  EXPECT_EQ(acquire(b_), "3-3#2");
  EXPECT_EQ(acknowledge(a_, {{3, 3, {Accept}}}), ErrorCode::InvalidRecordState);
  EXPECT_EQ(acknowledge(a_, {{4, 9, {Accept}}}), ErrorCode::None);
}

class DeadLetters : public ShareGroups {
 protected:
  DeadLetters() {
    createTopic(client_, letters_, 1);
    configure(kTopicResource, letters_, "errors.deadletterqueue.group.enable", "true");
    configure("errors.deadletterqueue.topic.name", letters_);
    startWithTen();
  }
  ~DeadLetters() override { deleteTopic(client_, letters_); }

  FetchResult fetchLetters() {
    auto request = fetchRequest(0);
    request.topics.at(0).topic = letters_;
    return fetch(request);
  }
  std::string firstLetter() {
    FetchResult fetched;
    EXPECT_TRUE(eventually([&] {
      fetched = fetchLetters();
      return !batchesOf(fetched).empty();
    }));
    const std::string text = record::test::describeAll(batchesOf(fetched).at(0)).at(0);
    return text.substr(text.find(' ') + 1);
  }
  std::string headers(int deliveries, const std::string& message) const {
    return fmt::format(
        " [{0}topic={1}] [{0}partition=0] [{0}offset=3] [{0}group={2}] [{0}delivery.count={3}] [{0}message={4}]",
        "__dlq.errors.", topic_, group_, deliveries, message);
  }

  const std::string letters_ = uniqueName("dlq.conformance");
};

TEST_F(DeadLetters, HaveOnlyHeadersByDefault) {
  ASSERT_EQ(acquire(a_), "0-9#1");
  ASSERT_EQ(acknowledge(a_, {{1, 3, {Gap, Accept, Reject}}}), ErrorCode::None);
  EXPECT_EQ(firstLetter(), "~=~" + headers(1, "Offset rejected by client."));
  EXPECT_TRUE(eventually([&] { return progress().lag == 7; }));
}

TEST_F(DeadLetters, CanCopyARecordThatReachedTheDeliveryLimit) {
  configure("errors.deadletterqueue.copy.record.enable", "true");
  configure("share.delivery.count.limit", "2");
  for (const char* ranges : {"0-9#1", "3-3#2"}) {
    ASSERT_EQ(acquire(a_), ranges);
    ASSERT_EQ(acknowledge(a_, {{3, 3, {Release}}}), ErrorCode::None);
  }
  EXPECT_EQ(firstLetter(), "key=value" + headers(2, "Offset delivery count exceeded the threshold."));
}

TEST_F(DeadLetters, AreDroppedIfTheTopicDoesNotAllowThem) {
  configure(kTopicResource, letters_, "errors.deadletterqueue.group.enable", "false");
  ASSERT_EQ(acquire(a_), "0-9#1");
  ASSERT_EQ(acknowledge(a_, {{0, 9, {Reject}}}), ErrorCode::None);
  EXPECT_TRUE(eventually([&] { return progress().lag == 0; }));
  EXPECT_EQ(fetchLetters().highWatermark, 0);
}

}  // namespace
}  // namespace klamm::conformance

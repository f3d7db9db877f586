// ShareAcknowledge, key 79.

#include "base/format.h"
#include "conformance/api/share_groups.h"
#include "support/fixtures/record_batches.h"

namespace klamm::conformance {
namespace {

using ShareAcknowledge = ShareGroups;

TEST_F(ShareAcknowledge, AWrongAcknowledgementChangesNothing) {
  createGroupWithTenRecords();
  ASSERT_THAT(acquire(alice_, /*maxRecords=*/5, RecordLimit), ElementsAre(offsets(0, 4)));
  ASSERT_THAT(acquire(bob_), ElementsAre(offsets(5, 9)));
  EXPECT_EQ(acknowledge(alice_, {accept(0, 1), accept(5, 5)}), ErrorCode::InvalidRecordState);
  EXPECT_EQ(acknowledge(alice_, {accept(3, 4), accept(0, 1)}), ErrorCode::InvalidRequest);
  Session unopened{"alice"};
  EXPECT_EQ(acknowledge(unopened, {accept(0, 4)}), ErrorCode::InvalidShareSessionEpoch);
  EXPECT_EQ(acknowledge(alice_, {release(0, 4)}), ErrorCode::None);
  EXPECT_THAT(acquire(bob_), ElementsAre(offsets(0, 4).onDelivery(2)));
}

TEST_F(ShareAcknowledge, ASecondAcceptSucceedsOnlyBelowTheStartOffset) {
  createGroupWithTenRecords();
  ASSERT_THAT(acquire(alice_), ElementsAre(offsets(0, 9)));
  ASSERT_EQ(acknowledge(alice_, {accept(0, 1), accept(5, 5)}), ErrorCode::None);
  EXPECT_EQ(acknowledge(alice_, {accept(0, 1)}), ErrorCode::None);
  EXPECT_EQ(acknowledge(alice_, {accept(5, 5)}), ErrorCode::InvalidRecordState);
  EXPECT_EQ(describeShareOffsets().lag, 7);
}

TEST_F(ShareAcknowledge, APartitionMayBeNamedSeveralTimes) {
  using Request = protocol::ShareAcknowledgeRequest;
  const auto send = [this](const std::vector<Request::AcknowledgementBatch>& entries) {
    auto request = nextRequest<Request>(alice_);
    request.isRenewAck = true;
    for (const auto& batch : entries)
      request.topics[0].partitions.push_back({.partitionIndex = 0, .acknowledgementBatches = {batch}});
    return alice_.connection.call(request, /*version=*/2).responses.at(0).partitions.at(0).errorCode;
  };
  createGroupWithTenRecords();
  ASSERT_THAT(acquire(alice_), ElementsAre(offsets(0, 9)));
  EXPECT_EQ(send({accept(6, 7), renew(0, 9), {2, 3, {Accept, Reject}}, accept(6, 7)}), ErrorCode::None);
  // Kafka applies only the last entry: see docs/deviations.md.
  EXPECT_EQ(describeShareOffsets().lag, isKafka() ? 8 : 6);
  EXPECT_EQ(send({accept(0, 1), release(1, 1)}), isKafka() ? ErrorCode::None : ErrorCode::InvalidRecordState);
  EXPECT_EQ(send({accept(0, 0)}), ErrorCode::None);
}

TEST_F(ShareAcknowledge, OneEntryMayNameARenewedRecordAgain) {
  createGroupWithTenRecords();
  ASSERT_THAT(acquire(alice_), ElementsAre(offsets(0, 9)));
  EXPECT_EQ(acknowledge(alice_, {renew(3, 3), renew(3, 3), accept(3, 3)}), ErrorCode::None);
  EXPECT_EQ(describeShareOffsets().lag, 9);
}

TEST_F(ShareAcknowledge, ARenewedLockExpiresAfterItsNewDuration) {
  createGroupWithTenRecords();
  ASSERT_THAT(acquire(alice_), ElementsAre(offsets(0, 9)));
  // A renewal takes the current duration. A shorter one shows its effect without a race.
  configure("share.record.lock.duration.ms", "1000");
  ASSERT_EQ(acknowledge(alice_, {renew(3, 3)}), ErrorCode::None);
  EXPECT_THAT(acquire(bob_), ElementsAre(offsets(3, 3).onDelivery(2)));
  EXPECT_EQ(acknowledge(alice_, {accept(3, 3)}), ErrorCode::InvalidRecordState);
  EXPECT_EQ(acknowledge(alice_, {accept(4, 9)}), ErrorCode::None);
}

class DeadLetters : public ShareGroups {
 protected:
  DeadLetters() {
    createTopic(client_, letters_, 1);
    configure(kTopicResource, letters_, "errors.deadletterqueue.group.enable", "true");
    configure("errors.deadletterqueue.topic.name", letters_);
    createGroupWithTenRecords();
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
    return formatted(
        " [{0}topic={1}] [{0}partition=0] [{0}offset=3] [{0}group={2}] [{0}delivery.count={3}] [{0}message={4}]",
        "__dlq.errors.", topic_, group_, deliveries, message);
  }

  const std::string letters_ = uniqueName("dlq.conformance");
};

TEST_F(DeadLetters, HaveOnlyHeadersByDefault) {
  ASSERT_THAT(acquire(alice_), ElementsAre(offsets(0, 9)));
  ASSERT_EQ(acknowledge(alice_, {{1, 3, {Gap, Accept, Reject}}}), ErrorCode::None);
  EXPECT_EQ(firstLetter(), "~=~" + headers(1, "Offset rejected by client."));
  EXPECT_TRUE(eventually([&] { return describeShareOffsets().lag == 7; }));
}

TEST_F(DeadLetters, CanCopyARecordThatReachedTheDeliveryLimit) {
  configure("errors.deadletterqueue.copy.record.enable", "true");
  configure("share.delivery.count.limit", "2");
  for (const Delivered& range : {offsets(0, 9), offsets(3, 3).onDelivery(2)}) {
    ASSERT_THAT(acquire(alice_), ElementsAre(range));
    ASSERT_EQ(acknowledge(alice_, {release(3, 3)}), ErrorCode::None);
  }
  EXPECT_EQ(firstLetter(), "key=value" + headers(2, "Offset delivery count exceeded the threshold."));
}

TEST_F(DeadLetters, AreDroppedIfTheTopicDoesNotAllowThem) {
  configure(kTopicResource, letters_, "errors.deadletterqueue.group.enable", "false");
  ASSERT_THAT(acquire(alice_), ElementsAre(offsets(0, 9)));
  ASSERT_EQ(acknowledge(alice_, {reject(0, 9)}), ErrorCode::None);
  EXPECT_TRUE(eventually([&] { return describeShareOffsets().lag == 0; }));
  EXPECT_EQ(fetchLetters().highWatermark, 0);
}

}  // namespace
}  // namespace klamm::conformance

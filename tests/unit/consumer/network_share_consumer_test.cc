#include <gmock/gmock.h>
#include <klamm/prometheus.h>
#include <poll.h>

#include <functional>
#include <stdexcept>

#include "share_fixture.h"
#include "support/fixtures/context_probe.h"
#include "support/fixtures/hex.h"
#include "support/fixtures/kafka_batches.h"
#include "support/fixtures/state_chart.h"

namespace klamm::consumer {
namespace {

class ShareConsumerTest : public ShareFixture {
 protected:
  /// Starts a consumer whose deserializer calls `fail` for the record at offset 1.
  void startWithBadRecord(const Config& config, std::function<void()> fail) {
    struct Failing final : Deserializer<std::string_view> {
      std::string_view deserialize(const DeserializationContext&, BytesView bytes) override {
        if (asText(bytes) == valueAt(1)) fail();
        return asText(bytes);
      }
      std::function<void()> fail;
    };
    const auto deserializer = std::make_shared<Failing>();
    deserializer->fail = std::move(fail);
    start(config, {.valueDeserializer = deserializer});
  }
  /// Starts a consumer with max.poll.records=2, and runs it until its first fetch after a throttle is pending.
  void startPaced() {
    start(Config().set("max.poll.records", 2));
    assign({0});
    network.take<Fetch>().respond({.throttleTimeMs = 100});
    poll();
    for (int seconds = 0; hasNoPendingRequest() && seconds < 120; seconds += 5) waitFiveSeconds();
  }
  void waitFiveSeconds() {
    loop.advance(Millis(5000));
    assign({0});
  }
  /// Starts a consumer of five partitions, each on its own broker. Returns the limit in each broker's first fetch.
  Lines limitsAtFiveBrokers(const Config& config) {
    start(config);
    for (const int node : {3, 4, 5}) network.learn({{.id = node, .host = "more", .port = 9092, .rack = {}}});
    metadata.setTopic("t", {1, 2, 3, 4, 5}, 0, kId);
    assign({0, 1, 2, 3, 4});
    Lines limits;
    while (const auto call = network.find<Fetch>()) {
      const auto version = network.version(call.node, Fetch::kApiKey).value_or(2).value();
      EXPECT_LE(call.options().minVersion, version);
      EXPECT_EQ(call.request.batchSize, call.request.maxRecords);
      const bool isStrict = version >= 2 && call.request.shareAcquireMode == 1;
      limits.push_back(formatted("{} {}", isStrict ? "at most" : "about", call.request.maxRecords));
    }
    return limits;
  }
};

// ---- records --------------------------------------------------------------------------------------------------------

TEST_F(ShareConsumerTest, FreesSpareBuffersWhenOnlyEmptyResponsesArrive) {
  const klamm::test::ContextProbe probe;
  startAndPollThreeRecords();
  for (int second = 0; second < 10; ++second) {
    EXPECT_FALSE(probe.isFreed());
    EXPECT_EQ(poll(), "");
    if (second == 5) assign({0});
    respondToFetch();
    loop.advance(Millis(1001));
  }
  EXPECT_TRUE(probe.isFreed());
}

TEST_F(ShareConsumerTest, SkipsUnacquiredRecordsAndAcknowledgesMarkersAndHolesAsGaps) {
  start();
  assign({0});
  respondToFetch(joined({makeBatch({.count = 5}), makeMarker(5, 7, /*commit=*/true), makeBatch({.baseOffset = 8})}),
                 {{1, 1, 1}, {3, 3, 1}, {4, 9, 2}});
  EXPECT_EQ(poll(), "1 3 4(delivery 2) 8(delivery 2)");
  EXPECT_EQ(poll(), "");
  EXPECT_EQ(respondToFetch(makeMarker(10, 7, /*commit=*/true), {{10, 10, 1}}),
            "epoch 1, accept 1-1, accept 3-4, gap 5-7, accept 8-8, gap 9-9");
  EXPECT_EQ(poll(), "");
  EXPECT_EQ(respondToFetch(), "epoch 2, gap 10-10");
}

TEST_F(ShareConsumerTest, AsksForWholeBatchesForAWhileAfterAThrottleHasWithheldRecords) {
  start(Config().set("max.poll.records", 2));
  assign({0});
  const auto isStrict = [this](std::int32_t throttleMs) {
    auto call = network.find<Fetch>();
    call.respond({.throttleTimeMs = throttleMs});
    poll();
    EXPECT_EQ(call.request.maxWaitMs > 0, call.request.shareAcquireMode == 1);
    return call.request.shareAcquireMode == 1;
  };
  int seconds = 0;
  const auto pollLater = [&] {
    waitFiveSeconds();
    seconds += 5;
    poll();
  };
  EXPECT_TRUE(isStrict(100));
  while (hasNoPendingRequest() && seconds < 120) pollLater();
  EXPECT_GE(seconds, 45) << "the withheld records are still locked, or the quota is used up";
  ASSERT_LE(seconds, 105);
  while (seconds < 700 && (hasNoPendingRequest() || !isStrict(0))) pollLater();
  EXPECT_GE(seconds, 600);
  EXPECT_LE(seconds, 630);
}

TEST_F(ShareConsumerTest, ASlowWorkerKeepsTheLocksOfWholeBatchesAfterAThrottle) {
  startPaced();
  respondToFetch(joined({makeBatch({.count = 5}), makeBatch({.baseOffset = 5, .count = 2})}), {{0, 6, 1}});
  EXPECT_EQ(poll(), "0 1");
  EXPECT_EQ(poll(), "2 3");
  EXPECT_EQ(respondToAcknowledge(), "epoch 2, accept 0-1");
  EXPECT_TRUE(hasNoPendingRequest()) << "a quick worker needs no renewal";

  waitFiveSeconds();
  EXPECT_EQ(poll(), "4 5");
  EXPECT_EQ(respondToAcknowledge(), "epoch 3, renew 4-6");
  EXPECT_EQ(respondToAcknowledge(), "epoch 4, accept 2-3");
  EXPECT_EQ(poll(), "6");
  EXPECT_EQ(results, (Lines{"0,1 NONE", "2,3 NONE"}));
}

TEST_F(ShareConsumerTest, ARefusedRenewalOfWholeBatchesFailsNoAcknowledgement) {
  startPaced();
  respondToFetch(makeBatch({.count = 3}), {{0, 2, 1}});
  waitFiveSeconds();
  EXPECT_EQ(poll(), "0 1");
  EXPECT_EQ(poll(), "2");
  EXPECT_EQ(respondToAcknowledge(ErrorCode::InvalidRecordState), "epoch 2, renew 0-2");
  EXPECT_EQ(respondToAcknowledge(), "epoch 3, accept 0-1");
  EXPECT_EQ(poll(), "");
  EXPECT_EQ(results, Lines{"0,1 NONE"});
  EXPECT_THAT(warnings, ::testing::Not(::testing::HasSubstr("lock")));
}

TEST(HeldRecords, RecordsThatAreNotRenewedGoFirst) {
  std::vector<AcquiredPartition> arrived;
  for (const Acquisition& from : {Acquisition{.name = {"t", 0}, .pacedAt = TimePoint()}, Acquisition{.name = {"t", 1}}})
    arrived.emplace_back(from, makeBatch({.count = 2}), std::vector<AcquiredPartition::Range>{{0, 1, 1}}, true, 1000);
  HeldRecords held;
  held.add(arrived);
  detail::FetchedRecords out;
  EXPECT_TRUE(held.take(2, out, nullptr));
  ASSERT_EQ(out.partitions.size(), 1U);
  EXPECT_EQ(out.partitions[0].partition->partition, 1);
}

TEST_F(ShareConsumerTest, AcquiresOnlyForAPollThatFindsNothing) {
  start(Config().set("max.poll.records", 2));
  assign({0});
  respondToFetch();
  loop.advance(Millis(2000));
  EXPECT_TRUE(hasNoPendingRequest()) << "nobody has polled since the empty response";
  poll();
  respondToFetch(joined({makeBatch({.count = 3}), makeBatch({.baseOffset = 3})}), {{0, 3, 1}});
  EXPECT_EQ(poll(), "0 1 2");
  EXPECT_EQ(poll(), "3");
  EXPECT_EQ(respondToAcknowledge(), "epoch 2, accept 0-2");
  commit();
  respondToAcknowledge();
  loop.advance(Millis(2000));
  EXPECT_TRUE(hasNoPendingRequest());
}

TEST_F(ShareConsumerTest, ReleasesARecordThatCannotBeDeserializedAndLosesNoNeighbour) {
  startWithBadRecord({}, [] { throw std::runtime_error("bad"); });
  assign({0, 1});
  respondToFetch(makeBatch({.baseOffset = 7}), {{7, 7, 1}});
  respondToFetch(makeBatch({.count = 3}), {{1, 2, 1}});
  EXPECT_EQ(poll(), "7");
  EXPECT_EQ(poll(), "SERIALIZATION_FAILED");
  EXPECT_EQ(respondToAcknowledge(), "epoch 1, accept 7-7");
  EXPECT_EQ(poll(), "2");
  EXPECT_EQ(respondToAcknowledge(), "epoch 1, release 1-1");
}

TEST_F(ShareConsumerTest, KeepsARecordDuringARegistryOutageAndLetsTheApplicationRejectABadOne) {
  ErrorCode failure = ErrorCode::RegistryUnavailable;
  startWithBadRecord(explicitMode(), [&] { throwError(failure); });
  assign({0});
  respondToFetch(makeBatch({.count = 3}), {{1, 2, 1}});
  EXPECT_EQ(poll(), "REGISTRY_UNAVAILABLE");
  failure = ErrorCode::SerializationFailed;
  EXPECT_EQ(poll(), "SERIALIZATION_FAILED");
  acknowledge(1, AcknowledgeType::Reject);
  EXPECT_EQ(poll(), "2");
  EXPECT_EQ(respondToAcknowledge(), "epoch 1, reject 1-1");
}

TEST_F(ShareConsumerTest, ReleasesARecordOfAnotherType) {
  startWithBadRecord(explicitMode(), [] { throwError(ErrorCode::SchemaMismatch); });
  assign({0});
  respondToFetch(makeBatch({.count = 3}), {{1, 2, 1}});
  EXPECT_EQ(poll(), "SCHEMA_MISMATCH");
  EXPECT_EQ(poll(), "2");
  EXPECT_EQ(respondToAcknowledge(), "epoch 1, release 1-1");
}

TEST_F(ShareConsumerTest, RejectsABatchWithAWrongChecksumAndReleasesATruncatedOne) {
  start();
  assign({0});
  const Buffer good = makeBatch({.baseOffset = 1, .count = 2});
  const Buffer bad = joined({good.slice(0, good.size() - 1), Buffer::copyOf(asBytes("?"))});
  respondToFetch(joined({makeBatch({}), bad, makeBatch({.baseOffset = 3}), makeBatch({.baseOffset = 4}).slice(0, 30)}),
                 {{0, 4, 1}});
  for (const char* expected : {"0", "CORRUPT_MESSAGE", "3", "CORRUPT_MESSAGE", ""}) EXPECT_EQ(poll(), expected);
  EXPECT_EQ(respondToAcknowledge(), "epoch 1, accept 0-0") << "the application had not heard of the damage yet";
  EXPECT_EQ(respondToAcknowledge(), "epoch 2, reject 1-2, accept 3-3, release 4-4");
}

TEST_F(ShareConsumerTest, ABatchThatTheFetchSizeCutOffAfterAGapIsNoDamage) {
  start(Config().set("check.crcs", false));
  assign({0});
  const Buffer cut = makeBatch({.baseOffset = 9}).slice(0, 30);
  respondToFetch(joined({makeMarker(0, 7, /*commit=*/true), cut}), {{0, 0, 1}});
  ASSERT_EQ(poll(), "");
  const Buffer original = makeBatch({.baseOffset = 1});
  const Buffer compacted =
      joined({original.slice(0, 23), fromHex("00000007"), original.slice(27)});  // its last offset delta
  EXPECT_EQ(respondToFetch(joined({compacted, cut}), {{1, 8, 1}}), "epoch 1, gap 0-0");
  EXPECT_EQ(poll(), "1");
  ASSERT_EQ(poll(), "");
  EXPECT_EQ(respondToFetch(), "epoch 2, accept 1-1, gap 2-8");
}

TEST_F(ShareConsumerTest, ReadsMessagesInTheOldFormats) {
  start();
  assign({0});
  for (const auto hex : {record::golden::kV0None, record::golden::kV1Gzip}) {
    respondToFetch(fromHex(hex), {{101, 105, 1}});
    EXPECT_EQ(consumer->poll(Millis(0)).count(), 2U);
    commit();
    EXPECT_THAT(respondToAcknowledge(), ::testing::EndsWith(", accept 101-101, gap 102-104, accept 105-105"));
    poll();
  }
}

TEST_F(ShareConsumerTest, SurvivesOverlappingAndEndlessRanges) {
  start();
  assign({0});
  respondToFetch(makeBatch({.count = 3}), {{1, INT64_MAX, 2}, {INT64_MIN, 1, -1}, {9, 2, 1}});
  EXPECT_EQ(poll(), "0 1 2(delivery 2)");
  poll();
  respondToFetch();
  poll();
  EXPECT_EQ(results, Lines{"0,1,2 NONE"});
}

TEST_F(ShareConsumerTest, TheNextPollAcceptsOnlyTheReachedRecordsAndReturnsTheOthers) {
  start();
  assign({0});
  respondToFetch(makeBatch({.count = 4}), {{0, 3, 1}});
  for (const auto& record : consumer->poll(Millis(0))) {
    if (record.offset == 1) break;
  }
  EXPECT_EQ(poll(), "2 3");
  EXPECT_EQ(respondToAcknowledge(), "epoch 1, accept 0-1");
  EXPECT_EQ(poll(), "");
  EXPECT_EQ(respondToFetch(), "epoch 2, accept 2-3");
}

TEST_F(ShareConsumerTest, ACommitInsideTheLoopAcceptsOnlyTheReachedRecords) {
  start();
  assign({0});
  respondToFetch(makeBatch({.count = 4}), {{0, 3, 1}});
  for (const auto& record : consumer->poll(Millis(0))) {
    if (record.offset == 2) break;
    commit();
    EXPECT_EQ(respondToAcknowledge(), formatted("epoch {0}, accept {1}-{1}", record.offset + 1, record.offset));
  }
  commit();
  EXPECT_EQ(respondToAcknowledge(), "epoch 3, accept 2-2");
  EXPECT_EQ(poll(), "3");
}

TEST_F(ShareConsumerTest, ReturnsTheRecordsOfADroppedAsyncPollAgain) {
  start();
  assign({0});
  respondToFetch(makeBatch({.count = 2}), {{0, 1, 1}});
  {
    detail::SharedResult dropped;
    EXPECT_TRUE(backend->poll(Millis(0), dropped, {.isAsync = true}));
    EXPECT_EQ(dropped->fetched.count, 2U);
  }
  EXPECT_EQ(poll(), "0 1");
  EXPECT_TRUE(hasNoPendingRequest());
}

TEST_F(ShareConsumerTest, ACommitLeavesTheRecordsThatAsioHasNotHandedOverYet) {
  start();
  assign({0});
  respondToFetch(makeBatch({.count = 2}), {{0, 1, 1}});
  {
    detail::SharedResult dropped;
    EXPECT_TRUE(backend->poll(Millis(0), dropped, {.isAsync = true}));
    consumer->commitAsync();
    consumer->commitWithRetries({});
  }
  ASSERT_EQ(poll(), "0 1");
  EXPECT_TRUE(hasNoPendingRequest());
  commit();
  EXPECT_EQ(respondToAcknowledge(), "epoch 1, accept 0-1");
}

TEST_F(ShareConsumerTest, TheDescriptorIsReadableOnlyWhenAPollHasWork) {
  loop.advance(systemClock().now() - loop.now());  // the descriptor's timer uses the real clock
  start(explicitMode());
  pollfd watched{consumer->readyDescriptor(), POLLIN, 0};
  assign({0});
  EXPECT_EQ(::poll(&watched, 1, 0), 0);
  for (const Ranges& ranges : {Ranges(), Ranges{{0, 0, 1}}}) {  // an empty response needs a poll too, to fetch again
    respondToFetch(makeBatch({}), ranges);
    EXPECT_EQ(::poll(&watched, 1, 10'000), 1);
    if (!poll().empty()) acknowledge(0, AcknowledgeType::Renew);
    poll();
    EXPECT_EQ(::poll(&watched, 1, 0), 0);
  }
  respondToAcknowledge();
  EXPECT_EQ(::poll(&watched, 1, 10'000), 1);
}

TEST_F(ShareConsumerTest, WithoutAModeAllBrokersGetAStrictPartOfTheLimit) {
  EXPECT_EQ(limitsAtFiveBrokers(Config().set("max.poll.records", 12)),
            (Lines{"at most 3", "at most 3", "at most 2", "at most 2", "at most 2"}));
}

TEST_F(ShareConsumerTest, WithoutAModeKafka41GetsJavasRequestAndTheOthersAtLeastOneRecord) {
  network.setVersion(2, Fetch::kApiKey, /*version=*/1);
  EXPECT_EQ(limitsAtFiveBrokers(Config().set("max.poll.records", 3)),
            (Lines{"at most 1", "about 3", "at most 1", "at most 1", "at most 1"}));
}

TEST_F(ShareConsumerTest, AnExplicitBatchOptimizedIsObeyed) {
  EXPECT_EQ(limitsAtFiveBrokers(Config().set("share.acquire.mode", "batch_optimized")), Lines(5, "about 500"));
}

TEST_F(ShareConsumerTest, ASurplusWaitsForTheNextPoll) {
  start(Config().set("max.poll.records", 1));
  assign({0, 1});
  respondToFetch(makeBatch({.count = 3}), {{0, 0, 1}});
  respondToFetch(makeBatch({.count = 3}), {{2, 2, 1}});
  EXPECT_EQ(poll(), "0");
  EXPECT_EQ(poll(), "2") << "releasing it would use up a delivery";
  EXPECT_EQ(respondToAcknowledge(), "epoch 1, accept 0-0");
  EXPECT_TRUE(hasNoPendingRequest());
}

TEST_F(ShareConsumerTest, TheLastLeaderGetsTheWholeLimitBack) {
  start();
  assign({0, 1});
  auto first = network.take<Fetch>();
  const auto second = network.take<Fetch>();
  EXPECT_EQ(first.request.maxRecords, 250);
  metadata.setTopic("t", {1, 1}, 1, kId);
  first.respond({});
  poll();
  EXPECT_EQ(network.take<Fetch>().request.maxRecords, 500);
}

TEST_F(ShareConsumerTest, WithARecordLimitTheBrokersTakeTurns) {
  start(Config().set("share.acquire.mode", "record_limit"));
  assign({0, 1});
  auto first = network.take<Fetch>();
  auto opening = network.take<Fetch>();
  EXPECT_EQ(std::pair(first.request.maxRecords, opening.request.maxRecords), std::pair(500, 0));
  EXPECT_EQ(first.options().minVersion, 2) << "version 1 would ignore the mode";
  opening.respond({});
  first.respond({});
  for (const int node : {2, 1}) {
    poll();
    ASSERT_EQ(network.pending().size(), 1U);
    EXPECT_EQ(network.pending().front().node, node);
    respondToFetch();
  }
}

TEST_F(ShareConsumerTest, BacksOffAfterAPartitionErrorAndThrowsOnlyALastingOne) {
  start();
  assign({0});
  respondToFetch({}, {}, ErrorCode::NotLeaderOrFollower);
  EXPECT_EQ(poll(), "");
  EXPECT_TRUE(hasNoPendingRequest());
  EXPECT_EQ(metadata.updatesRequested, 1);
  loop.advance(Millis(100));
  respondToFetch({}, {}, ErrorCode::TopicAuthorizationFailed);
  EXPECT_EQ(poll(), "TOPIC_AUTHORIZATION_FAILED");
}

// ---- acknowledgements -----------------------------------------------------------------------------------------------

TEST_F(ShareConsumerTest, ExplicitModeNeedsOneOutcomeForEachRecord) {
  startAndPollThreeRecords(explicitMode());
  acknowledge(1, AcknowledgeType::Release);
  acknowledge(1, AcknowledgeType::Reject);
  EXPECT_EQ(poll(), "ILLEGAL_STATE");
  commit();
  EXPECT_EQ(respondToAcknowledge(), "epoch 1, reject 1-1");
  for (const std::int64_t offset : {-1, 1, 3}) EXPECT_THROW(acknowledge(offset), IllegalStateException);
  EXPECT_THROW(acknowledge(0, kGap), IllegalArgumentException);
  acknowledge(2);
  acknowledge(0);
  EXPECT_EQ(poll(), "");
  EXPECT_EQ(respondToFetch(), "epoch 2, accept 0-0, accept 2-2");
}

TEST_F(ShareConsumerTest, ALateRenewalReplacesNoOutcomeAndAFailedOneDropsItsRecord) {
  startAndPollThreeRecords(explicitMode());
  acknowledge(0);
  for (const std::int64_t offset : {0, 1, 2}) acknowledge(offset, AcknowledgeType::Renew);
  EXPECT_EQ(poll(), "");
  EXPECT_EQ(respondToAcknowledge(), "epoch 1, accept 0-0, renew 1-2");
  EXPECT_TRUE(hasNoPendingRequest()) << "new records would wait while their locks expire";
  EXPECT_EQ(poll(), "1 2");
  EXPECT_EQ(consumer->acquisitionLockTimeoutMs(), Millis(20'000));
  for (const std::int64_t offset : {1, 2}) acknowledge(offset, AcknowledgeType::Renew);
  poll();
  respondToAcknowledge(ErrorCode::InvalidRecordState);
  EXPECT_EQ(poll(), "");
  EXPECT_EQ(respondToFetch(), "epoch 3");
  EXPECT_THAT(warnings, ::testing::HasSubstr("share.record.lock.duration.ms"));
}

TEST_F(ShareConsumerTest, ARenewalThatKafka41CannotTakeLeavesTheSessionOpen) {
  startAndPollThreeRecords(explicitMode());
  acknowledge(0, AcknowledgeType::Renew);
  commit();
  auto call = network.take<Acknowledge>();
  EXPECT_EQ(call.options().minVersion, 2);
  call.fail(ErrorCode::UnsupportedVersion);
  EXPECT_EQ(committed, ErrorCode::UnsupportedVersion);
  acknowledge(1);
  commit();
  EXPECT_EQ(respondToAcknowledge(), "epoch 1, accept 1-1");
}

TEST_F(ShareConsumerTest, ALostSessionFailsEachAcknowledgementOnceAndTheNextSessionGetsNone) {
  startAndPollThreeRecords(explicitMode());
  for (const std::int64_t offset : {0, 1}) {  // one in flight, and one queued
    acknowledge(offset);
    commit();
  }
  network.take<Acknowledge>().fail(ErrorCode::NetworkException);
  acknowledge(2);
  poll();
  EXPECT_EQ(respondToFetch(makeBatch({.count = 3}), {{0, 2, 2}}), "epoch 0");
  EXPECT_EQ(poll(), "0(delivery 2) 1(delivery 2) 2(delivery 2)");
  EXPECT_TRUE(hasNoPendingRequest());
  EXPECT_EQ(results, (Lines{"0 NETWORK_EXCEPTION", "1 NETWORK_EXCEPTION", "2 NETWORK_EXCEPTION"}));
  EXPECT_THAT(toPrometheus(consumer->metrics()),
              ::testing::ContainsRegex("kafka_consumer_share_fetch_manager_acknowledgements_error_total[^ ]* 3\n"));
}

TEST_F(ShareConsumerTest, AcknowledgementsGoToTheOldLeaderWhoseSessionThenCloses) {
  startAndPollThreeRecords();
  metadata.setTopic("t", {2, 2}, 1, kId);
  EXPECT_TRUE(hasNoPendingRequest()) << "closing the session would release the records";
  poll();
  EXPECT_EQ(respondToAcknowledge(ErrorCode::NotLeaderOrFollower), "epoch 1, accept 0-2");
  EXPECT_EQ(respondToFetch(), "epoch 0");
  EXPECT_EQ(respondToAcknowledge(), "epoch -1");
  poll();
  EXPECT_EQ(results, Lines{"0,1,2 NOT_LEADER_OR_FOLLOWER"});
}

TEST_F(ShareConsumerTest, AcknowledgesARevokedPartitionWithoutFetchingItAgain) {
  startAndPollThreeRecords();
  metadata.setTopic("t", {1, 1}, 1, kId);
  loop.advance(Millis(5000));
  assign({1});
  poll();
  EXPECT_EQ(respondToAcknowledge(), "epoch 1, accept 0-2");
  const Fetch next = network.take<Fetch>().request;
  EXPECT_EQ(next.forgottenTopicsData.at(0).partitions, std::vector{0});
  EXPECT_EQ(next.topics.at(0).partitions.at(0).partitionIndex, 1);
}

TEST_F(ShareConsumerTest, ACommitRetriesUntilItsTimeoutAndTheCallbackGetsTheLateResult) {
  startAndPollThreeRecords();
  commit(Millis(500));
  respondToAcknowledge(ErrorCode::CoordinatorNotAvailable);
  EXPECT_TRUE(hasNoPendingRequest());
  loop.advance(Millis(500));
  EXPECT_EQ(committed, ErrorCode::RequestTimedOut);
  EXPECT_EQ(respondToAcknowledge(), "epoch 2, accept 0-2");
  poll();
  EXPECT_EQ(results, Lines{"0,1,2 NONE"});
}

TEST_F(ShareConsumerTest, ARetriedAcknowledgementTravelsAlone) {
  startAndPollThreeRecords(explicitMode());
  acknowledge(1);
  consumer->commitAsync();
  loop.runPosted();
  respondToAcknowledge(ErrorCode::CoordinatorNotAvailable);  // but the broker has applied it
  acknowledge(0);
  acknowledge(2);
  consumer->commitAsync();
  loop.advance(Millis(1000));
  ASSERT_EQ(respondToAcknowledge(ErrorCode::InvalidRecordState), "epoch 2, accept 1-1");
  EXPECT_EQ(respondToAcknowledge(), "epoch 3, accept 0-0, accept 2-2");
  poll();
  EXPECT_EQ(results, (Lines{"1 INVALID_RECORD_STATE", "0,2 NONE"}));
}

TEST_F(ShareConsumerTest, AResponseThatOmitsThePartitionConfirmsNothing) {
  startAndPollThreeRecords();
  commit();
  network.take<Acknowledge>().respond({});
  EXPECT_EQ(committed, ErrorCode::InvalidRecordState);
}

TEST_F(ShareConsumerTest, TheCallbackCannotCallTheConsumerAndItsExceptionIsLogged) {
  startAndPollThreeRecords();
  consumer->setAcknowledgementCommitCallback([this](const auto&, const auto&) { consumer->commitAsync(); });
  commit();
  respondToAcknowledge();
  EXPECT_EQ(poll(), "");
  EXPECT_THAT(warnings, ::testing::HasSubstr("must not call its share consumer"));
}

// ---- closing --------------------------------------------------------------------------------------------------------

TEST_F(ShareConsumerTest, ClosingAcceptsNothingByItself) {
  startAndPollThreeRecords();
  beginClose();
  EXPECT_EQ(poll(), "");
  EXPECT_EQ(respondToAcknowledge(), "epoch -1");
  EXPECT_EQ(assign({}).memberEpoch, -1);
  EXPECT_EQ(poll(), "");
  EXPECT_EQ(results, Lines{"closed"});
  EXPECT_EQ(poll(), "CLOSED");
}

TEST_F(ShareConsumerTest, APollThatIsWokenHasAcceptedTheLastRecords) {
  startAndPollThreeRecords();
  consumer->wakeup();
  EXPECT_EQ(poll(), "WAKEUP");
  beginClose();
  EXPECT_EQ(respondToAcknowledge(), "epoch 1, accept 0-2");
  EXPECT_EQ(respondToAcknowledge(), "epoch -1");
}

TEST_F(ShareConsumerTest, ASilentLeaderDelaysNeitherTheLeaveNorTheEndOfAClose) {
  startAndPollThreeRecords();
  commit();
  beginClose();
  loop.advance(Millis(2000));
  EXPECT_EQ(assign({}).memberEpoch, -1);
  loop.advance(Millis(28'000));
  poll();
  EXPECT_EQ(committed, ErrorCode::Closed);
  EXPECT_EQ(results, (Lines{"0,1,2 CLOSED", "closed"}));
}

// ---- membership -----------------------------------------------------------------------------------------------------

TEST_F(ShareConsumerTest, HeartbeatsComeQuicklyOnlyUntilTheFirstAssignment) {
  start();
  assign({});
  loop.advance(Millis(50));
  EXPECT_FALSE(assign({0}).subscribedTopicNames);
  loop.advance(Millis(4999));
  EXPECT_FALSE(network.find<Heartbeat>());
}

TEST_F(ShareConsumerTest, AFencedMemberJoinsAgainAndKeepsItsLocks) {
  startAndPollThreeRecords();
  loop.advance(Millis(5000));
  assign({}, ErrorCode::FencedMemberEpoch);
  loop.advance(Millis(200));
  const Heartbeat join = assign({0});
  EXPECT_EQ(join.memberEpoch, 0);
  EXPECT_EQ(join.subscribedTopicNames, Lines{"t"});
  poll();
  EXPECT_EQ(respondToFetch(), "epoch 1, accept 0-2");
}

TEST_F(ShareConsumerTest, AMemberThatStopsPollingLeavesUntilItsNextPoll) {
  startAndPollThreeRecords(Config().set("max.poll.interval.ms", 1000));
  loop.advance(Millis(1000));
  EXPECT_EQ(assign({}).memberEpoch, -1);
  loop.advance(Millis(60'000));
  EXPECT_TRUE(hasNoPendingRequest());
  poll();
  EXPECT_EQ(assign({0}).memberEpoch, 0);
}

TEST_F(ShareConsumerTest, ANewSubscriptionEndsTheErrorsOfTheOldOneWithoutAPoll) {
  start();
  assign({}, ErrorCode::TopicAuthorizationFailed);
  EXPECT_EQ(poll(), "TOPIC_AUTHORIZATION_FAILED");
  consumer->subscribe({"allowed"});
  loop.advance(Millis(1000));
  EXPECT_EQ(assign({}).subscribedTopicNames, Lines{"allowed"}) << "otherwise each poll finds a new error first";
}

TEST_F(ShareConsumerTest, APollThrowsAFatalErrorAndTheNextTriesAgain) {
  start();
  assign({}, ErrorCode::UnsupportedVersion);
  assign({}, ErrorCode::UnsupportedVersion);
  loop.advance(Millis(60'000));
  EXPECT_EQ(poll(), "UNSUPPORTED_VERSION");
  EXPECT_TRUE(hasNoPendingRequest());
  EXPECT_EQ(poll(), "");
  EXPECT_EQ(assign({0}).memberEpoch, 0);
}

TEST_F(ShareConsumerTest, NeedsAGroupAndRefusesTheKeysOfConsumerGroups) {
  Config config = Config().set("bootstrap.servers", "one");
  EXPECT_THROW(Reader{config}, InvalidGroupIdException);
  config.set("group.id", "g").set("auto.offset.reset", "earliest");
  EXPECT_THAT([&] { Reader{config}; },
              ::testing::ThrowsMessage<ConfigException>(::testing::HasSubstr("share.auto.offset.reset")));
}

TEST_F(ShareConsumerTest, TheStatesOfARecordMatchTheChart) {
  EXPECT_TRUE(test::chartMatches(AcquiredPartition::kStates, "libclient/src/consumer/share/acquired_partition.h"));
}

TEST_F(ShareConsumerTest, WithARecordLimitABusyBrokerMissesItsTurn) {
  start(Config().set("share.acquire.mode", "record_limit"));
  assign({0, 1});
  auto first = network.take<Fetch>();
  auto slow = network.take<Fetch>();
  first.respond({});
  poll();
  EXPECT_EQ(network.pending().size(), 1U);
  slow.respond({});
}

TEST_F(ShareConsumerTest, ADeniedTopicCausesNoStormOfRefreshesAndExceptions) {
  start();
  assign({0});
  const int before = metadata.updatesRequested;
  metadata.setError("t", ErrorCode::TopicAuthorizationFailed);
  EXPECT_EQ(poll(), "TOPIC_AUTHORIZATION_FAILED");
  EXPECT_EQ(metadata.updatesRequested, before);
}

}  // namespace
}  // namespace klamm::consumer

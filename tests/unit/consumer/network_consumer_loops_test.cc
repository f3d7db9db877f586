// What the consumer does for consumeTransformProduce() and ParallelConsumer.

#include "consumer_fixture.h"

namespace klamm::consumer {
namespace {

using namespace std::chrono_literals;
using Offsets = std::vector<std::int64_t>;

OffsetMap heldResets(ConsumerFixture& fixture) { return valueOrThrow(fixture.backend->heldResets()); }

TEST(HeldResets, APartitionWaitsForTheCommitOfEachResetWhileOthersAreRead) {
  ConsumerFixture fixture;
  fixture.broker.append(kT0, 2);
  fixture.broker.append(kT1, 1);
  fixture.broker.committed[kT1] = {.offset = 0};
  ASSERT_TRUE(fixture.backend->assign({kT0, kT1}));
  ASSERT_TRUE(fixture.backend->holdForTransactions(/*holds=*/true));
  EXPECT_EQ(fixture.poll(), Offsets{0});
  fixture.broker.append(kT0, 1);
  fixture.expireFetches();
  EXPECT_EQ(fixture.poll(), Offsets{});
  const OffsetMap first{{kT0, {.offset = 2}}};
  EXPECT_EQ(heldResets(fixture), first);
  ASSERT_TRUE(fixture.backend->releaseResets(first));
  ASSERT_TRUE(fixture.backend->assign({kT0}));
  EXPECT_EQ(fixture.poll(), Offsets{});
  fixture.expireFetches();
  EXPECT_EQ(fixture.poll(), Offsets{2});

  fixture.broker.append(kT0, 4);
  fixture.broker.fetchError = ErrorCode::OffsetOutOfRange;
  fixture.run();
  EXPECT_EQ(fixture.poll(), Offsets{});
  ASSERT_TRUE(fixture.backend->releaseResets(first));  // a late result for the first reset
  EXPECT_EQ(heldResets(fixture), (OffsetMap{{kT0, {.offset = 7}}}));
}

TEST(HeldResets, AResetFromBeforeTheLoopIsHeldUntilTheLoopEnds) {
  ConsumerFixture fixture(earliest());
  fixture.broker.append(kT0, 1);
  ASSERT_TRUE(fixture.backend->assign({kT0}));
  fixture.prefetch();
  ASSERT_TRUE(fixture.backend->holdForTransactions(/*holds=*/true));
  EXPECT_EQ(fixture.poll(), Offsets{});
  EXPECT_EQ(heldResets(fixture), (OffsetMap{{kT0, {.offset = 0}}}));
  ASSERT_TRUE(fixture.backend->holdForTransactions(/*holds=*/false));
  fixture.expireFetches();
  EXPECT_EQ(fixture.poll(), Offsets{0});
}

TEST(HeldResets, AResetEndsAWaitingPoll) {
  ConsumerFixture fixture;
  ASSERT_TRUE(fixture.backend->assign({kT0}));
  ASSERT_TRUE(fixture.backend->holdForTransactions(/*holds=*/true));
  fixture.clock.tick = 1s;
  const TimePoint begun = fixture.clock.now();
  detail::FetchedRecords out;
  EXPECT_TRUE(fixture.backend->poll(100s, out));
  EXPECT_LT(fixture.clock.now() - begun, 100s);
  EXPECT_EQ(heldResets(fixture).size(), 1U);
}

TEST(Session, CountsFromWhenTheLastAcceptedHeartbeatWasSent) {
  ConsumerFixture fixture;
  ASSERT_TRUE(fixture.backend->subscribe({"t"}, {}));
  fixture.poll();
  const BootTime joined = fixture.clock.bootTime();
  fixture.broker.heartbeat = ErrorCode::CoordinatorLoadInProgress;
  fixture.advance(3s);
  EXPECT_EQ(ParallelAccess(*fixture.backend).sessionRenewedAt(), joined);
  fixture.broker.silent = true;
  fixture.advance(3s);
  fixture.broker.silent = false;
  fixture.clock.advance(1s);
  fixture.broker.respondToPending(fixture.network);
  EXPECT_EQ(ParallelAccess(*fixture.backend).sessionRenewedAt(), joined + 6s);
}

}  // namespace
}  // namespace klamm::consumer

#include "producer/accumulator/memory_pool.h"

#include <gtest/gtest.h>

#include <optional>
#include <thread>

namespace klamm::producer {
namespace {

using std::chrono_literals::operator""h;
using std::chrono_literals::operator""ms;

const TimePoint kFarAway = systemClock().now() + 1h;

/// Spins until `count` threads are waiting.
void awaitWaiting(const MemoryPool& pool, std::size_t count) {
  while (pool.waiting() < count) std::this_thread::yield();
}

TEST(MemoryPool, KeepsNoChunksWhileIdle) {
  constexpr std::size_t kChunk = 100'000;
  const auto pool = std::make_shared<MemoryPool>(10 * kChunk);
  auto late = pool->overdraw(kChunk);
  (void)pool->overdraw(kChunk);
  pool->freeSpares();
  late = {};
  EXPECT_EQ(pool->unused(), 0U);
  (void)pool->overdraw(kChunk);
  EXPECT_EQ(pool->unused(), kChunk);
}

TEST(MemoryPool, MemoryCountsUntilItsLastOwnerReleasesIt) {
  const auto pool = std::make_shared<MemoryPool>(100);
  {
    auto memory = pool->take(60, MemoryPool::kNoWait);
    ASSERT_TRUE(memory);
    EXPECT_EQ(pool->available(), 40);
    const std::shared_ptr<std::byte> socket = std::move(memory->bytes);
    const auto copy = pool->overdraw(70);
    EXPECT_EQ(pool->available(), -30);
  }
  EXPECT_EQ(pool->available(), 100);
}

TEST(MemoryPool, AClaimWaitsInLineAndCountsUntilItIsDestroyed) {
  const auto pool = std::make_shared<MemoryPool>(100);
  std::optional<MemoryPool::Reservation> first(std::in_place, *pool, 60), second(std::in_place, *pool, 50);
  MemoryPool::Reservation third(*pool, 10);
  EXPECT_TRUE(first->isGranted());
  EXPECT_FALSE(second->isGranted() || third.isGranted() || pool->take(1, MemoryPool::kNoWait));
  second.reset();
  EXPECT_TRUE(third.isGranted());
  EXPECT_EQ(pool->available(), 30);
  first.reset();
  EXPECT_EQ(pool->available(), 90);
}

TEST(MemoryPool, DistinguishesExhaustedMemoryFromOversizedRecord) {
  const auto pool = std::make_shared<MemoryPool>(100);
  const auto memory = pool->take(95, MemoryPool::kNoWait);
  EXPECT_EQ(pool->take(10, MemoryPool::kNoWait).error().code(), ErrorCode::BufferExhausted);
  EXPECT_EQ(pool->take(10, systemClock().now() + 1ms).error().code(), ErrorCode::BufferExhausted);
  EXPECT_EQ(pool->take(101, MemoryPool::kNoWait).error().code(), ErrorCode::MessageTooLarge);
}

TEST(MemoryPool, ServesInArrivalOrderEvenWhenALaterOneNeedsLess) {
  const auto pool = std::make_shared<MemoryPool>(100);
  auto held = pool->take(90, MemoryPool::kNoWait);
  std::vector<int> order;
  Mutex mutex;
  const auto waitFor = [&](std::size_t bytes, int name) {
    auto memory = pool->take(bytes, kFarAway);
    ASSERT_TRUE(memory);
    const MutexLock lock(mutex);
    order.push_back(name);
  };
  std::thread large(waitFor, 30, 1);
  awaitWaiting(*pool, 1);
  std::thread small(waitFor, 5, 2);
  awaitWaiting(*pool, 2);
  EXPECT_EQ(pool->available(), 10) << "the 5-byte request fits, but should wait its turn";
  held->bytes.reset();
  large.join();
  small.join();
  EXPECT_EQ(order.size(), 2U);
  EXPECT_EQ(pool->available(), 100);
}

TEST(MemoryPool, AWaiterThatGivesUpUnblocksLaterOnes) {
  const auto pool = std::make_shared<MemoryPool>(100);
  const auto held = pool->take(90, MemoryPool::kNoWait);
  std::thread large([&] { EXPECT_FALSE(pool->take(50, systemClock().now() + 50ms)); });
  awaitWaiting(*pool, 1);
  EXPECT_TRUE(pool->take(5, kFarAway));
  large.join();
}

TEST(MemoryPool, WaiterGetsFreeMemoryBelowWakeupThreshold) {
  const auto pool = std::make_shared<MemoryPool>(1'000'000);
  const auto held = pool->take(999'000, MemoryPool::kNoWait);
  auto little = pool->take(1000, MemoryPool::kNoWait);
  std::thread waiter([&] { EXPECT_TRUE(pool->take(1000, kFarAway)); });
  awaitWaiting(*pool, 1);
  little->bytes.reset();
  waiter.join();
}

TEST(MemoryPool, ANonBlockingCallerGetsFreeMemoryWhileAWaiterIsStillAsleep) {
  const auto pool = std::make_shared<MemoryPool>(1'000'000);
  const auto held = pool->take(960'000, MemoryPool::kNoWait);
  auto little = pool->take(40'000, MemoryPool::kNoWait);
  std::thread waiter([&] { EXPECT_TRUE(pool->take(1000, kFarAway)); });
  awaitWaiting(*pool, 1);
  little->bytes.reset();
  EXPECT_TRUE(pool->take(1000, systemClock().now()));
  waiter.join();
}

TEST(MemoryPool, EvictsUnusedChunksOfOtherSizes) {
  const auto pool = std::make_shared<MemoryPool>(1000);
  {
    const auto small = pool->overdraw(100);
    const auto large = pool->overdraw(600);
  }
  EXPECT_EQ(pool->unused(), 700U);
  const auto first = pool->take(450, MemoryPool::kNoWait);
  const auto second = pool->take(250, MemoryPool::kNoWait);
  EXPECT_EQ(pool->unused(), 100U) << "unused chunks should fit in the remaining 300 bytes";
}

TEST(MemoryPool, CloseFailsAllWaiters) {
  const auto pool = std::make_shared<MemoryPool>(100);
  const auto held = pool->take(100, MemoryPool::kNoWait);
  std::thread waiter([&] { EXPECT_EQ(pool->take(50, kFarAway).error().code(), ErrorCode::Closed); });
  awaitWaiting(*pool, 1);
  pool->close();
  waiter.join();
  EXPECT_EQ(pool->take(1, kFarAway).error().code(), ErrorCode::Closed);
}

TEST(MemoryPool, DoesNotReuseMemoryThatIsStillHeld) {
  const auto pool = std::make_shared<MemoryPool>(100);
  record::BatchMemory memory = pool->overdraw(10);
  const std::byte* address = memory.bytes.get();
  const std::shared_ptr<std::byte> socket = memory.bytes;
  memory = {};
  EXPECT_NE(pool->overdraw(10).bytes.get(), address) << "should not reuse memory that is still held";
}

TEST(MemoryPool, ReusesMostRecentlyReleasedChunkOfSuitableSize) {
  const auto pool = std::make_shared<MemoryPool>(1000);
  const std::byte* first = nullptr;
  const std::byte* last = nullptr;
  const std::byte* large = nullptr;
  {
    const auto a = pool->overdraw(10);
    const auto b = pool->overdraw(10);
    const auto c = pool->overdraw(100);
    first = a.bytes.get();
    last = b.bytes.get();
    large = c.bytes.get();
  }
  const auto small = pool->overdraw(10);
  EXPECT_EQ(small.bytes.get(), first) << "should reuse the most recently released memory";
  EXPECT_EQ(small.capacity, 10U);
  const auto other = pool->overdraw(100);
  EXPECT_EQ(other.bytes.get(), large);
  EXPECT_EQ(pool->overdraw(10).bytes.get(), last);
}

}  // namespace
}  // namespace klamm::producer

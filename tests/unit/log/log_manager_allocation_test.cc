#include <gtest/gtest.h>

#include "log/log_manager.h"
#include "support/fakes/inline_executor.h"
#include "support/fakes/manual_clock.h"
#include "support/fakes/memory_disk.h"
#include "support/process/allocations.h"

namespace klamm::broker::log {
namespace {

TEST(LogManagerMemory, DeletedTopicsLeaveNothing) {
  klamm::test::MemoryDisk disk;
  klamm::test::ManualClock clock;
  klamm::test::InlineExecutor worker;
  const auto random = seededRandom(1);
  const auto manager = LogManager::open({.disk = &disk,
                                         .directories = {"/data"},
                                         .clock = &clock,
                                         .random = random.get(),
                                         .workerAt = sharedWorker(worker)})
                           .value();
  ASSERT_TRUE(manager->beginUse());
  const auto createAndDelete = [&](std::uint64_t first, std::uint64_t end) {
    for (std::uint64_t number = first; number < end; ++number) {
      const TopicPartition partition{std::to_string(number), 0};
      ASSERT_TRUE(manager->openLog(partition, Uuid{1, number}, {}));
      ASSERT_TRUE(manager->remove(partition));
    }
    ASSERT_TRUE(manager->saveCheckpointsNow());
  };
  createAndDelete(0, 10);
  const klamm::test::MemoryWatch watch;
  createAndDelete(10, 510);
  EXPECT_LT(watch.held(), 2000U);
}

}  // namespace
}  // namespace klamm::broker::log

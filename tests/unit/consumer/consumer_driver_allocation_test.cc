// Tests a consumer whose I/O thread runs out of memory.

#include <gtest/gtest.h>
#include <klamm/consumer.h>

#include "support/fixtures/starving_config.h"

namespace klamm {
namespace {

using test::failsFatally;

TEST(EngineAllocations, FailureOnTheIoThreadEndsTheBlockedCallAndLaterOnes) {
  for (int after = 0; after < 60; ++after) {
    Consumer<std::string, std::string> consumer(test::starvingConfig(after).set("group.id", "g"));
    const auto poll = [&] {
      consumer.subscribe({"t"});
      static_cast<void>(consumer.poll(std::chrono::seconds(20)));
    };
    const auto lookUp = [&] { static_cast<void>(consumer.committed({{"t", 0}})); };
    EXPECT_TRUE(after % 2 == 0 ? failsFatally(poll) : failsFatally(lookUp)) << after;
    EXPECT_TRUE(failsFatally([&] { consumer.subscribe({"u"}); })) << after;
    consumer.close();
  }
}

}  // namespace
}  // namespace klamm

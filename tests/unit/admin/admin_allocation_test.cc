// Tests an admin client whose I/O thread runs out of memory.

#include <gtest/gtest.h>
#include <klamm/admin.h>

#include "support/fixtures/starving_config.h"

namespace klamm {
namespace {

using test::failsFatally;

TEST(AdminAllocations, FailureOnTheIoThreadEndsPendingAndLaterCalls) {
  for (int after = 0; after < 60; ++after) {
    Admin admin(test::starvingConfig(after));
    auto topics = admin.listTopics();
    auto deleted = admin.deleteTopics({"t"});
    EXPECT_TRUE(failsFatally([&] { topics.get(); })) << after;
    EXPECT_TRUE(failsFatally([&] { deleted.all.get(); })) << after;
    EXPECT_TRUE(failsFatally([&] { admin.listTopics().get(); })) << after;
  }
}

}  // namespace
}  // namespace klamm

#include "base/check.h"

#include <gtest/gtest.h>

#include <cstdlib>

namespace klamm {
namespace {

TEST(CheckDeathTest, AbortsATestAndNamesTheCondition) {
  const int highWatermark = 7, logEnd = 5;
  KLAMM_CHECK(logEnd <= highWatermark);
  EXPECT_DEATH(KLAMM_CHECK(highWatermark <= logEnd), "check_test.cc:[0-9]+: highWatermark <= logEnd");
}

TEST(CheckDeathTest, LogsAndContinuesInProduction) {
  const auto production = [] {
    ::unsetenv("KLAMM_ABORT_ON_BUG");
    KLAMM_CHECK(1 + 1 == 3);
    std::_Exit(0);
  };
  EXPECT_EXIT(production(), ::testing::ExitedWithCode(0), "check failed");
}

}  // namespace
}  // namespace klamm

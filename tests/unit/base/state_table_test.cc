#include "base/state_table.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>

#include "support/fixtures/state_chart.h"

namespace klamm {
namespace {

enum class Door { Open, Closed, Broken };

///     Open         -> Closed    someone pushes the door
///     Open, Closed -> Broken    someone kicks it
constexpr StateTable<Door, 3> kDoor("Door", {{Door::Open, "Open", {Door::Closed, Door::Broken}},
                                             {Door::Closed, "Closed", {Door::Broken}},
                                             {Door::Broken, "Broken", {}}});
constexpr const char* kThisFile = "tests/unit/base/state_table_test.cc";

TEST(StateTable, AllowsListedTransitionsAndSelfTransitions) {
  Door door = Door::Open;
  kDoor.move(door, Door::Closed);
  kDoor.move(door, Door::Closed);
  EXPECT_EQ(kDoor.name(door), "Closed");
}

TEST(StateTableDeathTest, AnIllegalTransitionAbortsATest) {
  EXPECT_DEATH(kDoor.check(Door::Broken, Door::Open), "illegal transition of Door from Broken to Open");
}

TEST(StateTableDeathTest, IllegalTransitionIsLoggedButAppliedInProduction) {
  const auto production = [] {
    ::unsetenv("KLAMM_ABORT_ON_BUG");
    Door door = Door::Broken;
    kDoor.move(door, Door::Open);
    std::_Exit(door == Door::Open ? 0 : 1);
  };
  EXPECT_EXIT(production(), ::testing::ExitedWithCode(0), "illegal transition of Door from Broken to Open");
}

TEST(StateTable, AChartMatchesOnlyItsOwnTable) {
  EXPECT_TRUE(test::chartMatches(kDoor, kThisFile));
  const StateTable<Door, 3> other("Door", {{Door::Open, "Open", {Door::Closed, Door::Broken}},
                                           {Door::Closed, "Closed", {Door::Open}},
                                           {Door::Broken, "Broken", {}}});
  const auto result = test::chartMatches(other, kThisFile);
  EXPECT_FALSE(result);
  EXPECT_THAT(result.message(),
              ::testing::EndsWith("only in the table: Closed -> Open\nonly in the chart: Closed -> Broken"));
}

}  // namespace
}  // namespace klamm

#include "conformance/differential/requests/runner.h"

#include <gtest/gtest.h>
#include <klamm/broker/embedded.h>

#include "conformance/differential/requests/topics.h"
#include "support/fixtures/slowdown.h"

namespace klamm::differential {
namespace {

/// Two Klamm brokers. A test can make one of them behave differently.
class RunnerTest : public ::testing::Test {
 protected:
  static Broker describe(broker::Embedded& embedded, const std::string& name) {
    return {.name = name,
            .port = embedded.port(),
            .kill = [&embedded] { embedded.kill(); },
            .start = [&embedded] { embedded.restart(); }};
  }
  static Step write(std::int32_t partition, std::size_t records = 1) {
    return {"write " + std::to_string(partition), [=](Peer& peer) {
              produce(peer, "t", partition, makeBatch(std::vector<std::int64_t>(records, 1'000), 1), /*version=*/9);
            }};
  }

  broker::Embedded first_ = broker::Embedded::start();
  broker::Embedded second_ = broker::Embedded::start();
  Broker ours_ = describe(first_, "one");
  Broker theirs_ = describe(second_, "other");
  const Step create_{"create", [](Peer& peer) { createTopic(peer, "t", 2); }, true};
};

TEST_F(RunnerTest, FindsNoDifferenceBetweenEqualBrokers) {
  for (const Suite& suite : {groupsSuite(), sessionsSuite(), timesSuite()}) {
    for (std::uint64_t seed = 1; seed <= static_cast<std::uint64_t>(20 / kSlowdown); ++seed) {
      const auto random = seededRandom(seed);
      Runner runner(ours_, theirs_, suite.name + std::to_string(seed));
      const Outcome outcome = runner.run(suite, suite.makeSteps(*random));
      EXPECT_GT(outcome.responses, 0U);
      EXPECT_FALSE(outcome.difference) << suite.name << " " << seed << "\n"
                                       << outcome.difference->ours << "\n"
                                       << outcome.difference->kafkas;
    }
  }
}

TEST_F(RunnerTest, WaitsForAResponseBeforeTheNextStep) {
  Runner runner(ours_, theirs_, "waits");
  EXPECT_EQ(runner.run({}, {create_, write(0)}).responses, 1U);
}

TEST_F(RunnerTest, ShrinksASequenceToTheStepsThatMakeTheDifference) {
  const Step mutant{"mutant", [](Peer& peer) {
                      if (peer.broker() == "other") write(1).run(peer);
                      peer.note("written");
                    }};
  const std::vector<Step> steps{create_, write(0), write(0, 3), write(1), mutant, write(0), write(1, 2), write(0)};
  Runner runner(ours_, theirs_, "mutant");
  const Outcome outcome = runner.run({}, steps);
  ASSERT_TRUE(outcome.difference);
  const auto [shortest, difference] = runner.shrink({}, steps, *outcome.difference);
  ASSERT_EQ(shortest.size(), 2U);
  EXPECT_EQ(shortest.back().text, "mutant");
  EXPECT_NE(difference.ours, difference.kafkas);
}

TEST_F(RunnerTest, ShowsAResponseFromOnlyOneBroker) {
  const Step half{"half", [](Peer& peer) {
                    if (peer.broker() == "other") peer.note("a response");
                  }};
  Runner runner(ours_, theirs_, "half");
  const Outcome outcome = runner.run({}, {half});
  ASSERT_TRUE(outcome.difference);
  EXPECT_EQ(outcome.difference->ours, "no response yet");
}

}  // namespace
}  // namespace klamm::differential

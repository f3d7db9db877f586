#include "system/chaos/call_case.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <set>

#include "support/net/fault_proxy/fault_proxy.h"

namespace klamm::chaos {
namespace {

using std::chrono_literals::operator""ms;
using ::testing::Contains;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

/// A broker that accepts and never answers.
class SilentWorld final : public CallWorld {
 public:
  SilentWorld() : proxy_({}) { proxy_.setMode(test::FaultProxy::Mode::Silent); }
  std::string bootstrap(BrokerCondition) const override { return proxy_.address(); }
  void setCondition(BrokerCondition, bool) override {}

 private:
  test::FaultProxy proxy_;
};

std::size_t indexOf(const std::vector<std::string>& calls, const std::string& name) {
  const auto at = std::find(calls.begin(), calls.end(), name);
  EXPECT_NE(at, calls.end()) << name;
  return static_cast<std::size_t>(at - calls.begin());
}

CallCase interrupted(ClientKind client, std::size_t call) {
  return {.seed = 2,
          .client = client,
          .call = call,
          .condition = BrokerCondition::Silent,
          .interrupted = true,
          .interruptAfter = 20ms};
}

/// Sets the mutant and shortens the timeouts so that it shows quickly.
CallCase mutated(CallCase one, Mutant what) {
  one.mutant = what;
  one.longTimeout = 700ms;
  one.slack = 200ms;
  return one;
}

TEST(CallCases, AcceptsATimelyWakeup) {
  SilentWorld world;
  for (const char* call : {"poll", "listTopics", "nothing"}) {
    EXPECT_THAT(runCase(interrupted(ClientKind::Consumer, indexOf(consumerCalls(), call)), world).failures, IsEmpty())
        << call;
  }
}

TEST(CallCases, DetectsALostWakeup) {
  SilentWorld world;
  for (const char* call : {"poll", "committed", "endOffsets", "listTopics"}) {
    const auto report =
        runCase(mutated(interrupted(ClientKind::Consumer, indexOf(consumerCalls(), call)), Mutant::LostWakeup), world);
    EXPECT_THAT(report.failures, Contains(HasSubstr("the limit is 20"))) << call;
    EXPECT_THAT(report.failures, Contains(HasSubstr("neither the call nor the next one saw the wakeup()"))) << call;
  }
}

TEST(CallCases, DetectsALostWakeupIfTheCallDoesNotBlock) {
  SilentWorld world;
  const auto report = runCase(
      mutated(interrupted(ClientKind::Consumer, indexOf(consumerCalls(), "nothing")), Mutant::LostWakeup), world);
  EXPECT_THAT(report.failures, Contains(HasSubstr("neither the call nor the next one saw the wakeup()")));
}

TEST(CallCases, DetectsALateCloseDuringAnotherCall) {
  SilentWorld world;
  const std::size_t call = indexOf(adminCalls(), "listTopics");
  EXPECT_THAT(runCase(interrupted(ClientKind::Admin, call), world).failures, IsEmpty());
  const auto report = runCase(mutated(interrupted(ClientKind::Admin, call), Mutant::LateClose), world);
  EXPECT_THAT(report.failures, Contains(HasSubstr("listTopics took")));
  EXPECT_THAT(report.failures, Contains(HasSubstr("close() by another thread took")));
}

TEST(CallCases, AnInterruptedCallCannotPassByTimingOut) {
  for (std::uint64_t seed = 1; seed <= 1000; ++seed) {
    const CallCase one = caseOf(seed);
    if (one.interrupted)
      EXPECT_GT(one.given(), one.allowed() + one.slack) << seed;
    else
      EXPECT_EQ(one.given(), one.allowed()) << seed;
  }
}

TEST(CallCases, ConsecutiveSeedsCoverEveryPairOnce) {
  std::set<std::size_t> pairs;
  for (std::uint64_t seed = 1; seed <= pairCount(); ++seed) pairs.insert(pairOf(caseOf(seed)));
  EXPECT_EQ(pairs.size(), pairCount());
  EXPECT_EQ(*pairs.rbegin(), pairCount() - 1);
}

TEST(CallCases, TheShortFormCoversEveryCallAndNetworkCondition) {
  std::set<std::size_t> calls;
  std::set<BrokerCondition> conditions;
  for (std::uint64_t seed = 1; seed <= 150; ++seed) {
    const CallCase one = caseOf(seed);
    calls.insert(pairOf(one) / 8);
    conditions.insert(one.condition);
  }
  EXPECT_EQ(calls.size(), producerCalls().size() + consumerCalls().size() + adminCalls().size());
  EXPECT_EQ(conditions.size(), 8U);
}

}  // namespace
}  // namespace klamm::chaos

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
class SilentEnvironment final : public CallEnvironment {
 public:
  SilentEnvironment() : proxy_({}) { proxy_.setMode(test::FaultProxy::Mode::Silent); }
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
CallCase mutated(CallCase callCase, Mutant what) {
  callCase.mutant = what;
  callCase.longTimeout = 700ms;
  callCase.slack = 200ms;
  return callCase;
}

TEST(CallCases, AcceptsATimelyWakeup) {
  SilentEnvironment environment;
  for (const char* call : {"poll", "listTopics", "nothing"}) {
    EXPECT_THAT(runCase(interrupted(ClientKind::Consumer, indexOf(consumerCalls(), call)), environment).failures,
                IsEmpty())
        << call;
  }
}

TEST(CallCases, DetectsALostWakeup) {
  SilentEnvironment environment;
  for (const char* call : {"poll", "committed", "endOffsets", "listTopics"}) {
    const auto report = runCase(
        mutated(interrupted(ClientKind::Consumer, indexOf(consumerCalls(), call)), Mutant::LostWakeup), environment);
    EXPECT_THAT(report.failures, Contains(HasSubstr("the limit is 20"))) << call;
    EXPECT_THAT(report.failures, Contains(HasSubstr("neither the call nor the next one saw the wakeup()"))) << call;
  }
}

TEST(CallCases, DetectsALostWakeupIfTheCallDoesNotBlock) {
  SilentEnvironment environment;
  const auto report = runCase(
      mutated(interrupted(ClientKind::Consumer, indexOf(consumerCalls(), "nothing")), Mutant::LostWakeup), environment);
  EXPECT_THAT(report.failures, Contains(HasSubstr("neither the call nor the next one saw the wakeup()")));
}

TEST(CallCases, DetectsALateCloseDuringAnotherCall) {
  SilentEnvironment environment;
  const std::size_t call = indexOf(adminCalls(), "listTopics");
  EXPECT_THAT(runCase(interrupted(ClientKind::Admin, call), environment).failures, IsEmpty());
  const auto report = runCase(mutated(interrupted(ClientKind::Admin, call), Mutant::LateClose), environment);
  EXPECT_THAT(report.failures, Contains(HasSubstr("listTopics took")));
  EXPECT_THAT(report.failures, Contains(HasSubstr("close() by another thread took")));
}

TEST(CallCases, AnInterruptedCallCannotPassByTimingOut) {
  for (std::uint64_t seed = 1; seed <= 1000; ++seed) {
    const CallCase callCase = caseOf(seed);
    if (callCase.interrupted)
      EXPECT_GT(callCase.given(), callCase.allowed() + callCase.slack) << seed;
    else
      EXPECT_EQ(callCase.given(), callCase.allowed()) << seed;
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
    const CallCase callCase = caseOf(seed);
    calls.insert(pairOf(callCase) / 8);
    conditions.insert(callCase.condition);
  }
  EXPECT_EQ(calls.size(), producerCalls().size() + consumerCalls().size() + adminCalls().size());
  EXPECT_EQ(conditions.size(), 8U);
}

}  // namespace
}  // namespace klamm::chaos

#include "explore/explorer.h"

#include <gtest/gtest.h>
#include <klamm/exceptions.h>

#include <functional>

namespace klamm::explore {
namespace {

using Texts = std::vector<std::string>;

RecordedRequest produce(const std::string& client, const std::string& topic = "t") {
  return {.api = "Produce", .clientId = client, .topics = {topic}};
}

Requests numbered(Requests requests) {
  std::int64_t number = 0;
  for (RecordedRequest& request : requests) request.number = ++number;
  return requests;
}

Texts planOf(const Requests& first, const Requests& second, const Selection& selection = {.faults = {"reject"}}) {
  Texts texts;
  for (const Fault& fault : makePlan(numbered(first), numbered(second), selection, {"t"}).faults)
    texts.push_back(Fault::parse(fault.text()).text());
  return texts;
}

TEST(Planner, TakesTheFirstTwoRequestsAndTheLastThatBothRunsHaveSent) {
  const Requests six(6, produce("a"));
  EXPECT_EQ(planOf(six, Requests(5, produce("a"))),
            (Texts{"reject Produce#1 client=a", "reject Produce#2 client=a", "reject Produce#5 client=a"}));
  EXPECT_EQ(planOf(six, six, {.all = true, .faults = {"reject"}}).size(), 6U);
}

TEST(Planner, ReachesARareTopicInTheMiddle) {
  Requests requests(7, produce("a"));
  requests[3] = produce("a", "dead");
  EXPECT_EQ(planOf(requests, requests).at(2), "reject Produce#1 client=a topic=dead");
}

TEST(Planner, CountsWithoutNamesThatAreGeneratedOrHaveSpaces) {
  EXPECT_EQ(planOf({produce("a1", "x1"), produce("b c", "y1")}, {produce("a2", "x2"), produce("b c", "y2")}),
            (Texts{"reject Produce#1", "reject Produce#2"}));
}

TEST(Planner, ReachesAGeneratedClientAmongTheRequestsOfAnother) {
  const auto run = [](const char* name) { return Requests{produce("a"), produce("a"), produce(name), produce("a")}; };
  EXPECT_EQ(planOf(run("pay-1"), run("pay-2")).at(2), "reject Produce#3");
}

TEST(Planner, EvictsOnlyAfterAJoinAndLeavesTheTestsOwnFaultsAlone) {
  const Requests requests{produce("a"), {.api = "JoinGroup"}, produce("a"), {.api = "EndTxn", .fault = "hold-request"}};
  EXPECT_EQ(planOf(requests, requests, {.faults = {"evict"}}), Texts{"evict Produce#2 client=a"});
}

TEST(Planner, GivesEachSeriesOneLongFaultEvenIfTwoShareTheirRequests) {
  const Requests requests(4, {.api = "Produce", .clientId = "a", .topics = {"t", "u"}});
  EXPECT_EQ(planOf(requests, requests, {.faults = {"reject-long"}}),
            (Texts{"reject-long Produce#1 client=a topic=u", "reject-long Produce#1 client=a topic=t"}));
}

TEST(Planner, KillsTheLeaderOnlyOfReplicatedWritesWithAcks1) {
  Requests requests(6, produce("a"));
  requests[3].detail = "acks=1";
  requests.push_back(produce("b", "single"));
  requests.back().detail = "acks=1";
  EXPECT_EQ(planOf(requests, requests, {.faults = {"kill-leader"}}), Texts{"kill-leader Produce#4 client=a"});
}

TEST(Planner, RejectsMalformedFaults) {
  for (const char* text : {"", "evict", "evict 3", "evict Produce", "evict Produce#0", "evict Prod#1", "none Produce#1",
                           "evict Produce#1 client=", "evict Produce#1 node=1", "reject Metadata#1",
                           "reject-long Metadata#1", "kill-leader EndTxn#1"})
    EXPECT_THROW((void)Fault::parse(text), InvalidConfigurationException) << text;
}

/// Explores a program of three requests. `change` gets the outcome of each run with a fault.
Report explored(const std::function<void(const Fault&, Outcome&)>& change) {
  Explorer explorer({.selection = {.faults = {"kill-node", "crash-after"}}, .beforeFault = "again "});
  while (const auto fault = explorer.next()) {
    Outcome outcome{.isReached = fault->kind != FaultKind::None, .history = numbered(Requests(3, produce("it's")))};
    if (outcome.isReached) change(*fault, outcome);
    explorer.finish(*fault, outcome);
  }
  return explorer.report();
}

TEST(Explorer, GroupsEqualFailuresAndCountsTheirRepetitions) {
  int runs = 0;
  const Report report = explored([&](const Fault& fault, Outcome& outcome) {
    ++runs;
    if (runs != 4 && fault.ordinal > 1) outcome.failure = {"the check failed", "\x1b[31mlost\x1b[0m\n"};
  });
  EXPECT_EQ(runs, 5);
  EXPECT_EQ(report.exitCode(), 1);
  ASSERT_EQ(report.findings.size(), 1U);
  for (const char* part : {"| lost\n", "Also fails with: kill-node Produce#3", "Fails in 2 of 3 runs",
                           R"(again 'kill-node Produce#2 client=it'\''s')", "Skipped crashes", "3 runs, 2 failed"})
    EXPECT_NE(report.text().find(part), std::string::npos) << part << " is not in\n" << report.text();
}

TEST(Explorer, NeverCountsAnUnreachedFaultAsPassed) {
  int runs = 0;
  const Report some = explored([&](const Fault& fault, Outcome& outcome) {
    ++runs;
    outcome.isReached = runs > 1 && fault.ordinal < 3;
  });
  EXPECT_TRUE(some.text().ends_with("2 runs, 0 failed, 1 not reached\n")) << some.text();
  EXPECT_EQ(explored([](const Fault&, Outcome& outcome) { outcome.isReached = false; }).exitCode(), 2);
}

TEST(Explorer, BlamesAnIdleServiceOnlyAfterWaitingLonger) {
  const Report report = explored([](const Fault& fault, Outcome& outcome) {
    outcome.stop = StopReason::WhenIdle;
    if (!fault.waitsLonger || fault.ordinal == 3) outcome.failure = {"the check failed"};
  });
  EXPECT_TRUE(report.text().ends_with("3 runs, 1 failed\n")) << report.text();
  EXPECT_NE(report.json().find("it was idle with lag"), std::string::npos) << report.json();
}

TEST(Explorer, ExploresNothingIfTheCheckNeedsWhatLookedLikeAChangelog) {
  Explorer explorer({});
  const Outcome waited{.history = {produce("a")}, .changelogs = {"t"}};
  for (const Fault& fault : {explorer.next().value(), explorer.next().value()}) explorer.finish(fault, waited);
  const Fault again = explorer.next().value();
  EXPECT_EQ(again.changelogs, Topics{"t"});
  explorer.finish(again, {.failure = {"the check failed"}});
  EXPECT_EQ(explorer.report().exitCode(), 2);
}

TEST(Explorer, SaysAfterAPassWhatTheRunsHaveNotTried) {
  const Report report = explored([](const Fault& fault, Outcome& outcome) {
    outcome.isReached = fault.ordinal < 3;
    outcome.history.insert(outcome.history.end(), {{.api = "Metadata"}, produce("it's", "dead")});
  });
  EXPECT_EQ(report.untried,
            (Texts{"APIs without a fault: Metadata.", "Requests left out: 1 of 3 Produce.",
                   "Faults left out: lose-request, lose-response, reject, crash-before, crash-after, reject-long, "
                   "crash-in-hang.",
                   "The writes to dead, which only followed a fault.",
                   "Longer faults: the longest lasted for one request."}));
}

TEST(Finding, ShowsEveryEventAndTellsAnEvictionFromAnExit) {
  Outcome outcome{.isReached = true, .history = Requests(99, produce("a")), .faultDuration = kLongFault};
  outcome.history[0].fault = "fail-request";
  outcome.history[40] = {.api = "LeaveGroup", .group = "g"};
  outcome.events = {{.time = 1, .text = "the rejections end"}};
  for (std::size_t i = 80; i < outcome.history.size(); ++i) outcome.history[i].time = 2;
  const auto text = [&] { return Report{.findings = {{Fault::parse("reject-long Produce#1"), outcome}}}.text(); };
  for (const char* part :
       {"evicted from group g", "(30 more)", "group g   <== loses", "** the rejections end", "(17 more)"})
    EXPECT_NE(text().find(part), std::string::npos) << part << " is not in\n" << text();
  outcome.faultDuration = Millis(100);
  EXPECT_EQ(text().find("evict"), std::string::npos) << text();
}

TEST(Explorer, DoesNotPassIfALaterSetupFails) {
  const Report report = explored([](const Fault& fault, Outcome& outcome) {
    if (fault.ordinal == 2) outcome.error = {"the setup failed"};
  });
  EXPECT_EQ(report.runs, 1);
  EXPECT_EQ(report.exitCode(), 2);
}

}  // namespace
}  // namespace klamm::explore

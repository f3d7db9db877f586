// The web console's timeline, chart history and page subscriptions.

#include <gmock/gmock.h>

#include "ui/history.h"
#include "ui/page_subscriptions.h"
#include "ui/timeline.h"

namespace klamm::tools::ui {
namespace {

using namespace std::chrono_literals;
using inspect::Snapshot;
using testing::ElementsAre;
using testing::IsEmpty;
using State = inspect::NodeStatus::State;

/// Node 1 leads both partitions of "t", and node 2 follows.
Snapshot healthyCluster() {
  Snapshot snapshot{.controller = 1, .nodes = {{.id = 1, .state = State::Up}, {.id = 2, .state = State::Up}}};
  snapshot.topics.push_back({.name = "t", .id = "first", .rate = 5});
  for (const int partition : {0, 1})
    snapshot.topics[0].partitions.push_back(
        {.partition = partition, .leader = 1, .replicas = {{1, true, 12}, {2, true, 7}}, .highWatermark = 10});
  return snapshot;
}

std::vector<std::string> changeLines(const Snapshot& before, const Snapshot& now) {
  std::vector<std::string> lines;
  for (const Event& event : changesBetween(before, now)) {
    lines.push_back(event.text);
    for (const TopicPartition& partition : event.partitions) lines.back() += " " + partition.toString();
  }
  return lines;
}

TEST(UiTimeline, TellsAFailoverOnceForAllItsPartitions) {
  Snapshot failed = healthyCluster();
  failed.controller = 2;
  failed.nodes[0].state = State::Down;
  auto& partitions = failed.topics[0].partitions;
  for (auto& partition : partitions) partition.replicas[0].isInSync = false;
  partitions[0].leader = 2;
  partitions[1].leader.reset();
  EXPECT_THAT(changeLines(failed, failed), IsEmpty());
  EXPECT_THAT(changeLines(healthyCluster(), failed),
              ElementsAre("Node 1 is down", "Node 2 is the active controller", "Node 1 left the ISR t-0 t-1",
                          "Node 2 replaced node 1 as leader t-0", "No leader after node 1 t-1"));
  failed.topics[0].id = "second";  // a new topic's leader replaces nobody
  EXPECT_THAT(changeLines(failed, healthyCluster()), ElementsAre("Node 1 is up", "Node 1 is the active controller"));
}

TEST(UiTimeline, EpochsRevealElectionsBetweenTwoSnapshots) {
  Snapshot before = healthyCluster();
  before.topics[0].partitions.pop_back();
  before.topics[0].partitions[0].leaderEpoch = 0;
  Snapshot now = healthyCluster();
  for (auto& partition : now.topics[0].partitions) partition.leaderEpoch = 2;
  EXPECT_THAT(changeLines(before, now),
              ElementsAre("Node 1 is the leader of a new epoch t-0", "Node 1 became leader t-1"));
}

TEST(UiTimeline, OrdersLateEventsAndDropsTheOldest) {
  Timeline timeline;
  for (std::int64_t time = 0; time < 1000; ++time) timeline.add({.time = 2 * time});
  timeline.add({.time = 1997, .text = "a restart, which is reported when it ends"});
  ASSERT_EQ(timeline.events().size(), Timeline::kMaxEvents);
  EXPECT_EQ(timeline.events()[1]->time, 1997);
  for (int i = 0; i < 3; ++i) timeline.add({.time = 3000, .partitions = TopicPartitions(Timeline::kMaxPartitions / 2)});
  EXPECT_EQ(timeline.events().size(), 2U);
}

TEST(UiHistory, ASumWithAnUnknownPartIsUnknown) {
  Snapshot snapshot = healthyCluster();
  const Series follower{Series::Kind::ReplicaLag, "first", 2};
  EXPECT_EQ(measure(snapshot).at(follower), 6);
  EXPECT_EQ(measure(snapshot).at({Series::Kind::ReplicaLag, "first", 1}), 0);
  EXPECT_EQ(measure(snapshot).at({Series::Kind::ClusterRate}), 5);
  snapshot.topics[0].partitions[0].replicas[1].logEndOffset.reset();
  snapshot.topics.push_back({.name = "u"});
  EXPECT_FALSE(measure(snapshot).contains(follower));
  EXPECT_FALSE(measure(snapshot).contains({Series::Kind::ClusterRate}));
}

TEST(UiHistory, ARecreatedTopicStartsANewLine) {
  using Point = History::Point;
  const Series first{Series::Kind::TopicRate, "first"};
  const Series second{Series::Kind::TopicRate, "second"};
  History history;
  Snapshot snapshot = healthyCluster();
  history.add(1, measure(snapshot));
  snapshot.topics[0].id = "second";
  history.add(2, measure(snapshot));
  EXPECT_THAT(history.points(first), ElementsAre(Point(1, 5.F), Point(2, std::nullopt)));
  EXPECT_THAT(history.points(second), ElementsAre(Point(1, std::nullopt), Point(2, 5.F)));

  const std::int64_t later = 3 + History::kSpan.count();
  history.add(later, measure(snapshot));
  EXPECT_THAT(history.points(first), IsEmpty());
  EXPECT_THAT(history.points(second), ElementsAre(Point(later, 5.F)));
}

TEST(UiDemand, ReadsOnlyWhatIsInView) {
  const TimePoint start{1h};
  PageSubscriptions subscriptions;
  EXPECT_FALSE(subscriptions.scope(start));
  for (int i = 0; i < 20; ++i) subscriptions.subscribe({.groups = true, .topic = std::to_string(i)}, start + Millis(i));
  const inspect::Scope scope = subscriptions.scope(start + 1s).value();
  EXPECT_TRUE(covers(scope, {.groups = true, .topic = "19"}));
  EXPECT_FALSE(covers(scope, {.topic = "0"}));
  EXPECT_FALSE(covers(scope, {.offsets = true}));
  const inspect::Scope::Names none;
  EXPECT_TRUE(subscriptions.scope(start + 1min) == (inspect::Scope{none, none, none}));
  EXPECT_FALSE(subscriptions.scope(start + 1h));
}

}  // namespace
}  // namespace klamm::tools::ui

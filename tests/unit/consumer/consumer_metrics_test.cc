#include <cmath>
#include <map>
#include <thread>

#include "consumer_fixture.h"

namespace klamm::consumer {
namespace {

using std::chrono_literals::operator""ms;
using std::chrono_literals::operator""s;

class ConsumerMetricsTest : public ::testing::Test {
 protected:
  static ConsumerSettings twoRecordsPerPoll() {
    ConsumerSettings settings;
    settings.reset.kind = ResetPolicy::Kind::Earliest;
    settings.maxPollRecords = 2;
    settings.autoCommit = false;
    return settings;
  }
  /// Reads the metrics on another thread. A partition's number follows the name, as in "records-lag 0".
  std::map<std::string, double> read() {
    Metrics metrics;
    std::thread([&] { metrics = valueOrThrow(fixture.backend->metrics()); }).join();
    std::map<std::string, double> values;
    for (const Metric& metric : metrics)
      values[metric.tags.size() == 1 ? metric.name : metric.name + " " + metric.tags.back().second] = metric.value;
    return values;
  }
  double value(const std::string& name) { return read().at(name); }
  void pollUntilRecords() {
    for (int i = 0; i < 10 && fixture.poll().empty(); ++i) fixture.run();
  }

  ConsumerFixture fixture{twoRecordsPerPoll()};
};

TEST_F(ConsumerMetricsTest, CountsRecordsAndFetches) {
  EXPECT_TRUE(std::isnan(value("fetch-latency-avg")));
  fixture.broker.append(kT0, 4);
  ASSERT_TRUE(fixture.backend->assign({kT0}));
  ASSERT_TRUE(fixture.backend->seek(kT0, {.offset = 2}));
  pollUntilRecords();
  EXPECT_EQ(value("records-consumed-total"), 2);
  EXPECT_GT(value("bytes-consumed-total"), 0);
  EXPECT_EQ(value("records-per-request-avg"), 2 / value("fetch-total"));
  EXPECT_GT(value("fetch-size-avg"), value("bytes-consumed-total"))
      << "the fetch size should include the batch header and two records before the position";
  EXPECT_EQ(value("assigned-partitions"), 1);
}

TEST_F(ConsumerMetricsTest, AStuckConsumerKeepsReportingItsLag) {
  EXPECT_EQ(value("last-poll-seconds-ago"), -1);
  EXPECT_EQ(value("last-heartbeat-seconds-ago"), -1);
  fixture.broker.append(kT0, 10);
  ASSERT_TRUE(fixture.backend->subscribe({"t"}, nullptr));
  pollUntilRecords();
  ASSERT_EQ(fixture.poll().size(), 2U);
  EXPECT_EQ(value("records-lag 0"), 6);
  EXPECT_EQ(value("records-lag-max"), 8);
  for (int i = 0; i < 31; ++i) fixture.advance(3s);
  fixture.advance(1500ms);
  EXPECT_EQ(value("records-lag-max"), 6);
  EXPECT_EQ(value("last-poll-seconds-ago"), 94);
  EXPECT_EQ(value("last-heartbeat-seconds-ago"), 1);
  EXPECT_TRUE(std::isnan(value("fetch-size-max")));
  ASSERT_EQ(fixture.poll().size(), 2U);
  EXPECT_EQ(value("time-between-poll-max"), 94'500);
}

TEST_F(ConsumerMetricsTest, ARebalanceSpansItsFailedAttemptsAndDropsRevokedSeries) {
  fixture.broker.append(kT0, 2);
  fixture.broker.append(kT1, 3);
  const auto listener = std::make_shared<Listener>();
  listener->inRevoked = [&] { EXPECT_EQ(value("assigned-partitions"), 1); };
  ASSERT_TRUE(fixture.backend->subscribe({"t"}, listener));
  pollUntilRecords();
  EXPECT_EQ(value("records-lag 0"), 0);
  fixture.broker.assignment = {kT1};
  fixture.broker.heartbeat = ErrorCode::RebalanceInProgress;
  fixture.broker.joinError = ErrorCode::CoordinatorLoadInProgress;
  fixture.advance(3s);
  EXPECT_TRUE(fixture.poll().empty());
  listener->inRevoked = nullptr;
  fixture.broker.joinError = ErrorCode::None;
  fixture.advance(2s);
  fixture.expireFetches();
  pollUntilRecords();
  EXPECT_EQ(value("rebalance-total"), 2);
  EXPECT_EQ(value("failed-rebalance-total"), 1);
  EXPECT_EQ(value("rebalance-latency-max"), 2000);
  EXPECT_EQ(value("rebalance-latency-avg"), 1000);
  EXPECT_EQ(value("records-lag 1"), 1);
  EXPECT_FALSE(read().contains("records-lag 0"));
}

TEST_F(ConsumerMetricsTest, ACommitIsTimedAndStillReportedAfterClose) {
  ASSERT_TRUE(fixture.backend->assign({kT0}));
  fixture.broker.holdsCommits = true;
  ASSERT_TRUE(fixture.backend->commitAsync(OffsetMap{{kT0, {.offset = 0}}}, nullptr));
  fixture.broker.holdsCommits = false;
  fixture.advance(40ms);
  ASSERT_TRUE(fixture.backend->close(Millis(0)));
  EXPECT_EQ(value("commit-total"), 1);
  EXPECT_EQ(value("commit-latency-max"), 40);
}

}  // namespace
}  // namespace klamm::consumer

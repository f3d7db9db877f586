#include "inspect/record_search.h"

#include <gtest/gtest.h>
#include <klamm/admin.h>
#include <klamm/broker/embedded.h>
#include <klamm/producer.h>

#include <thread>

#include "inspect/topic_reader.h"

namespace klamm::tools::inspect {
namespace {

using namespace std::chrono_literals;
using broker::Embedded;
using broker::Values;

Values valuesOf(const Page& page) {
  Values values;
  for (const FoundRecord& record : page.records) values.push_back(record.value);
  return values;
}

/// Repeats a search as the console does, until a page is as expected.
template <class Predicate>
Page awaitPage(RecordSearcher& searcher, const Search& search, Predicate isExpected) {
  std::string last;
  for (const auto end = std::chrono::steady_clock::now() + 40s; std::chrono::steady_clock::now() < end;) {
    try {
      Page page = searcher.search(search);
      if (isExpected(page)) return page;
      last = testing::PrintToString(std::pair(valuesOf(page), page.notes));
    } catch (const RetriableException& error) {
      last = error.what();
    }
    std::this_thread::sleep_for(20ms);
  }
  throw std::runtime_error("the last search returned " + last);
}

class RecordSearch : public testing::Test {
 protected:
  RecordSearch() { cluster.createTopic("t", {.partitions = 3}); }

  Embedded cluster = Embedded::start();
  RecordSearcher searcher{cluster.clientConfig().merge({{"group.id", "g"},
                                                        {"enable.auto.commit", true},
                                                        {"allow.auto.create.topics", true},
                                                        {"fetch.max.wait.ms", 600s},
                                                        {"fetch.min.bytes", 1'000'000}})};
  Admin admin{cluster.clientConfig()};
  Search search{.topic = "t", .timeout = 40s};
};

TEST_F(RecordSearch, PagesBothWaysPastMarkersAndAbortedRecords) {
  Producer<std::string, std::string> producer{cluster.clientConfig().set("transactional.id", "writer")};
  producer.initTransactions();
  Values committed;
  for (int n = 0; n < 120;) {
    const bool commits = n % 40 == 0;
    producer.beginTransaction();
    for (const int end = n + 20; n < end; ++n) {
      producer.send({.topic = "t", .partition = n % 7 % 3, .timestamp = n, .value = std::to_string(n)}, nullptr);
      if (commits) committed.emplace_back(std::to_string(n));
    }
    producer.flush();
    if (commits)
      producer.commitTransaction();
    else
      producer.abortTransaction();
  }
  search.maxRecords = 7;
  for (const bool isBackward : {true, false}) {
    search.isBackward = isBackward;
    Values found;
    for (Page page; !page.isComplete; search.from = page.next) {
      page = searcher.search(search);
      for (const auto& value : valuesOf(page)) found.insert(isBackward ? found.begin() : found.end(), value);
    }
    EXPECT_EQ(found, committed);
  }
  search = {.topic = "t", .isReadCommitted = false, .maxRecords = 2, .timeout = 40s};
  EXPECT_EQ(valuesOf(searcher.search(search)), (Values{"119", "118"}));
  search.since = 12;
  EXPECT_EQ(valuesOf(searcher.search(search)), (Values{"11", "10"}));
  EXPECT_TRUE(admin.listGroups().get().empty());
}

TEST_F(RecordSearch, FollowsThroughRetentionAndRecreation) {
  search.isBackward = false;
  cluster.produce("t", {"a"}, {.partition = 0});
  search.from = searcher.search(search).next;
  cluster.produce("t", {"b", "c"}, {.partition = 0});
  EXPECT_EQ(valuesOf(searcher.search(search)), (Values{"b", "c"}));
  admin.deleteRecords({{{"t", 0}, {2}}}).all.get();
  EXPECT_EQ(valuesOf(searcher.search(search)), (Values{"c"}));

  admin.deleteTopics({"t"}).all.get();
  cluster.createTopic("t", {.partitions = 1});
  search.from = awaitPage(searcher, search, [](const Page& page) { return page.next.size() == 1; }).next;
  cluster.produce("t", {"new"});
  EXPECT_EQ(valuesOf(searcher.search(search)), (Values{"new"}));
  search.partition = 1;
  EXPECT_THROW(static_cast<void>(searcher.search(search)), std::invalid_argument);
  search.topic = "missing";
  EXPECT_THROW(static_cast<void>(searcher.search(search)), UnknownTopicOrPartitionException);
}

TEST_F(RecordSearch, EndsIfRetentionEmptiesThePartitionAfterTheLookup) {
  cluster.produce("t", {"a", "b"}, {.partition = 0});
  TopicReader reader(cluster.clientConfig());
  ReadPlan plan = reader.plan(search, {30s});
  admin.deleteRecords({{{"t", 0}, {2}}}).all.get();
  EXPECT_TRUE(reader.readPage(search, RecordFilter(search), plan, {30s}).isComplete);
}

TEST(RecordSearchFaults, APausedNodeBecomesANoteAndItsRecordsComeLater) {
  Embedded cluster = Embedded::start({.nodes = 3});
  cluster.createTopic("t", {.partitions = 3, .replicationFactor = 1});
  RecordSearcher searcher(cluster.clientConfig());
  Search search{.topic = "t", .isBackward = false};
  search.from = awaitPage(searcher, search, [](const Page& page) { return page.isComplete; }).next;
  for (int n = 0; n < 3; ++n) cluster.produce("t", {std::to_string(n)}, {.partition = n});
  const int node = cluster.leader("t", 1);
  cluster.pause(node);
  const Page partial = awaitPage(searcher, search, [](const Page& page) { return page.records.size() == 2; });
  ASSERT_EQ(partial.notes.size(), 1U);
  EXPECT_TRUE(partial.notes[0].starts_with("Cannot read partition 1: ")) << partial.notes[0];
  EXPECT_FALSE(partial.isComplete);
  EXPECT_EQ(partial.next, (Cursor{{0, 1}, {1, 0}, {2, 1}}));
  cluster.resume(node);
  search.from = partial.next;
  EXPECT_EQ(valuesOf(awaitPage(searcher, search, [](const Page& page) { return page.isComplete; })), Values{"1"});
  cluster.kill();
}

}  // namespace
}  // namespace klamm::tools::inspect

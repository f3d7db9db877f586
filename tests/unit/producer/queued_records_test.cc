#include "producer/accumulator/queued_records.h"

#include "unit/producer/sender_harness.h"

namespace klamm::producer {
namespace {

using Scope = QueuedRecords::Scope;
using ParkedTopics = SenderHarness;

TEST_F(ParkedTopics, AreSkippedUntilTheirLookupEndsOrARecordCanGo) {
  start();
  QueuedRecords& queued = accumulator->queued();
  Topic& topic = *accumulator->topics().find("t");
  const auto enqueueFor = [&](std::int32_t partition) {
    SendCallback none;
    EXPECT_TRUE(accumulator->enqueue(topic, {.topic = "t", .partition = partition}, none, 0, /*waitsForRoom=*/false));
  };

  enqueueFor(5);  // does not exist
  queued.park(topic);
  EXPECT_EQ(queued.nextTopic(nullptr, Scope::Active), nullptr);
  EXPECT_EQ(queued.nextTopic(nullptr, Scope::All), &topic);
  queued.activate(topic);
  EXPECT_EQ(queued.nextTopic(nullptr, Scope::Active), &topic);

  queued.park(topic);
  enqueueFor(0);
  queued.park(topic);
  EXPECT_EQ(queued.nextTopic(nullptr, Scope::Active), &topic);

  queued.visit(topic, [](QueuedRecord&) { return QueuedRecords::VisitAction::Remove; });
  queued.activate(topic);
  EXPECT_EQ(queued.nextTopic(nullptr, Scope::Active), nullptr);
}

}  // namespace
}  // namespace klamm::producer

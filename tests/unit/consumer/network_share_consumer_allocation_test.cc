#include <new>

#include "share_fixture.h"
#include "support/process/allocations.h"

namespace klamm::consumer {
namespace {

using ShareAllocations = ShareFixture;

TEST_F(ShareAllocations, PollingAndAcknowledgingAllocateNothingPerRecordOrBatch) {
  start(explicitMode());
  assign({0});
  std::vector<Buffer> batches;
  for (int offset = 0; offset < 500; ++offset) batches.push_back(makeBatch({.baseOffset = offset}));
  respondToFetch(joined(batches), {{0, 499, 1}});
  const std::size_t before = test::allocationCount();
  for (const auto& record : consumer->poll(Millis(0))) consumer->acknowledge(record);
  poll();
  EXPECT_LT(test::allocationCount() - before, 100U);
  EXPECT_EQ(respondToFetch(), "epoch 1, accept 0-499");
}

TEST_F(ShareAllocations, APollThatRunsOutOfMemoryAcknowledgesNoRecordThatItDidNotReturn) {
  start();
  assign({0});
  for (int allowed = 0;; ++allowed) {
    respondToFetch(joined({makeBatch({.count = 3}), makeBatch({.baseOffset = 3})}), {{0, 3, 1}});
    detail::SharedResult out;
    try {
      test::failAllocations(allowed);
      (void)backend->poll(Millis(0), out, {.isAsync = true});
      test::stopFailingAllocations();
      EXPECT_GT(allowed, 5);
      return;
    } catch (const std::bad_alloc&) {
      test::stopFailingAllocations();
    }
    ASSERT_EQ(poll(), "0 1 2 3") << allowed;
    commit();
    respondToAcknowledge();
    poll();
  }
}

}  // namespace
}  // namespace klamm::consumer

// Tests how the client handles allocation failures.

#include <gtest/gtest.h>

#include "support/process/allocations.h"
#include "tiny_broker.h"

namespace klamm::client {
namespace {

using klamm::test::failAllocations;
using klamm::test::stopFailingAllocations;

/// Fails each of the I/O thread's allocations in turn, until the first metadata arrives.
TEST(Client, ContinuesAfterAnAllocationHasFailed) {
  TinyBroker broker;
  bool reached = true;
  for (int allocation = 0; reached; ++allocation) {
    ASSERT_LT(allocation, 1000);
    const auto client = clientOf(broker.address());
    client->loop().post([allocation] { failAllocations(allocation); });
    const TimePoint before = systemClock().now();
    const auto snapshot = awaitUpdate(client->metadata(), 0, before + kTestTimeout);
    EXPECT_TRUE(snapshot) << "allocation " << allocation;
    EXPECT_LT(systemClock().now() - before, kTestTimeout / 2) << "allocation " << allocation;
    std::promise<bool> failed;
    client->loop().post([&] { failed.set_value(stopFailingAllocations()); });
    reached = failed.get_future().get();
  }
}

}  // namespace
}  // namespace klamm::client

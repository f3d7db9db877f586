#include "log/offset_map.h"

#include <gtest/gtest.h>

#include <string>
#include <tuple>

namespace klamm::broker::log {
namespace {

TEST(OffsetMap, GrowsWithTheNumberOfKeysAndKeepsTheirNewestOffsets) {
  constexpr int kKeys = 30'000;
  OffsetMap map(128U << 20, 0.9, 1);
  for (int i = 0; i < 2 * kKeys; ++i) ASSERT_TRUE(map.put(Buffer::copyOf(std::to_string(i % kKeys)), i));
  for (int i = 0; i < kKeys; ++i) ASSERT_EQ(map.get(Buffer::copyOf(std::to_string(i))), kKeys + i);
  EXPECT_EQ(map.get(asBytes("")), -1);
  EXPECT_LE(map.sizeInBytes(), kKeys * 41U);
}

TEST(OffsetMap, StaysWithinItsLimitAndStillUpdatesKnownKeys) {
  for (const auto& [bytes, loadFactor, capacity] : {std::tuple(2400U, 0.5, 50), {2400U, 7.0, 99}, {0U, 0.9, 1}}) {
    OffsetMap map(bytes, loadFactor, 1);
    int keys = 0;
    while (keys < 1000 && map.put(Buffer::copyOf(std::to_string(keys)), keys)) ++keys;
    EXPECT_EQ(keys, capacity);
    EXPECT_TRUE(map.put(asBytes("0"), 4711));
    EXPECT_EQ(map.get(asBytes("0")), 4711);
    EXPECT_EQ(map.get(Buffer::copyOf(std::to_string(keys))), -1);
  }
}

}  // namespace
}  // namespace klamm::broker::log

#include "producer/accumulator/batch_limit.h"

#include <gtest/gtest.h>

namespace klamm::producer {
namespace {

constexpr std::size_t kKiB = 1024;
const TimePoint kNow = {};

TEST(BatchLimit, RemembersTheLargestAcceptedSizeUntilItForgetsTheRejection) {
  BatchLimit limit;
  limit.onAccepted(limit.allowed(), kNow);
  ASSERT_EQ(limit.allowed(), 256 * kKiB);
  limit.onRejected(256 * kKiB, kNow);
  limit.onAccepted(64 * kKiB, kNow + BatchLimit::kForgetAfter / 2);
  EXPECT_EQ(limit.allowed(), 64 * kKiB);
  limit.onAccepted(100, kNow + BatchLimit::kForgetAfter);
  EXPECT_EQ(limit.allowed(), 256 * kKiB);
}

TEST(BatchLimit, FallsToBatchSizeWhenAProvenSizeIsRejectedAndThenHalves) {
  BatchLimit limit;
  limit.onAccepted(500 * kKiB, kNow);
  limit.onRejected(400 * kKiB, kNow);
  EXPECT_EQ(limit.allowed(), 16 * kKiB);
  limit.onRejected(16 * kKiB, kNow);
  EXPECT_EQ(limit.allowed(), 8 * kKiB);
}

}  // namespace
}  // namespace klamm::producer

#include "producer/batch_limit.h"

#include <gtest/gtest.h>

namespace klamm::producer {
namespace {

constexpr std::size_t kKiB = 1024;
constexpr double kPrompt = 0.001;
const TimePoint kNow = {};

TEST(BatchLimit, RemembersTheLargestAcceptedSizeUntilItForgetsTheRejection) {
  BatchLimit limit;
  limit.onAccepted(limit.allowed(), kPrompt, kNow);
  ASSERT_EQ(limit.allowed(), 256 * kKiB);
  limit.onRejected(256 * kKiB, kNow);
  limit.onAccepted(64 * kKiB, kPrompt, kNow + BatchLimit::kMemory / 2);
  EXPECT_EQ(limit.allowed(), 64 * kKiB);
  limit.onAccepted(100, kPrompt, kNow + BatchLimit::kMemory);
  EXPECT_EQ(limit.allowed(), 256 * kKiB);
}

TEST(BatchLimit, FallsToBatchSizeWhenAProvenSizeIsRejectedAndThenHalves) {
  BatchLimit limit;
  limit.onAccepted(500 * kKiB, kPrompt, kNow);
  limit.onRejected(400 * kKiB, kNow);
  EXPECT_EQ(limit.allowed(), 16 * kKiB);
  limit.onRejected(16 * kKiB, kNow);
  EXPECT_EQ(limit.allowed(), 8 * kKiB);
}

TEST(BatchLimit, GrowsOnlyOnALinkThatIsFastEnough) {
  BatchLimit limit;
  limit.onAccepted(64 * kKiB, 0.1, kNow);
  EXPECT_EQ(limit.allowed(), 64 * kKiB);
  limit.onAccepted(64 * kKiB, 0.5, kNow);
  EXPECT_EQ(limit.allowed(), 16 * kKiB);
  limit.onAccepted(16 * kKiB, kPrompt, kNow);
  EXPECT_EQ(limit.allowed(), 64 * kKiB);
}

}  // namespace
}  // namespace klamm::producer

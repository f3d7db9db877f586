#include "base/backoff.h"

#include <gtest/gtest.h>

#include "base/random.h"

namespace klamm {
namespace {

TEST(Backoff, DoublesUpToItsLimitAndHas20PercentJitter) {
  const auto random = seededRandom(1);
  const ExponentialBackoff backoff{Millis(50), Millis(1000)};
  for (const auto& [failures, expected] :
       {std::pair(0, 50), {1, 50}, {2, 100}, {3, 200}, {5, 800}, {6, 1000}, {60, 1000}}) {
    for (int i = 0; i < 50; ++i) {
      const auto wait = std::chrono::duration_cast<std::chrono::microseconds>(
                            backoff.after(static_cast<std::uint32_t>(failures), *random))
                            .count();
      EXPECT_GE(wait, expected * 800);
      EXPECT_LE(wait, std::min(expected * 1200, 1'000'000));
    }
  }
}

TEST(Backoff, IsExactWithoutJitterAndDoesNotOverflow) {
  const ExponentialBackoff backoff{Millis(20), Duration::max()};
  EXPECT_EQ(backoff.after(1), Millis(20));
  EXPECT_EQ(backoff.after(4), Millis(160));
  EXPECT_EQ(backoff.after(INT64_MAX), Duration::max());
}

}  // namespace
}  // namespace klamm

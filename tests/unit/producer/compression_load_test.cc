#include "producer/accumulator/compression_load.h"

#include <gtest/gtest.h>

namespace klamm::producer {
namespace {

using namespace std::chrono_literals;

class Load : public ::testing::Test {
 protected:
  /// Compresses `batches`, each after a pause.
  void compress(int batches, Duration work, Duration pause) {
    for (int i = 0; i < batches; ++i) {
      now += pause;
      load.onBegin(now);
      load.onEnd(now, now + work, batchBytes);
      now += work;
    }
  }
  [[nodiscard]] bool isHeavy() const { return now < load.heavyUntil(); }

  CompressionLoad load;
  TimePoint now{1h};
  std::size_t batchBytes = 5000;
};

TEST_F(Load, IsHeavyOnlyAboveHalfOfAThread) {
  compress(10'000, 490us, 510us);
  EXPECT_FALSE(isHeavy());
  compress(1000, 510us, 490us);
  EXPECT_TRUE(isHeavy());
}

TEST_F(Load, ASlowCodecIsHeavyInSpiteOfShortPauses) {
  batchBytes = 1'000'000;
  compress(2, 1s, 5ms);
  now += 5ms;
  EXPECT_TRUE(isHeavy());
}

TEST_F(Load, ASmallBatchThatWasPreemptedIsNotHeavy) {
  compress(100, 3s, 5ms);
  EXPECT_FALSE(isHeavy());
}

TEST_F(Load, StaysHeavyWhileAnyThreadCompresses) {
  compress(3, 500ms, 0ms);
  const TimePoint begun = now;
  load.onBegin(begun);
  compress(1, 1ms, 1s);
  now += 1h;
  EXPECT_TRUE(isHeavy());
  load.onEnd(begun, now, batchBytes);
  EXPECT_TRUE(isHeavy());
}

TEST_F(Load, BecomesLightAfterAPause) {
  compress(100'000, 2ms, 0ms);
  now += CompressionLoad::kMaxBalance - 1ms;
  EXPECT_TRUE(isHeavy());
  now += 1ms;
  EXPECT_FALSE(isHeavy());
  compress(1, 2ms, 0ms);
  EXPECT_FALSE(isHeavy()) << "one batch should not bring the load back";
}

TEST_F(Load, BecomesLightAtALowRateWithoutAnyLongPause) {
  compress(100'000, 2ms, 0ms);
  compress(200, 20us, 1ms);
  EXPECT_FALSE(isHeavy());
}

}  // namespace
}  // namespace klamm::producer

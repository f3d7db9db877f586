#pragma once
// A sender that compresses, and whose load the test controls.

#include "unit/producer/sender_harness.h"

namespace klamm::producer {

/// Makes the load heavy until `clock` advances.
inline void makeHeavy(BatchCompressor& compressor, klamm::test::ManualClock& clock) {
  clock.tick = CompressionLoad::kMaxSample;
  for (Duration work = {}; work < CompressionLoad::kHeavy; work += clock.tick) {
    record::BatchBuilder builder;
    ASSERT_TRUE(builder.append(0, std::nullopt, asBytes("x")) && compressor.compress(builder));
    clock.advance(-clock.tick);  // the next batch begins without a pause
  }
  clock.tick = {};
}

/// Each value of value() fills a batch. Threading: the test's thread.
class CompressionHarness : public SenderHarness {
 protected:
  CompressionHarness() {
    settings.compression = {compress::CompressionType::Gzip, {}};
    settings.compressionThreads = 3;
    settings.batchSize = 1000;
    settings.idempotent = false;
  }
  [[nodiscard]] static std::string value(char letter) { return std::string(800, letter); }
  [[nodiscard]] BatchCompressor& compressor() { return accumulator->compressor(); }
};

}  // namespace klamm::producer

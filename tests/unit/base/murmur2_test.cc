#include "base/murmur2.h"

#include <gtest/gtest.h>

#include "support/fixtures/kafka_batches.h"

namespace klamm {
namespace {

TEST(Murmur2, MatchesJavaClient) {
  for (const auto& [key, hash] : record::golden::kMurmur2) EXPECT_EQ(murmur2(asBytes(key)), hash) << key;
}

TEST(Murmur2, ToPositiveDropsTheSignBit) {
  EXPECT_EQ(toPositive(-1), 0x7FFFFFFF);
  EXPECT_EQ(toPositive(std::int32_t{-2147483647} - 1), 0);
  EXPECT_EQ(toPositive(5), 5);
}

}  // namespace
}  // namespace klamm

#include "quick/redrive_progress.h"

#include <gtest/gtest.h>

#include <random>
#include <set>

namespace klamm::tools {
namespace {

TEST(RedriveProgress, KeepsAnySetOfOffsetsThroughACommit) {
  std::mt19937 random(1);
  for (int round = 0; round < 50; ++round) {
    RedriveProgress progress(3, 40);
    std::set<std::int64_t> finished{0, 1, 2};
    for (int step = 0; step < 40; ++step) {
      const auto begin = static_cast<std::int64_t>(random() % 100);
      const auto end = begin + 1 + static_cast<std::int64_t>(random() % 9);
      progress.finish(begin, end);
      for (std::int64_t offset = begin; offset < end; ++offset) finished.insert(offset);
      progress = RedriveProgress::fromCommit(progress.toCommit());
      ASSERT_FALSE(finished.contains(progress.offset()));
      for (std::int64_t offset = 0; offset < 120; ++offset) {
        ASSERT_EQ(progress.isFinished(offset), finished.contains(offset));
        ASSERT_TRUE(finished.contains(offset) || progress.isUncertain(offset) == (offset < 40));
      }
    }
  }
}

TEST(RedriveProgress, HasAStableStoredForm) {
  RedriveProgress progress(5, 7);
  progress.finish(6, 9);
  EXPECT_EQ(progress.toCommit(), (OffsetAndMetadata{.offset = 5, .metadata = "redrive:7,sA=="}));
  progress.finish(5, 6);
  EXPECT_EQ(progress.toCommit(), (OffsetAndMetadata{.offset = 9}));
  progress.finish(std::int64_t{1} << 40, INT64_MAX);
  EXPECT_TRUE(RedriveProgress::fromCommit(progress.toCommit()).isFinished(INT64_MAX - 1));
}

TEST(RedriveProgress, IgnoresOtherMetadataButRefusesDamage) {
  EXPECT_EQ(RedriveProgress::fromCommit({.offset = 5, .metadata = "other"}).offset(), 5);
  for (const char* metadata : {"redrive:", "redrive:x,", "redrive:1,!", "redrive:1,AAAAAAAAAAH//////////w=="})
    EXPECT_THROW((void)RedriveProgress::fromCommit({.offset = 5, .metadata = metadata}), std::runtime_error);
}

}  // namespace
}  // namespace klamm::tools

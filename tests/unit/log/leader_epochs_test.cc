#include "log/leader_epochs.h"

#include <gmock/gmock.h>

#include "support/fakes/memory_disk.h"

namespace klamm::broker::log {
namespace {

using klamm::test::MemoryDisk;
using testing::ElementsAre;

constexpr const char* kPath = "/data/t-0/leader-epoch-checkpoint";

TEST(LeaderEpochs, AreWrittenInKafkasFormat) {
  LeaderEpochs epochs;
  EXPECT_TRUE(epochs.isSaved());
  EXPECT_TRUE(epochs.assign(0, 0));
  EXPECT_TRUE(epochs.assign(2, 100));
  EXPECT_FALSE(epochs.assign(2, 150));
  EXPECT_FALSE(epochs.isSaved());
  EXPECT_EQ(epochs.text(), "0\n2\n0 0\n2 100\n");
  MemoryDisk disk;
  disk.put(kPath, epochs.text());
  LeaderEpochs again;
  EXPECT_TRUE(again.load(disk, kPath));
  EXPECT_EQ(again.entries(), epochs.entries());
}

TEST(LeaderEpochs, StayUnsavedIfTheyChangeWhileTheFileIsBeingWritten) {
  LeaderEpochs epochs;
  epochs.assign(0, 0);
  const std::string written = epochs.text();
  epochs.assign(1, 10);
  epochs.noteSaved(written);
  EXPECT_FALSE(epochs.isSaved());
  epochs.noteSaved(epochs.text());
  EXPECT_TRUE(epochs.isSaved());
}

TEST(LeaderEpochs, AnEpochWithoutRecordsIsReplacedByTheNext) {
  LeaderEpochs epochs;
  epochs.assign(0, 0);
  epochs.assign(1, 50);
  epochs.assign(4, 50);
  EXPECT_THAT(epochs.entries(), ElementsAre(EpochEntry{0, 0}, EpochEntry{4, 50}));
}

TEST(LeaderEpochs, ReturnTheEndOffsetOfAnEpoch) {
  LeaderEpochs epochs;
  epochs.assign(1, 0);
  epochs.assign(3, 100);
  epochs.assign(5, 250);
  const auto end = [&](std::int32_t epoch) { return epochs.endOffsetFor(epoch, 300); };
  EXPECT_EQ(end(-1), (EpochEntry{-1, -1}));
  EXPECT_EQ(end(0), (EpochEntry{0, 0})) << "an epoch older than all known ones should end where the first begins";
  EXPECT_EQ(end(1), (EpochEntry{1, 100}));
  EXPECT_EQ(end(2), (EpochEntry{1, 100})) << "an unknown epoch should resolve to the previous one";
  EXPECT_EQ(end(3), (EpochEntry{3, 250}));
  EXPECT_EQ(end(5), (EpochEntry{5, 300}));
  EXPECT_EQ(end(6), (EpochEntry{-1, -1})) << "a future epoch should have no end";
}

TEST(LeaderEpochs, TruncateAtBothEnds) {
  LeaderEpochs epochs;
  for (int i = 0; i < 5; ++i) epochs.assign(i, 10 * i);
  EXPECT_FALSE(epochs.truncateFromEnd(41));
  EXPECT_TRUE(epochs.truncateFromEnd(40));
  EXPECT_TRUE(epochs.truncateFromStart(15));
  EXPECT_THAT(epochs.entries(), ElementsAre(EpochEntry{1, 15}, EpochEntry{2, 20}, EpochEntry{3, 30}));
  EXPECT_EQ(epochs.epochOf(14), -1);
  EXPECT_EQ(epochs.epochOf(19), 1);
  EXPECT_EQ(epochs.epochOf(99), 3);
}

TEST(LeaderEpochs, ADamagedFileIsTreatedAsMissing) {
  for (const char* text : {"", "x", "0", "0\n-1\n", "0\n3\n0 0\n1 5\n", "0\n1\n0\n", "0\n1\n0 0 0\n",
                           "0\n2\n1 5\n0 9\n", "0\n1\n99999999999 5\n"}) {
    MemoryDisk disk;
    disk.put(kPath, text);
    LeaderEpochs epochs;
    EXPECT_FALSE(epochs.load(disk, kPath)) << text;
    EXPECT_TRUE(epochs.entries().empty());
  }
}

}  // namespace
}  // namespace klamm::broker::log

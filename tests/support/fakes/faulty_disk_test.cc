#include "support/fakes/faulty_disk.h"

#include <gtest/gtest.h>

namespace klamm::test {
namespace {

using broker::log::OpenMode;

/// Writes `text` to a new file, and optionally syncs the file and its directory.
void put(FaultyDisk& disk, const std::string& path, std::string_view text, bool syncsFile, bool syncsDirectory) {
  ASSERT_TRUE(disk.createDirectory("/d"));
  const auto file = disk.open(path, OpenMode::Create);
  ASSERT_TRUE(file);
  const BytesView pieces[] = {asBytes(text)};
  ASSERT_TRUE((*file)->writeAt(0, pieces));
  if (syncsFile) {
    ASSERT_TRUE((*file)->sync());
  }
  const std::string directories[] = {"/d", ""};
  if (syncsDirectory) {
    ASSERT_TRUE(disk.sync(directories));
  }
}

TEST(FaultyDisk, KeepsEverythingWhenTheProcessEnds) {
  FaultyDisk disk(1);
  put(disk, "/d/a", "text", /*syncsFile=*/false, /*syncsDirectory=*/false);
  disk.endProcessAfter(0);
  disk.restartProcess();
  EXPECT_EQ(disk.peek("/d/a"), "text");
}

TEST(FaultyDisk, KeepsWhatWasSyncedWhenThePowerFails) {
  for (std::uint64_t seed = 0; seed < 50; ++seed) {
    FaultyDisk disk(seed);
    put(disk, "/d/a", "text", /*syncsFile=*/true, /*syncsDirectory=*/true);
    disk.losePower();
    EXPECT_EQ(disk.peek("/d/a"), "text") << seed;
  }
}

TEST(FaultyDisk, LosesUnsyncedBytesAndNamesIndependently) {
  int missing = 0, empty = 0, whole = 0;
  for (std::uint64_t seed = 0; seed < 200; ++seed) {
    FaultyDisk disk(seed);
    put(disk, "/d/a", "text", /*syncsFile=*/false, /*syncsDirectory=*/false);
    disk.losePower();
    const auto left = disk.peek("/d/a");
    missing += left ? 0 : 1;
    empty += left && left->empty() ? 1 : 0;
    whole += left == "text" ? 1 : 0;
  }
  EXPECT_GT(missing, 10);
  EXPECT_GT(empty, 10);
  EXPECT_GT(whole, 10);
}

TEST(FaultyDisk, FindsAFileUnderItsOldOrItsNewNameAfterARename) {
  int renamed = 0;
  for (std::uint64_t seed = 0; seed < 100; ++seed) {
    FaultyDisk disk(seed);
    put(disk, "/d/a", "text", /*syncsFile=*/true, /*syncsDirectory=*/true);
    ASSERT_TRUE(disk.rename("/d/a", "/d/b"));
    disk.losePower();
    EXPECT_NE(disk.peek("/d/a").has_value(), disk.peek("/d/b").has_value()) << seed;
    renamed += disk.peek("/d/b") ? 1 : 0;
  }
  EXPECT_GT(renamed, 10);
  EXPECT_LT(renamed, 90);
}

TEST(FaultyDisk, ReportsSuccessForTheSyncAfterAFailedOne) {
  int lost = 0;
  for (std::uint64_t seed = 0; seed < 20; ++seed) {
    FaultyDisk disk(seed);
    put(disk, "/d/a", "old!", /*syncsFile=*/true, /*syncsDirectory=*/true);
    std::string reported;
    disk.watch([&reported](const std::string& path, const Error&) { reported = path; });
    const auto file = disk.open("/d/a", OpenMode::Write);
    ASSERT_TRUE(file);
    const BytesView pieces[] = {asBytes(std::string_view("new!"))};
    ASSERT_TRUE((*file)->writeAt(0, pieces));
    disk.failCall(DiskCall::Sync, "/d", 0);
    EXPECT_FALSE((*file)->sync());
    EXPECT_EQ(reported, "/d/a");
    EXPECT_TRUE((*file)->sync());
    EXPECT_EQ(disk.peek("/d/a"), "new!");
    disk.losePower();
    lost += disk.peek("/d/a") == "old!" ? 1 : 0;
  }
  EXPECT_GT(lost, 5);
}

TEST(FaultyDisk, WritesPartiallyWhenFullWithoutNotifying) {
  FaultyDisk disk(1);
  put(disk, "/d/a", "", /*syncsFile=*/false, /*syncsDirectory=*/false);
  bool reported = false;
  disk.watch([&reported](const std::string&, const Error&) { reported = true; });
  disk.fillUp(3);
  const auto file = disk.open("/d/a", OpenMode::Write);
  ASSERT_TRUE(file);
  const BytesView pieces[] = {asBytes(std::string_view("12345"))};
  EXPECT_FALSE((*file)->writeAt(0, pieces));
  EXPECT_EQ(disk.peek("/d/a"), "123");
  EXPECT_FALSE(disk.open("/d/b", OpenMode::Create));
  EXPECT_FALSE(reported);
  disk.heal();
  EXPECT_TRUE((*file)->writeAt(0, pieces));
}

TEST(FaultyDisk, IgnoresWritesFromAnEndedProcess) {
  FaultyDisk disk(1);
  put(disk, "/d/a", "text", /*syncsFile=*/false, /*syncsDirectory=*/false);
  disk.endProcessAfter(2);
  EXPECT_TRUE(disk.rename("/d/a", "/d/b"));
  EXPECT_FALSE(disk.rename("/d/b", "/d/c"));
  EXPECT_FALSE(disk.remove("/d/b"));
  disk.restartProcess();
  EXPECT_EQ(disk.peek("/d/b"), "text");
}

}  // namespace
}  // namespace klamm::test

#include "share/dead_letter_writer.h"

#include <gtest/gtest.h>

#include <list>

#include "support/fixtures/log_fixture.h"

namespace klamm::broker::share {
namespace {

TEST(OriginalReader, AllReadersTogetherKeepAtMost64MiB) {
  constexpr std::size_t kValueBytes = 20'000'000;
  test::MemoryDisk disk;
  log::test::LogUnderTest source(disk);
  const Buffer batch =
      log::test::batchOf({.valueBytes = kValueBytes, .compression = {compress::CompressionType::Zstd}});
  ASSERT_FALSE(source.log->appendAsFollower(batch, log::test::kNow).error);

  const auto totalBytes = std::make_shared<std::size_t>(0);
  std::list<OriginalReader> readers;
  for (int count = 0; count < 5; ++count) {
    OriginalReader& reader = readers.emplace_back(totalBytes);
    EXPECT_EQ(reader.read(*source.log, 0)->value.value().size(), kValueBytes);
    reader.limitMemory();
  }
  EXPECT_EQ(*totalBytes / kValueBytes, 2U) << "a third reader would need room for 32 MiB";
  EXPECT_EQ(readers.back().read(*source.log, 0)->value.value().size(), kValueBytes) << "it reads the batch again";
  readers.clear();
  EXPECT_EQ(*totalBytes, 0U);
}

TEST(OriginalReader, AFailedReadIsNoRecordWithoutAValue) {
  test::MemoryDisk disk;
  log::test::LogUnderTest source(disk);
  ASSERT_FALSE(source.append(log::test::batchOf({.valueBytes = 3})).error);
  OriginalReader reader(std::make_shared<std::size_t>(0));
  disk.failReads(".log");
  EXPECT_FALSE(reader.read(*source.log, 0));
  disk.failReads("");
  EXPECT_EQ(reader.read(*source.log, 0)->value.value().size(), 3U);
}

}  // namespace
}  // namespace klamm::broker::share

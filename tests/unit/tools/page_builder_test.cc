#include "inspect/page_builder.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <random>

namespace klamm::tools::inspect {
namespace {

/// Searches `log`, whose records are in offset order, as TopicReader does. Removes the searched offsets from `ranges`.
Page pageOf(const std::vector<RecordView>& log, const Search& search, OffsetRanges& ranges) {
  const RecordFilter filter(search);
  PageBuilder builder(search, filter, ranges);
  const auto read = [&](const OffsetRanges& windows) {
    for (const RecordView& record : log) {
      const auto at = windows.find(record.partition);
      if (at == windows.end() || record.offset < at->second.begin || record.offset >= at->second.end) continue;
      if (!builder.add(record)) return false;
    }
    for (const auto& [partition, range] : windows) builder.finishWindow(partition);
    return !windows.empty();
  };
  while (read(builder.nextWindows())) {
  }
  Page page = builder.takePage();
  for (auto& [partition, range] : ranges) (search.isBackward ? range.end : range.begin) = page.next.at(partition);
  return page;
}

TEST(PageBuilder, PagesHaveNoGapsOrDuplicatesWhateverTheLimits) {
  for (unsigned seed = 0; seed < 300; ++seed) {
    std::mt19937 random(seed);
    const auto below = [&](unsigned limit) { return static_cast<unsigned>(random() % limit); };
    const bool hasClockSkew = seed % 3 == 0;
    const bool hasScanLimit = seed % 5 == 0;
    const Search search{.isBackward = seed % 2 == 0,
                        .text = below(2) == 0 ? "rare" : "",
                        .maxRecords = 1 + below(20),
                        .maxResultBytes = 1 + below(400),
                        .maxScannedBytes = hasScanLimit ? 1 + below(300) : 1U << 20};
    std::vector<RecordView> log;
    std::vector<std::pair<std::int32_t, std::int64_t>> expected, found;
    OffsetRanges ranges;
    for (unsigned n = 0; n < 100; ++n) {
      const auto partition = static_cast<std::int32_t>(below(1 + below(6)));
      log.push_back({.partition = partition,
                     .offset = ranges[partition].end,
                     .timestamp = hasClockSkew ? below(9) : n,
                     .value = below(8) == 0 ? "a rare and much longer value than the others" : "x"});
      ranges[partition].end += 1 + (below(5) == 0 ? below(5000) : 0);
      if (search.text.empty() || log.back().value != "x") expected.emplace_back(partition, log.back().offset);
    }
    for (bool isComplete = false; !isComplete;) {
      const Page page = pageOf(log, search, ranges);
      ASSERT_NE(page.next, page.first) << "seed " << seed;
      ASSERT_LE(page.records.size(), std::min(search.maxRecords, 1 + search.maxResultBytes / 9));
      for (const FoundRecord& record : page.records) found.emplace_back(record.partition, record.offset);
      isComplete = page.isComplete;
    }
    if (search.isBackward) std::reverse(found.begin(), found.end());
    if (hasClockSkew || hasScanLimit) {  // only the order within a partition is certain
      for (auto* list : {&expected, &found})
        std::stable_sort(list->begin(), list->end(), [](auto a, auto b) { return a.first < b.first; });
    }
    ASSERT_EQ(found, expected) << "seed " << seed;
  }
}

TEST(PageBuilder, ReadsLittleOfEachOfManyPartitions) {
  std::vector<RecordView> log;
  OffsetRanges ranges;
  for (int n = 0; n < 30'000; ++n) {
    const std::int64_t offset = ranges[n % 3000].end++;
    log.push_back({.partition = n % 3000, .offset = offset, .timestamp = n});
  }
  const Page page = pageOf(log, {}, ranges);
  ASSERT_EQ(page.records.size(), 50U);
  EXPECT_EQ(page.records.back().timestamp, 29'950);
  EXPECT_LE(page.scannedRecords, 6000);
}

TEST(PageBuilder, FindsTheNewestOfHugeRecordsWithinItsScanLimit) {
  const std::string huge(1'000'000, 'x');
  std::vector<RecordView> log;
  OffsetRanges ranges;
  for (int n = 0; n < 400; ++n) {
    const std::int64_t offset = ranges[n % 40].end++;
    log.push_back({.partition = n % 40, .offset = offset, .timestamp = n, .value = huge});
  }
  const Page page = pageOf(log, {}, ranges);
  ASSERT_EQ(page.records.size(), 4U);
  EXPECT_EQ(page.records.back().timestamp, 396);
  EXPECT_LE(page.scannedBytes, 64 << 20);
}

TEST(RecordFilter, MatchesCharactersInTextAndBytesInBinaryData) {
  const auto matches = [](const std::string& pattern, std::string_view value) {
    return RecordFilter({.text = pattern, .isPattern = true}).matches({.value = value});
  };
  EXPECT_TRUE(matches("^caf.$", "caf\xC3\xA9"));
  EXPECT_TRUE(matches(R"(x.\xfe)", "\x80x\xFF\xFE"));
  EXPECT_TRUE(matches("\xC3\xA9", "\xFF\xC3\xA9"));
  EXPECT_FALSE(matches("x.y", "\x80xy"));
  EXPECT_THROW(matches("(", ""), std::invalid_argument);
  EXPECT_FALSE(RecordFilter({.text = "."}).matches({.value = "x"}));
  EXPECT_FALSE(RecordFilter({.key = ""}).matches({}));
}

}  // namespace
}  // namespace klamm::tools::inspect

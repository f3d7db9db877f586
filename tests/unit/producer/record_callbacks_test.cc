#include "producer/accumulator/record_callbacks.h"

#include <gtest/gtest.h>

#include <array>
#include <limits>
#include <memory>
#include <vector>

namespace klamm::producer {
namespace {

using Record = RecordCallbacks::Record;

void add(RecordCallbacks& to, SendCallback&& callback, const Record& record) {
  to.makeRoom(0);
  to.add(std::move(callback), record);
}

/// Returns the records in order, and calls each callback with its index as the offset.
std::vector<Record> callAll(RecordCallbacks& pending) {
  std::vector<Record> seen;
  pending.forEach([&](const Record& record, RecordCallbacks::Callback callback) {
    seen.push_back(record);
    callback({.offset = record.index}, {});
  });
  return seen;
}

TEST(PendingRecords, KeepsCallablesOfEverySizeAndTheirResultsInOrder) {
  std::vector<std::int64_t> called;
  const auto owned = std::make_shared<int>(0);
  std::vector<Record> records;
  {
    RecordCallbacks pending;
    EXPECT_TRUE(pending.empty());
    for (std::int32_t n = 0; n < 300; ++n) {
      const Record record{.timestamp = 1'700'000'000'000 + n, .index = 2 * n, .keySize = n % 3 - 1, .valueSize = n};
      records.push_back(record);
      const std::array<char, 29> large = {static_cast<char>(n)};
      if (n % 3 == 0)
        add(pending, [&called](const RecordMetadata& sent, const Error&) { called.push_back(sent.offset); }, record);
      if (n % 3 == 1)
        add(
            pending,
            [&called, large, n](const RecordMetadata& sent, const Error&) {
              called.push_back(large[0] == static_cast<char>(n) ? sent.offset : -1);
            },
            record);
      if (n % 3 == 2)
        add(
            pending, [&called, owned](const RecordMetadata& sent, const Error&) { called.push_back(sent.offset); },
            record);
    }
    RecordCallbacks moved = std::move(pending);
    EXPECT_TRUE(pending.empty());  // NOLINT(bugprone-use-after-move): a batch is still used after its callbacks move
    EXPECT_TRUE(callAll(moved) == records);
    EXPECT_EQ(owned.use_count(), 101);
  }
  EXPECT_EQ(owned.use_count(), 1);
  ASSERT_EQ(called.size(), 300U);
  for (std::size_t n = 0; n < called.size(); ++n) EXPECT_EQ(called[n], 2 * static_cast<std::int64_t>(n));
}

TEST(PendingRecords, PreservesWidelySpacedTimestamps) {
  constexpr std::int64_t farthest = std::numeric_limits<std::int64_t>::max();
  constexpr std::int64_t base = 1LL << 40;
  constexpr std::int64_t int32 = std::numeric_limits<std::int32_t>::max();
  for (const std::int64_t first : {base, farthest, std::int64_t{0}}) {
    RecordCallbacks pending;
    std::vector<Record> records;
    for (const std::int64_t at : {first, base, base + int32, base + int32 + 1, base - int32, base - int32 - 1,
                                  base - int32 - 2, std::int64_t{0}, std::int64_t{5}, farthest}) {
      records.push_back(
          {.timestamp = at, .index = static_cast<std::int32_t>(records.size()), .keySize = -1, .valueSize = 1});
      add(pending, [](const RecordMetadata&, const Error&) {}, records.back());
    }
    EXPECT_TRUE(callAll(pending) == records);
  }
}

TEST(PendingRecords, SplitRenumbersEachPartFromZero) {
  const auto owned = std::make_shared<int>(0);
  RecordCallbacks whole;
  std::vector<std::int64_t> called;
  for (const std::int32_t index : {0, 1, 4, 5, 9})
    add(whole, [&called, owned](const RecordMetadata& sent, const Error&) { called.push_back(sent.offset); },
        {.timestamp = 100 + index, .index = index, .keySize = 0, .valueSize = 0});
  std::vector<RecordCallbacks> parts = whole.split(std::array{2, 4, 10});
  EXPECT_TRUE(whole.empty());
  EXPECT_EQ(owned.use_count(), 6) << "each callback should be held once";
  ASSERT_EQ(parts.size(), 3U);
  EXPECT_TRUE(callAll(parts[0]) == (std::vector<Record>{{.timestamp = 100, .index = 0, .keySize = 0, .valueSize = 0},
                                                        {.timestamp = 101, .index = 1, .keySize = 0, .valueSize = 0}}));
  EXPECT_TRUE(parts[1].empty());
  EXPECT_TRUE(callAll(parts[2]) == (std::vector<Record>{{.timestamp = 104, .index = 0, .keySize = 0, .valueSize = 0},
                                                        {.timestamp = 105, .index = 1, .keySize = 0, .valueSize = 0},
                                                        {.timestamp = 109, .index = 5, .keySize = 0, .valueSize = 0}}));
  EXPECT_EQ(called, (std::vector<std::int64_t>{0, 1, 0, 1, 5}));
}

}  // namespace
}  // namespace klamm::producer

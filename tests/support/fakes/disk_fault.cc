#include "support/fakes/disk_fault.h"

#include <map>
#include <utility>

#include "base/bytes.h"
#include "log/checkpoint.h"

namespace klamm::test {
namespace {

/// Offsets by topic and partition.
using Rows = std::map<std::pair<std::string, std::int32_t>, std::int64_t>;

Rows rowsOf(std::string_view text) {
  using broker::log::parseNumber;
  Rows rows;
  for (const auto& row : broker::log::parseCheckpoint(text, 3).value_or(std::vector<std::vector<std::string_view>>()))
    rows[{std::string(row[0]), static_cast<std::int32_t>(parseNumber(row[1]).value_or(0))}] =
        parseNumber(row[2]).value_or(0);
  return rows;
}

}  // namespace

std::string falsifiedCheckpoint(DiskFault fault, const std::string& path, std::string_view text,
                                const std::string& before) {
  constexpr std::int64_t kAhead = 5;
  Rows rows = rowsOf(text);
  if (fault == DiskFault::CheckpointsKeepRows) rows.merge(rowsOf(before));
  if (fault == DiskFault::RecoveryPointsRunAhead && path.ends_with("/recovery-point-offset-checkpoint"))
    for (auto& [partition, offset] : rows) offset += kAhead;
  broker::log::OffsetCheckpoint checkpoint;
  for (const auto& [partition, offset] : rows) checkpoint.add(partition.first, partition.second, offset);
  return checkpoint.text();
}

std::vector<std::byte> agedTimeIndex(BytesView entries) {
  constexpr std::size_t kEntry = 12;
  constexpr std::int64_t kMinute = 60'000;
  std::vector<std::byte> aged(entries.begin(), entries.end());
  for (std::size_t at = 0; at + kEntry <= aged.size(); at += kEntry)
    storeBigEndian(aged.data() + at, loadBigEndian<std::int64_t>(aged.data() + at) - kMinute);
  return aged;
}

}  // namespace klamm::test

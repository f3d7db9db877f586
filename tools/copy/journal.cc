#include "copy/journal.h"

#include <nlohmann/json.hpp>

#include "base/check.h"
#include "base/crc32c.h"

namespace klamm::tools::copy {
namespace {

/// Leaves out the timestamp, which the target may replace.
std::uint32_t checksumOf(const Record& record) {
  return crc32c(asBytes(record.value.value_or("")), crc32c(asBytes(record.key.value_or(""))));
}

}  // namespace

NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(PartitionJournal, sourceOffset, targetOffset, bytes, pendingOffsets,
                                   pendingChecksums)
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(Journal, sourceId, time, isFinished, partitions)

void PartitionJournal::addPending(const Record& record) {
  pendingOffsets.push_back(record.offset);
  pendingChecksums.push_back(checksumOf(record));
}

bool PartitionJournal::expects(const Record& stored) const {
  return stored.offset >= targetOffset && stored.offset < pendingEnd() &&
         pendingChecksums[static_cast<std::size_t>(stored.offset - targetOffset)] == checksumOf(stored);
}

bool PartitionJournal::settle(std::int64_t targetEnd) {
  if (targetEnd < targetOffset || targetEnd > pendingEnd()) return false;
  const auto stored = static_cast<std::size_t>(targetEnd - targetOffset);
  if (stored > 0) sourceOffset = pendingOffsets[stored - 1] + 1;
  targetOffset = targetEnd;
  pendingOffsets.clear();
  pendingChecksums.clear();
  return true;
}

Journal Journal::start(const Contents& source, const Offsets& targetEnds) {
  KLAMM_CHECK(targetEnds.size() == source.begin.size());
  Journal journal{.sourceId = source.id, .time = source.time};
  for (std::size_t partition = 0; partition < targetEnds.size(); ++partition)
    journal.partitions.push_back({source.begin[partition], targetEnds[partition]});
  return journal;
}

std::optional<Journal> Journal::parse(std::string_view text) {
  try {
    auto journal = nlohmann::json::parse(text).get<Journal>();
    for (const PartitionJournal& partition : journal.partitions)
      if (partition.pendingOffsets.size() != partition.pendingChecksums.size()) return std::nullopt;
    return journal;
  } catch (const nlohmann::json::exception&) {
    return std::nullopt;
  }
}

std::string Journal::text() const { return nlohmann::json(*this).dump(); }

Position Journal::position() const {
  Position position{.time = time, .isFinished = isFinished};
  for (const PartitionJournal& partition : partitions) position.offsets.push_back(partition.sourceOffset);
  return position;
}

void Journal::skipTo(const Offsets& sourceOffsets) {
  for (std::size_t partition = 0; partition < partitions.size(); ++partition)
    partitions[partition].sourceOffset = sourceOffsets.at(partition);
}

}  // namespace klamm::tools::copy

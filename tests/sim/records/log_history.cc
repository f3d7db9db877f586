#include "sim/records/log_history.h"

#include <algorithm>
#include <utility>

namespace klamm::sim {

using Kind = Record::Kind;

void LogHistory::append(const Record& record) {
  records_.push_back(record);
  if (record.kind == Kind::Plain) newest_[record.key] = record.offset;
  if (record.kind == Kind::Transactional) open_[record.producerId].push_back(record.offset);
  if (!record.isMarker()) return;
  for (const std::int64_t offset : open_[record.producerId]) {
    markers_[offset] = record.offset;
    if (const std::string& key = at(offset).key; record.kind == Kind::Commit && newestOf(key) < offset)
      newest_[key] = offset;
  }
  open_.erase(record.producerId);
}

void LogHistory::truncateTo(std::int64_t offset) {
  LogHistory shorter;
  while (shorter.end() < std::min(offset, end())) shorter.append(at(shorter.end()));
  shorter.removedTombstones_ = std::move(removedTombstones_);
  *this = std::move(shorter);
}

std::int64_t LogHistory::markerOf(const Record& record) const {
  const auto found = markers_.find(record.offset);
  return found == markers_.end() ? kOpen : found->second;
}

bool LogHistory::isAborted(const Record& record) const {
  const std::int64_t marker = markerOf(record);
  return marker != kOpen && at(marker).kind == Kind::Abort;
}

std::int64_t LogHistory::newestOf(const std::string& key) const {
  const auto found = newest_.find(key);
  return found == newest_.end() ? -1 : found->second;
}

bool LogHistory::isRemovable(const Record& record) const {
  if (record.kind == Kind::Transactional && markerOf(record) == kOpen) return false;
  return record.isMarker() || record.isTombstone || isAborted(record) || newestOf(record.key) > record.offset;
}

/// A compacted segment expires by the records that it still has.
std::int64_t LogHistory::firstRetained(std::int64_t from, const broker::log::LogConfig& config,
                                       std::int64_t nowMillis) const {
  if (!config.deletes || config.retentionMs < 0) return from;
  while (from < end() &&
         (at(from).timestamp < nowMillis - config.retentionMs || (config.compact && isRemovable(at(from)))))
    ++from;
  return from;
}

std::optional<LogHistory::Violation> LogHistory::checkGaps(const Section& section, bool isCompacted) {
  for (std::int64_t offset = section.start; offset < section.end; ++offset) {
    if (findRecord(section.records, offset) != nullptr) continue;
    if (!isCompacted || offset >= end()) return Violation{"a log has a gap", offset};
    const Record& removed = at(offset);
    if (!isRemovable(removed)) return Violation{"the newest value of a key is lost", offset};
    if (removed.isTombstone && newestOf(removed.key) == offset) removedTombstones_.insert(offset);
  }
  return std::nullopt;
}

const char* LogHistory::checkRecord(const Record& record, const Section& section,
                                    broker::log::PartitionLog& log) const {
  const auto isRemoved = [&](std::int64_t offset) {
    return offset > record.offset && offset < section.end && findRecord(section.records, offset) == nullptr;
  };
  if (record.isMarker()) return nullptr;
  if (!record.isTombstone && !isAborted(record) && isRemoved(newestOf(record.key)))
    return "a deleted record comes back";
  if (record.kind != Kind::Transactional) return nullptr;
  const std::int64_t marker = markerOf(record);
  if (isRemoved(marker)) return "a record outlives its marker";
  if (marker >= section.end) {
    const bool isOpen = section.end == log.logEndOffset();  // otherwise the log may have a marker that is not committed
    return isOpen && log.lastStableOffset() > record.offset ? "the last stable offset contradicts the log" : nullptr;
  }
  const auto aborted = log.abortedTransactions(record.offset, record.offset + 1);
  const bool isHidden = std::any_of(aborted.begin(), aborted.end(), [&](const auto& transaction) {
    return transaction.producerId == record.producerId;
  });
  return isHidden == isAborted(record) ? nullptr : "the aborted ranges contradict the log";
}

std::optional<LogHistory::Violation> LogHistory::checkCleaned(const Section& section,
                                                              broker::log::PartitionLog& log) const {
  for (const Record& record : section.records) {
    if (record.offset < section.start || record.offset >= section.end) continue;
    if (const char* invariant = checkRecord(record, section, log)) return Violation{invariant, record.offset};
  }
  // A transaction that the log has not decided yet is the only reason to hold readers back.
  const std::int64_t stable = log.lastStableOffset();
  if (stable == log.highWatermark() || log.highWatermark() < log.logEndOffset()) return std::nullopt;
  for (std::int64_t offset = std::min(stable, end() - 1); offset >= 0; --offset)
    if (at(offset).kind == Kind::Transactional && markerOf(at(offset)) >= log.highWatermark()) return std::nullopt;
  return Violation{"the last stable offset does not advance", stable};
}

}  // namespace klamm::sim

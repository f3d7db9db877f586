#include "inspect/page_builder.h"

#include <algorithm>

#include "base/check.h"

namespace klamm::tools::inspect {
namespace {

constexpr std::size_t kMaxWindows = 1000;
constexpr std::size_t kMaxStoredHeaders = 1000;
constexpr std::size_t kBytesPerRound = 16 << 20;
constexpr std::size_t kManyPartitions = 100;
constexpr std::int64_t kMaxWidth = std::int64_t{1} << 56;
constexpr std::size_t kMaxGrowth = 64;
constexpr std::size_t kGrowthWithoutRecords = 4;

/// Includes an overhead, so that byte limits also bound records and headers that are empty.
template <class Record>
std::size_t accountedBytes(const Record& record) {
  const auto sizeOf = [](const auto& field) { return field ? field->size() : 0; };
  std::size_t bytes = 8 + sizeOf(record.key) + sizeOf(record.value);
  for (const auto& [key, value] : record.headers) bytes += 64 + key.size() + sizeOf(value);
  return bytes;
}

FoundRecord storedCopy(const RecordView& record) {
  using Field = FoundRecord::Field;
  FoundRecord copy{.partition = record.partition,
                   .offset = record.offset,
                   .timestamp = record.timestamp,
                   .key = Field(record.key),
                   .value = Field(record.value)};
  copy.topic = std::string_view(record.topic);
  for (const auto& [key, value] : record.headers) {
    if (copy.headers.size() == kMaxStoredHeaders) break;
    copy.headers.emplace_back(key, value ? Field(asText(*value)) : Field());
  }
  copy.omittedHeaders = record.headers.size() - copy.headers.size();
  return copy;
}

}  // namespace

PageBuilder::PageBuilder(const Search& search, const RecordFilter& filter, const OffsetRanges& ranges)
    : search_(search), filter_(filter) {
  for (const auto& [partition, range] : ranges) {
    PartitionScan& scan = scans_[partition];
    scan.first = search.isBackward ? range.end : range.begin;
    scan.next = scan.first;
    scan.last = search.isBackward ? range.begin : range.end;
  }
}

bool PageBuilder::hasScannedEnough() const {
  return hasAdvanced_ && static_cast<std::size_t>(page_.scannedBytes) >= search_.maxScannedBytes;
}

OffsetRanges PageBuilder::nextWindows() {
  for (const auto& [partition, window] : windows_) scans_.at(partition).isDropped = true;
  windows_.clear();
  heldBytes_ = 0;
  std::vector<std::pair<Rank, std::int32_t>> open;
  for (const auto& [partition, scan] : scans_) {
    const Rank best{scan.time, directed(partition), directed(scan.next - (search_.isBackward ? 1 : 0))};
    if (scan.next != scan.last && !scan.isCutOff && !scan.isDropped && (!cutoff_ || best < *cutoff_))
      open.emplace_back(best, partition);
  }
  if (open.empty() || search_.maxRecords == 0 || hasScannedEnough()) return {};
  std::sort(open.begin(), open.end());
  open.resize(std::min(open.size(), kMaxWindows));
  bytesPerWindow_ = std::min(kBytesPerRound, search_.maxScannedBytes / 4) / open.size();
  // Records may be huge, so the first window only measures them. With many partitions a round is expensive, and a
  // second offset saves one if the last is a marker.
  const std::int64_t firstWidth = scans_.size() > kManyPartitions ? 2 : 1;
  OffsetRanges ranges;
  for (const auto& [rank, partition] : open) {
    PartitionScan& scan = scans_.at(partition);
    if (scan.width == 0) scan.width = firstWidth;
    const std::int64_t width = std::min(scan.width, std::abs(scan.last - scan.next));
    const std::int64_t begin = search_.isBackward ? scan.next - width : scan.next;
    const OffsetRange range{.begin = begin, .end = begin + width};
    windows_[partition].range = range;
    ranges[partition] = range;
  }
  return ranges;
}

bool PageBuilder::add(const RecordView& record) {
  Window& window = windows_.at(record.partition);
  const std::size_t bytes = accountedBytes(record);
  window.bytes += bytes;
  page_.scannedBytes += static_cast<std::int64_t>(bytes);
  ++page_.scannedRecords;
  if (!search_.isBackward || !window.farTimestamp) window.farTimestamp = record.timestamp;
  if (search_.isBackward) {
    if (filter_.matches(record)) hold(window, record);
  } else if (PartitionScan& scan = scans_.at(record.partition); !scan.isCutOff) {
    scan.next = record.offset + 1;
    hasAdvanced_ = true;
    if (filter_.matches(record)) offer(storedCopy(record));
  }
  return !hasScannedEnough();
}

/// Shrinks the window if it holds too much. It never loses its last offset, so the search always advances.
void PageBuilder::hold(Window& window, const RecordView& record) {
  auto& matches = window.matches;
  matches.push_back(storedCopy(record));
  heldBytes_ += accountedBytes(matches.back());
  while (!matches.empty() && matches.front().offset + 1 < window.range.end &&
         (matches.size() > search_.maxRecords || heldBytes_ > search_.maxResultBytes)) {
    window.range.begin = matches.front().offset + 1;
    window.farTimestamp = matches.front().timestamp;
    heldBytes_ -= accountedBytes(matches.front());
    matches.pop_front();
  }
}

void PageBuilder::finishWindow(std::int32_t partition) {
  Window& window = windows_.at(partition);
  PartitionScan& scan = scans_.at(partition);
  while (!window.matches.empty()) {
    heldBytes_ -= accountedBytes(window.matches.back());
    if (!scan.isCutOff) offer(std::move(window.matches.back()));
    window.matches.pop_back();
  }
  if (!scan.isCutOff) scan.next = search_.isBackward ? window.range.begin : window.range.end;
  if (window.farTimestamp) scan.time = std::max(scan.time, directed(*window.farTimestamp));
  const std::size_t growth = window.bytes == 0 ? kGrowthWithoutRecords : bytesPerWindow_ / window.bytes;
  scan.width = std::min(window.range.end - window.range.begin, kMaxWidth) *
               static_cast<std::int64_t>(std::clamp<std::size_t>(growth, 1, kMaxGrowth));
  hasAdvanced_ = true;
  windows_.erase(partition);
  KLAMM_CHECK(!windows_.empty() || heldBytes_ == 0);  // only unfinished windows hold records
}

void PageBuilder::offer(FoundRecord record) {
  std::int64_t& time = scans_.at(record.partition).time;
  time = std::max(time, directed(record.timestamp));
  const Rank rank{time, directed(record.partition), directed(record.offset)};
  resultBytes_ += accountedBytes(record);
  records_.emplace(rank, std::move(record));
  while (records_.size() > 1) {
    const auto worst = std::prev(records_.end());
    const bool isPastCutoff = cutoff_ && worst->first > *cutoff_;
    if (!isPastCutoff && records_.size() <= search_.maxRecords && resultBytes_ <= search_.maxResultBytes) break;
    if (!isPastCutoff) cutoff_ = worst->first;
    PartitionScan& scan = scans_.at(worst->second.partition);
    scan.next = worst->second.offset + (search_.isBackward ? 1 : 0);
    scan.isCutOff = true;
    resultBytes_ -= accountedBytes(worst->second);
    records_.erase(worst);
  }
  if (records_.size() == search_.maxRecords) cutoff_ = records_.rbegin()->first;
}

std::vector<std::int32_t> PageBuilder::unvisited() const {
  std::vector<std::int32_t> partitions;
  for (const auto& [partition, scan] : scans_) {
    if (search_.maxRecords > 0 && scan.next == scan.first && scan.next != scan.last && !scan.isCutOff)
      partitions.push_back(partition);
  }
  return partitions;
}

Page PageBuilder::takePage() {
  for (auto& [rank, record] : records_) page_.records.push_back(std::move(record));
  page_.isComplete = true;
  for (const auto& [partition, scan] : scans_) {
    page_.first[partition] = scan.first;
    page_.next[partition] = scan.next;
    if (scan.next != scan.last) page_.isComplete = false;
  }
  return std::move(page_);
}

}  // namespace klamm::tools::inspect

#include "log/segment_swap.h"

#include <algorithm>
#include <iterator>
#include <set>

#include "base/format.h"
#include "log/segment.h"

namespace klamm::broker::log {
namespace {

constexpr const char* kSwappedFiles[] = {".txnindex", ".timeindex", ".index", ".log"};

/// Returns the base offsets of the segments that have any file with this suffix.
[[nodiscard]] std::set<std::int64_t> segmentsWith(const std::vector<DirectoryEntry>& entries, std::string_view suffix) {
  std::set<std::int64_t> segments;
  for (const DirectoryEntry& entry : entries) {
    if (entry.isDirectory || !entry.name.ends_with(suffix)) continue;
    for (const char* extension : kSwappedFiles)
      if (const auto base = offsetOfFileName(entry.name, extension + std::string(suffix))) segments.insert(*base);
  }
  return segments;
}

/// Returns the offset after a ".log.swap" file. Fails with CorruptMessage if the file is incomplete.
[[nodiscard]] Result<std::int64_t> endOfSwap(Disk& disk, const std::string& directory, std::int64_t base,
                                             std::uint64_t size) {
  Segment segment(disk, directory, base, 0);
  segment.setSuffix(kSwapSuffix);
  segment.takeExisting(size, 0);
  std::int64_t end = base + 1;
  std::uint64_t scanned = 0;
  const Status read = segment.forEachHeader(0, [&](const record::BatchHeader& header, std::uint64_t) {
    if (header.baseOffset < base || header.baseOffset - base > INT32_MAX) return false;
    end = header.nextOffset();
    scanned += header.sizeInBytes();
    return true;
  });
  if (!read && read.error().code() != ErrorCode::CorruptMessage) return fail(read.error());
  if (scanned == size) return end;
  return fail(ErrorCode::CorruptMessage,
              formatted("{} is damaged at position {}. Nothing was changed. Restore the partition from a backup, or, "
                        "if it has no \".deleted\" files and still has all old segments, remove its \".swap\" files",
                        segment.paths().front(), scanned));
}

/// Returns the segments whose offsets the ".log.swap" files cover.
[[nodiscard]] Result<std::vector<std::int64_t>> replacedBy(Disk& disk, const std::string& directory,
                                                           const std::vector<DirectoryEntry>& entries,
                                                           const std::vector<std::int64_t>& swaps) {
  std::int64_t first = INT64_MAX;
  std::int64_t end = 0;
  for (const DirectoryEntry& entry : entries) {
    const auto base = offsetOfFileName(entry.name, ".log.swap");
    if (!base || !std::binary_search(swaps.begin(), swaps.end(), *base)) continue;
    first = std::min(first, *base);
    KLAMM_TRY_ASSIGN(end, endOfSwap(disk, directory, *base, entry.size));
  }
  std::vector<std::int64_t> replaced;
  for (const DirectoryEntry& entry : entries)
    if (const auto base = offsetOfFileName(entry.name, ".log"); base && first <= *base && *base < end)
      replaced.push_back(*base);
  return replaced;
}

}  // namespace

Status SwapStep::perform(Disk& disk, const std::string& directory, std::vector<std::string>& deleted) const {
  const char* from = kSwapSuffix;
  const char* to = "";
  if (kind == Kind::Commit) {
    from = kCleanedSuffix;
    to = kSwapSuffix;
  } else if (kind == Kind::Retire) {
    from = "";
    to = ".deleted";
  }
  for (const std::int64_t base : segments) {
    for (const char* extension : extensions) {
      const std::string path = directory + "/" + segmentFileName(base, extension);
      KLAMM_TRY_ASSIGN(const bool exists, disk.exists(path + from));
      if (!exists) continue;
      KLAMM_TRY(disk.rename(path + from, path + to));
      if (kind == Kind::Retire) deleted.push_back(path + to);
    }
  }
  return {};
}

/// Recovery takes the ".swap" files below the lowest ".cleaned" file, and replaces everything from the first to the
/// last of them. So several cleaned segments are committed newest first, and published in order.
std::deque<SwapStep> swapSteps(const std::vector<std::int64_t>& replaced, const std::vector<std::int64_t>& cleaned) {
  const std::vector<const char*> all(std::begin(kSwappedFiles), std::end(kSwappedFiles));
  std::deque<SwapStep> steps{{SwapStep::Kind::Retire, replaced, {all.front()}},
                             {SwapStep::Kind::Retire, replaced, {all.rbegin(), all.rend() - 1}}};
  for (auto base = cleaned.rbegin(); base != cleaned.rend(); ++base)
    steps.insert(steps.end() - 2, {SwapStep::Kind::Commit, {*base}, all});
  for (const std::int64_t base : cleaned) {
    steps.push_back({SwapStep::Kind::PublishLog, {base}, {all.back()}});
    steps.push_back({SwapStep::Kind::PublishIndexes, {base}, {all.begin(), all.end() - 1}});
  }
  return steps;
}

Result<bool> recoverSwap(Disk& disk, const std::string& directory, const std::vector<DirectoryEntry>& entries,
                         const Log& log) {
  const std::set<std::int64_t> swaps = segmentsWith(entries, kSwapSuffix);
  if (swaps.empty()) return false;
  const std::set<std::int64_t> cleaned = segmentsWith(entries, kCleanedSuffix);
  const std::vector<std::int64_t> committed(swaps.begin(),
                                            cleaned.empty() ? swaps.end() : swaps.lower_bound(*cleaned.begin()));
  KLAMM_TRY_ASSIGN(const auto replaced, replacedBy(disk, directory, entries, committed));
  log.info("{}: {} the interrupted swap of segment {}", directory, committed.empty() ? "undoing" : "finishing",
           *swaps.begin());
  for (auto base = std::next(swaps.begin(), std::ssize(committed)); base != swaps.end(); ++base)
    for (const char* extension : kSwappedFiles)
      KLAMM_TRY(disk.remove(directory + "/" + segmentFileName(*base, extension) + kSwapSuffix));
  KLAMM_TRY(disk.sync({&directory, 1}));
  std::vector<std::string> deleted;
  for (const SwapStep& step : swapSteps(replaced, committed)) {
    if (step.kind == SwapStep::Kind::Commit) continue;
    KLAMM_TRY(step.perform(disk, directory, deleted));
    KLAMM_TRY(disk.sync({&directory, 1}));
  }
  return true;
}

}  // namespace klamm::broker::log

#include "log/cleaned_writer.h"

#include <algorithm>

namespace klamm::broker::log {
namespace {

/// Calls `change` unless the partition was deleted, in which case the directory's name may belong to another log.
template <class Change>
[[nodiscard]] Status changeDirectory(const CleaningPlan& plan, Change change) {
  Status outcome = fail(ErrorCode::Cancelled, "the partition was deleted");
  (void)plan.lease->use([&] {
    outcome = change();
    return outcome;
  });
  return outcome;
}

}  // namespace

CleanedWriter::CleanedWriter(const CleaningPlan& plan, std::span<const SegmentSummary> inputs)
    : plan_(plan), group_{.endOffset = inputs.back().endOffset}, nextOffset_(inputs.front().baseOffset) {
  for (const SegmentSummary& input : inputs) {
    group_.replaced.push_back(input.baseOffset);
    maxBytes_ += input.size;
  }
  maxBytes_ = std::clamp<std::uint64_t>(maxBytes_, static_cast<std::uint64_t>(plan.config.segmentBytes), INT32_MAX);
}

Status CleanedWriter::startSegment() {
  auto& segment = group_.segments.emplace_back(std::make_unique<Segment>(
      *plan_.disk, plan_.directory, nextOffset_, static_cast<std::uint32_t>(plan_.config.indexIntervalBytes)));
  segment->setSuffix(kCleanedSuffix);
  segment->setActive(true);
  return changeDirectory(plan_, [&] { return segment->create(plan_.nowMillis); });
}

Status CleanedWriter::append(BytesView batch, const AbortedTransaction* aborted) {
  if (group_.segments.empty()) KLAMM_TRY(startSegment());
  const std::uint64_t size = group_.segments.back()->size() + buffer_.size();
  if (size > 0 && size + batch.size() > maxBytes_) {
    KLAMM_TRY(closeSegment());
    KLAMM_TRY(startSegment());
  }
  KLAMM_TRY_ASSIGN(const auto header, record::BatchHeader::parse(batch));
  buffer_.insert(buffer_.end(), batch.begin(), batch.end());
  locations_.push_back(BatchLocation::of(header));
  nextOffset_ = header.nextOffset();
  if (aborted != nullptr) group_.segments.back()->aborted().add(*aborted);
  return {};
}

Result<std::size_t> CleanedWriter::write() {
  const std::size_t size = buffer_.size();
  if (size == 0) return size;
  const BytesView pieces[] = {buffer_};
  bool isBroken = false;  // any failure ends the pass
  KLAMM_TRY(group_.segments.back()->append(pieces, locations_, isBroken));
  buffer_.clear();
  locations_.clear();
  return size;
}

Status CleanedWriter::closeSegment() {
  KLAMM_TRY(write());
  Segment& segment = *group_.segments.back();
  const std::vector<std::string> paths = segment.paths();
  // Records without timestamps expire by this time.
  const std::string lastInput = plan_.directory + "/" + segmentFileName(group_.replaced.back(), ".log");
  KLAMM_TRY_ASSIGN(const std::int64_t modified, plan_.disk->modificationTime(lastInput));
  KLAMM_TRY(changeDirectory(plan_, [&]() -> Status {
    KLAMM_TRY(segment.saveIndexes());
    return plan_.disk->setModificationTime(paths.front(), modified);
  }));
  KLAMM_TRY_ASSIGN(const auto file, segment.file());
  KLAMM_TRY(file->sync());
  KLAMM_TRY(plan_.disk->sync(std::span(paths).subspan(1)));
  segment.setActive(false);
  segment.setDurable(true);
  return {};
}

Result<CleanedGroup> CleanedWriter::finish() {
  if (group_.segments.empty()) KLAMM_TRY(startSegment());
  KLAMM_TRY(closeSegment());
  // The swap needs this name. Freeing a large file takes too long for a rename on the loop.
  KLAMM_TRY(plan_.disk->remove(plan_.directory + "/" + segmentFileName(group_.replaced.front(), ".log.deleted")));
  KLAMM_TRY(plan_.disk->sync({&plan_.directory, 1}));
  return std::move(group_);
}

Status removeCleanedFiles(const CleaningPlan& plan) {
  KLAMM_TRY_ASSIGN(const auto entries, plan.disk->list(plan.directory));
  for (const DirectoryEntry& entry : entries) {
    if (!entry.name.ends_with(kCleanedSuffix)) continue;
    const std::string path = plan.directory + "/" + entry.name;
    // While the file is open, removing its name is quick. Its space is then freed without holding the lease.
    const auto held = plan.disk->open(path, OpenMode::Read);
    KLAMM_TRY(changeDirectory(plan, [&] { return plan.disk->remove(path); }));
  }
  return {};
}

}  // namespace klamm::broker::log

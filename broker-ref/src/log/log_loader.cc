#include "log/log_loader.h"

#include <algorithm>
#include <set>

#include "base/format.h"
#include "log/checkpoint.h"

namespace klamm::broker::log {

using record::BatchHeader;

namespace {

/// How much of the log to scan for producer batches that a snapshot omits: five requests of the default maximum size.
constexpr std::uint64_t kEarlierBatchBytes = std::uint64_t{5} * 1024 * 1024;

constexpr std::string_view kTopicIdLine = "topic_id: ";

/// `partition.metadata`: "version: 0", "topic_id: <22 characters>".
std::optional<Uuid> topicIdIn(std::string_view text) {
  const std::size_t at = text.find(kTopicIdLine);
  if (at == std::string_view::npos) return std::nullopt;
  text.remove_prefix(at + kTopicIdLine.size());
  const auto id = Uuid::parse(text.substr(0, text.find_first_of("\r\n")));
  return id ? std::optional<Uuid>(*id) : std::nullopt;
}

/// Ids are random, so a one-character difference means a damaged file rather than a different id.
bool areNearlyEqual(const Uuid& id, const Uuid& other) {
  const std::string first = id.toString();
  const std::string second = other.toString();
  int different = 0;
  for (std::size_t i = 0; i < first.size(); ++i) different += first[i] == second[i] ? 0 : 1;
  return different <= 1;
}

/// Apache Kafka's cleaner leaves gaps between segments, below the progress that it records. Ours leaves none.
bool mayBeCompacted(const PartitionLog::OpenOptions& options, std::int64_t gapStart, std::int64_t gapEnd) {
  const std::string logDirectory = options.directory.substr(0, options.directory.rfind('/'));
  const std::string progress = logDirectory + "/cleaner-offset-checkpoint";
  if (!options.config.compact || !options.disk->exists(progress).value_or(true)) return false;
  // If Kafka was the last to use the directory, its cleaner may have died before it recorded its progress.
  if (!options.disk->exists(logDirectory + "/.klamm_boot").value_or(false)) return true;
  if (gapStart < options.recoveryPoint) return true;
  auto cleaned = readOffsetCheckpoint(*options.disk, progress);
  return !cleaned || gapEnd <= (*cleaned)[options.name];
}

}  // namespace

Result<std::optional<Uuid>> storedTopicId(Disk& disk, const std::string& directory) {
  const std::string path = directory + "/partition.metadata";
  KLAMM_TRY_ASSIGN(const bool exists, disk.exists(path));
  if (!exists) return std::nullopt;
  KLAMM_TRY_ASSIGN(const std::string text, disk.readText(path));
  return topicIdIn(text);
}

bool belongsToOtherTopic(const std::optional<Uuid>& stored, const Uuid& topicId) {
  return stored && !stored->isZero() && !areNearlyEqual(*stored, topicId);
}

Status LogLoader::load() {
  KLAMM_TRY(log_.disk_.createDirectory(log_.directory_));
  KLAMM_TRY(checkTopicId());
  KLAMM_TRY_ASSIGN(auto entries, log_.disk_.list(log_.directory_));
  KLAMM_TRY_ASSIGN(const bool hadSwap, recoverSwap(log_.disk_, log_.directory_, entries, log_.log_));
  if (hadSwap) {
    KLAMM_TRY_ASSIGN(entries, log_.disk_.list(log_.directory_));
  }
  KLAMM_TRY(removeLeftovers(entries));
  KLAMM_TRY(openSegments(entries));
  log_.logStartOffset_ = std::max(options_.logStartOffset, log_.segments_.begin()->first);
  for (const auto& [base, segment] : log_.segments_) segment->setDurable(!isNew_);
  const bool hasEpochs = log_.epochs_->load(log_.disk_, log_.directory_ + "/leader-epoch-checkpoint");
  if (!options_.cleanShutdown) KLAMM_TRY(recoverTail());
  KLAMM_TRY(findLogEnd());
  log_.recoveryPoint_ =
      options_.cleanShutdown ? log_.logEndOffset_ : std::min(options_.recoveryPoint, log_.logEndOffset_);
  log_.highWatermark_ = log_.logStartOffset_;
  KLAMM_TRY(completeEpochs(hasEpochs));
  log_.producers_->listSnapshots(entries);
  KLAMM_TRY(loadTransactionIndexes(entries));
  KLAMM_TRY(restoreProducers(log_, unindexedFrom_));
  std::vector<std::int64_t> bases;
  for (const auto& [base, segment] : log_.segments_) bases.push_back(base);
  log_.producers_->removeStraySnapshots(bases);
  return {};
}

Status LogLoader::checkTopicId() {
  const std::string path = log_.directory_ + "/partition.metadata";
  KLAMM_TRY_ASSIGN(const auto stored, storedTopicId(log_.disk_, log_.directory_));
  if (stored && log_.topicId_.isZero()) log_.topicId_ = *stored;
  if (log_.topicId_.isZero() || stored == log_.topicId_) return {};
  if (belongsToOtherTopic(stored, log_.topicId_)) {
    return fail(ErrorCode::InconsistentTopicId,
                formatted("directory '{}' belongs to topic id {}, not to {}", log_.directory_, stored->toString(),
                          log_.topicId_.toString()));
  }
  // The id is synced before the recovery point covers any record. So if there is a recovery point, a missing id only
  // means a damaged file. If there is none, a power loss may have left records of a deleted topic with this name.
  // Apache Kafka also sets such a directory aside.
  const bool mayBeForeign = options_.powerLost && options_.recoveryPoint == 0 && !options_.isMetadata;
  KLAMM_TRY_ASSIGN(const auto entries, log_.disk_.list(log_.directory_));
  const bool hasRecords = std::any_of(entries.begin(), entries.end(), [](const DirectoryEntry& entry) {
    return entry.size > 0 && (entry.name.ends_with(".log") || entry.name.ends_with(".log.swap"));
  });
  if (hasRecords && mayBeForeign && !stored)
    return fail(ErrorCode::InconsistentTopicId,
                formatted("directory '{}' contains records but no topic id", log_.directory_));
  ++log_.nameChanges_;  // the next flush syncs it before the recovery point moves
  return log_.disk_.write(
      path, asBytes(std::string_view(formatted("version: 0\n{}{}", kTopicIdLine, log_.topicId_.toString()))));
}

Status LogLoader::removeLeftovers(std::vector<DirectoryEntry>& entries) {
  std::set<std::int64_t> segments;
  for (const DirectoryEntry& entry : entries)
    if (const auto base = offsetOfFileName(entry.name, ".log")) segments.insert(*base);
  const auto isLeftover = [&](const std::string& name) {
    for (const char* suffix : {".deleted", ".cleaned", ".tmp", ".swap"})
      if (name.ends_with(suffix)) return true;
    for (const char* suffix : {".index", ".timeindex", ".txnindex"})
      if (const auto base = offsetOfFileName(name, suffix)) return !segments.contains(*base);
    return false;
  };
  for (const DirectoryEntry& entry : entries) {
    if (entry.isDirectory || !isLeftover(entry.name)) continue;
    log_.log_.info("{}: removing the leftover file {}", log_.name_, entry.name);
    KLAMM_TRY(log_.disk_.remove(log_.directory_ + "/" + entry.name));
  }
  return {};
}

Status LogLoader::openSegments(const std::vector<DirectoryEntry>& entries) {
  for (const DirectoryEntry& entry : entries) {
    const auto base = offsetOfFileName(entry.name, ".log");
    if (!base || entry.isDirectory) continue;
    auto segment = std::make_unique<Segment>(log_.disk_, log_.directory_, *base,
                                             static_cast<std::uint32_t>(log_.config_.indexIntervalBytes));
    segment->takeExisting(entry.size, options_.nowMillis);
    log_.segments_.emplace(*base, std::move(segment));
  }
  if (log_.segments_.empty()) {
    isNew_ = true;
    // If the recovery point is above 0, the log had records that were deleted. Start after them, so that their offsets
    // are not reused. The metadata log always starts at 0.
    return addSegment(options_.isMetadata ? 0 : std::max(options_.logStartOffset, options_.recoveryPoint));
  }
  log_.active().setActive(true);
  return {};
}

Status LogLoader::addSegment(std::int64_t offset) {
  auto segment = std::make_unique<Segment>(log_.disk_, log_.directory_, offset,
                                           static_cast<std::uint32_t>(log_.config_.indexIntervalBytes));
  segment->setActive(true);
  KLAMM_TRY(segment->create(options_.nowMillis));
  ++log_.nameChanges_;
  log_.segments_.emplace(offset, std::move(segment));
  return {};
}

Status LogLoader::recoverTail() {
  // Skip segments below the log start, which may be partly deleted. Recovery may remove later segments, so look up the
  // next one by offset.
  for (std::int64_t base = log_.floorSegment(std::max(options_.recoveryPoint, log_.logStartOffset_))->first;;) {
    KLAMM_TRY(recover(*log_.segments_.at(base)));
    const auto next = log_.segments_.upper_bound(base);
    if (next == log_.segments_.end()) return {};
    base = next->first;
  }
}

Status LogLoader::recover(Segment& segment) {
  segment.setDurable(false);
  KLAMM_TRY_ASSIGN(const Segment::CheckResult check, segment.check([this](const BatchHeader& header) {
    if (isMarker(header) && header.baseOffset >= options_.recoveryPoint)
      unindexedFrom_ = std::min(unindexedFrom_, header.baseOffset);
    if (recovered_.empty() || header.partitionLeaderEpoch > recovered_.back().epoch)
      recovered_.push_back({header.partitionLeaderEpoch, header.baseOffset});
  }));
  if (check.good > 0) ++log_.nameChanges_;  // its directory entry may not have been synced before the crash
  // A power loss may destroy a segment's tail, or entire segments, while later segments survive.
  const auto next = log_.segments_.upper_bound(segment.baseOffset());
  const bool hasGap = options_.powerLost && next != log_.segments_.end() &&
                      next->first > std::max(check.nextOffset, log_.logStartOffset_) &&
                      !mayBeCompacted(options_, check.nextOffset, next->first);
  if (check.isWhole() && !hasGap) return {};
  KLAMM_TRY(checkTruncation(segment, check));
  if (hasGap) log_.log_.warn("{}: the records from {} to {} are lost", log_.name_, check.nextOffset, next->first - 1);
  if (!check.isWhole())
    log_.log_.warn("{}: truncated {} bytes after position {} of segment {}: they are not complete batches", log_.name_,
                   check.stored - check.good, check.good, segment.baseOffset());
  // Remove the segments after the gap, newest first, so that a crash here cannot create another gap.
  while (log_.segments_.rbegin()->first > segment.baseOffset()) {
    log_.log_.warn("{}: removing segment {}, which follows the truncation point", log_.name_,
                   log_.segments_.rbegin()->first);
    KLAMM_TRY(log_.dropSegment(log_.segments_.rbegin()->first));
  }
  segment.setActive(true);
  KLAMM_TRY(segment.truncateFile(check.good));
  // Sync the truncation, so that a power loss cannot mix the old records with new ones.
  const std::string paths[] = {log_.directory_ + "/" + segmentFileName(segment.baseOffset(), ".log"), log_.directory_};
  return log_.disk_.sync(paths);
}

Status LogLoader::checkTruncation(const Segment& segment, const Segment::CheckResult& check) const {
  if (check.hasOldFormat) {
    return fail(ErrorCode::CorruptMessage,
                formatted("{}/{} has a message in format v0 or v1 at position {}, which only Apache Kafka can serve. "
                          "Nothing was changed",
                          log_.directory_, segmentFileName(segment.baseOffset(), ".log"), check.good));
  }
  const bool recordsFollow =
      check.hasLaterBatches || std::any_of(log_.segments_.upper_bound(segment.baseOffset()), log_.segments_.end(),
                                           [](const auto& item) { return item.second->size() > 0; });
  const auto epoch = log_.epochs_->latest();
  const bool wasSynced = options_.cleanShutdown || check.nextOffset < options_.recoveryPoint ||
                         (options_.isMetadata && epoch && check.nextOffset < epoch->startOffset);
  // The metadata log syncs each batch before using it, so only a torn, unsynced final batch can be a failed write.
  const bool mayBeUnfinished = options_.isMetadata ? check.isTorn && !wasSynced : true;
  if (!recordsFollow && mayBeUnfinished) return {};
  // A power loss affects only unsynced data.
  if (options_.powerLost && !wasSynced) return {};
  return fail(
      ErrorCode::CorruptMessage,
      formatted("{}/{} is damaged at position {}, and {}. Nothing was changed. Restore the file from a backup. To "
                "discard the rest of the log instead, truncate the file to {} bytes and remove the later segments",
                log_.directory_, segmentFileName(segment.baseOffset(), ".log"), check.good,
                recordsFollow ? "complete records follow" : "the cause is not an interrupted write", check.good));
}

Status LogLoader::findLogEnd() {
  auto end = log_.active().readNextOffset();
  if (!end && end.error().code() == ErrorCode::CorruptMessage) {
    log_.log_.warn("{}: {}; running crash recovery on the last segment", log_.name_, end.error().context());
    KLAMM_TRY(recover(log_.active()));
    end = log_.active().readNextOffset();
  }
  if (!end) return fail(end.error());
  log_.logEndOffset_ = *end;
  if (log_.logEndOffset_ >= log_.logStartOffset_) return {};
  // A power loss cut the log below its start offset. Hide the remaining segments instead of removing them, in case the
  // checkpoint is wrong.
  log_.log_.warn("{}: log end offset {} is below log start offset {}: continuing from the start offset", log_.name_,
                 log_.logEndOffset_, log_.logStartOffset_);
  log_.active().setActive(false);
  KLAMM_TRY(addSegment(log_.logStartOffset_));
  log_.logEndOffset_ = log_.logStartOffset_;
  return {};
}

Status LogLoader::completeEpochs(bool hasFile) {
  LeaderEpochs& epochs = *log_.epochs_;
  // The epoch file may not reach back to the log start. This happens if the log used to start at a later snapshot that
  // is now damaged.
  const bool coversStart = log_.logStartOffset_ == log_.logEndOffset_ || epochs.epochOf(log_.logStartOffset_) >= 0;
  if (!(hasFile && coversStart) && log_.logEndOffset_ > log_.segments_.begin()->first) {
    epochs.clear();
    log_.log_.info("{}: leader-epoch-checkpoint is missing or damaged: rebuilding it from the batches", log_.name_);
    for (auto place = log_.floorSegment(log_.logStartOffset_); place != log_.segments_.end(); ++place) {
      KLAMM_TRY(place->second->forEachHeader(0, [&](const BatchHeader& header, std::uint64_t) {
        const auto latest = epochs.latest();
        if (!latest || header.partitionLeaderEpoch > latest->epoch)
          (void)epochs.assign(header.partitionLeaderEpoch, header.baseOffset);
        return true;
      }));
    }
  }
  // The checkpoint may be older than the batches: power was lost, or a follower has replaced them.
  if (!recovered_.empty() && recovered_.front().epoch >= 0 && epochs.latest() != recovered_.back()) {
    // A follower that started over at a later offset has none of the records that the file describes.
    const bool hasStartedOver = recovered_.front().startOffset == log_.segments_.begin()->first;
    (void)epochs.truncateFromEnd(hasStartedOver ? 0 : recovered_.front().startOffset);
  }
  for (const EpochEntry& entry : recovered_) {
    const auto latest = epochs.latest();
    if (!latest || entry.epoch > latest->epoch) (void)epochs.assign(entry.epoch, entry.startOffset);
  }
  (void)epochs.truncateFromEnd(log_.logEndOffset_);
  (void)epochs.truncateFromStart(log_.logStartOffset_);
  return {};
}

void LogLoader::loadEarlierBatches(PartitionLog& log, std::int64_t covered) {
  if (log.producers_->all().empty()) return;
  // Walk back from `covered` until the segments add up to at least kEarlierBatchBytes.
  auto place = log.segments_.lower_bound(covered);
  if (place == log.segments_.begin()) return;
  std::uint64_t bytes = 0;
  while (bytes < kEarlierBatchBytes && place != log.segments_.begin()) {
    --place;
    bytes += place->second->size();
  }
  std::uint64_t position = 0;
  for (std::int64_t back = 64; bytes > kEarlierBatchBytes; back *= 4) {
    const std::int64_t offset = std::max(place->first, covered - back);
    const auto found = place->second->find(offset);
    const auto batch = found ? *found : std::nullopt;  // the pass below reports any damage
    if (batch) position = batch->position;
    if (!batch || offset == place->first || bytes - position >= kEarlierBatchBytes) break;
  }
  RecentBatches recent;
  for (; place != log.segments_.end() && place->first < covered; ++place) {
    const Status read = place->second->forEachHeader(position, [&](const BatchHeader& header, std::uint64_t) {
      if (header.baseOffset < covered) recent.note(header);
      return header.baseOffset < covered;
    });
    position = 0;
    if (read) continue;
    log.log_.warn("{}: segment {}: {}; producer state for earlier batches is lost, so retries of them will be rejected",
                  log.name_, place->first, read.error().context());
    recent = {};
  }
  log.producers_->addEarlierBatches(recent);
}

Status LogLoader::loadTransactionIndexes(const std::vector<DirectoryEntry>& entries) {
  std::set<std::int64_t> indexed;
  for (const DirectoryEntry& entry : entries) {
    if (const auto segment = offsetOfFileName(entry.name, ".index")) indexed.insert(*segment);
    const auto base = offsetOfFileName(entry.name, ".txnindex");
    const auto place = base ? log_.segments_.find(*base) : log_.segments_.end();
    if (place == log_.segments_.end()) continue;
    KLAMM_TRY_ASSIGN(const bool exists, log_.disk_.exists(place->second->aborted().path()));
    if (!exists) continue;  // it was a leftover
    const std::int64_t end = std::next(place) == log_.segments_.end() ? log_.logEndOffset_ : std::next(place)->first;
    KLAMM_TRY_ASSIGN(const bool isIntact, place->second->aborted().load(*base, end));
    if (!isIntact) unindexedFrom_ = std::min(unindexedFrom_, *base);
    place->second->aborted().truncateTo(log_.recoveryPoint_);
  }
  // Operators repair a partition by removing all of its indexes, so treat a segment without them as unindexed.
  for (auto place = log_.floorSegment(log_.logStartOffset_); place != log_.segments_.end(); ++place)
    if (place->first < log_.recoveryPoint_ && !indexed.contains(place->first))
      unindexedFrom_ = std::min(unindexedFrom_, place->first);
  return {};
}

Status LogLoader::replayProducers(PartitionLog& log, Segment& segment, std::uint64_t position) {
  Status read;
  bool isRepaired = false;
  KLAMM_TRY(segment.forEachHeader(position, [&](const BatchHeader& header, std::uint64_t at) {
    log.producers_->update(header);
    if (!isMarker(header)) return true;
    const auto batch = segment.readBatch(
        {.position = static_cast<std::uint32_t>(at), .size = static_cast<std::uint32_t>(header.sizeInBytes())});
    read = batch ? batch->checkCrc() : fail(batch.error());
    if (const auto marker = read ? TransactionMarker::of(*batch) : std::nullopt) {
      const bool wasMissing = log.noteMarker(segment, *marker, header.baseOffset);
      if (wasMissing && header.baseOffset < log.recoveryPoint_) isRepaired = true;
    }
    return read.has_value();
  }));
  KLAMM_TRY(read);
  log.producers_->transactions().onHighWatermark(log.highWatermark_);
  const Status saved = segment.aborted().save();
  if (!isRepaired) return {};  // the next flush covers the entries
  // Sync now, because the next start trusts index entries below the recovery point.
  KLAMM_TRY(saved);
  const std::string paths[] = {segment.aborted().path(), log.directory_};
  return log.disk_.sync(paths);
}

Status LogLoader::restoreProducers(PartitionLog& log, std::int64_t limit) {
  // Include deleted records whose segment still exists, because their producers may still be writing.
  const std::int64_t oldest = log.floorSegment(log.logStartOffset_)->first;
  const std::int64_t covered = log.producers_->restore(oldest, std::min(std::max(limit, oldest), log.logEndOffset_));
  loadEarlierBatches(log, covered);
  if (covered >= log.logEndOffset_) return {};
  for (auto place = log.floorSegment(covered); place != log.segments_.end(); ++place) {
    const auto next = std::next(place);
    Segment& segment = *place->second;
    KLAMM_TRY_ASSIGN(const auto first, segment.find(std::max(covered, segment.baseOffset())));
    if (!first) continue;
    KLAMM_TRY(replayProducers(log, segment, first->position));
    if (next != log.segments_.end()) {
      log.producers_->setMapEndOffset(next->first);
      (void)log.producers_->takeSnapshot();  // only speeds up the next start
    }
  }
  log.producers_->setMapEndOffset(log.logEndOffset_);
  return {};
}

}  // namespace klamm::broker::log

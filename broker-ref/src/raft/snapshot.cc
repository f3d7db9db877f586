// Names, encodes and reads the snapshot files of the metadata log (KIP-630). It corresponds to Java's Snapshots,
// RecordsSnapshotWriter and RecordsSnapshotReader. The functions keep no state, and run on the loop or the worker.
//
// A snapshot is intact only if every batch has a valid CRC and the file ends with the footer. Without that rule, a file
// that was cut between two batches would load as if the missing metadata had never existed. Damage is not an error
// here, because the caller can use an earlier snapshot or fetch another.

#include "raft/snapshot.h"

#include <charconv>
#include <utility>

#include "base/format.h"
#include "protocol/records/snapshot_footer_record.h"
#include "protocol/records/snapshot_header_record.h"
#include "raft/control_records.h"

namespace klamm::broker::raft {
namespace {

using record::BatchBuilder;
using record::ControlRecordType;

/// A batch ends once it has this size, well below the 8 MiB that Apache Kafka reads.
constexpr std::size_t kBatchBytes = 1024 * 1024;

/// Parses the end offset and epoch from a snapshot's file name. Returns nullopt for other files.
std::optional<LogEnd> parseSnapshotName(std::string_view file) {
  constexpr std::string_view kSuffix = ".checkpoint";
  constexpr std::size_t kOffset = 20, kEpoch = 10;
  // The directory also holds segments, and unfinished or deleted snapshots, whose names have a further suffix.
  if (file.size() != kOffset + 1 + kEpoch + kSuffix.size() || !file.ends_with(kSuffix) || file[kOffset] != '-')
    return std::nullopt;
  LogEnd snapshot;
  const char* at = file.data();
  const bool offset = std::from_chars(at, at + kOffset, snapshot.offset).ptr == at + kOffset;
  const bool epoch =
      std::from_chars(at + kOffset + 1, at + kOffset + 1 + kEpoch, snapshot.epoch).ptr == at + kOffset + 1 + kEpoch;
  return offset && epoch ? std::optional(snapshot) : std::nullopt;
}

/// Adds the batch's records to the snapshot. Returns whether it ends with the footer.
[[nodiscard]] Result<bool> readBatch(const record::RecordBatchView& batch, Snapshot& snapshot) {
  KLAMM_TRY(batch.checkCrc());
  // The header's batch may name the voters. Control records are not metadata.
  if (batch.header().isControl()) {
    KLAMM_TRY(snapshot.voters.replay(batch));
    bool isFooter = false;
    KLAMM_TRY(forEachControl(batch, [&](ControlRecordType type, const Buffer&) {
      isFooter = type == ControlRecordType::SnapshotFooter;
      return Status();
    }));
    return isFooter;
  }
  KLAMM_TRY_ASSIGN(record::RecordReader records, batch.records(kDecompressionLimit));
  record::RecordView record;
  while (records.next(record))
    if (record.value) snapshot.records.push_back(Buffer::copyOf(*record.value));
  KLAMM_TRY(records.status());
  return false;
}

/// Concatenates batches with consecutive offsets.
struct SnapshotWriter {
  [[nodiscard]] Status add(BatchBuilder& batch, bool isControl) {
    record::BatchFields fields;
    fields.baseOffset = offset;
    fields.partitionLeaderEpoch = epoch;
    fields.control = isControl;
    offset += batch.count();
    KLAMM_TRY_ASSIGN(const Buffer bytes, batch.close(fields));
    text.append(asText(bytes.view()));
    return {};
  }
  std::int32_t epoch = 0;
  std::int64_t offset = 0;
  std::string text = {};
};

}  // namespace

std::string snapshotPath(const std::string& directory, const LogEnd& end) {
  return formatted("{}/{:020}-{:010}.checkpoint", directory, end.offset, end.epoch);
}

Result<std::vector<LogEnd>> listSnapshots(log::Disk& disk, const std::string& directory) {
  KLAMM_TRY_ASSIGN(const auto entries, disk.list(directory));
  std::vector<LogEnd> ends;
  // The entries are sorted by name, and the numbers are padded with zeros, so the last snapshot is the newest.
  for (auto entry = entries.rbegin(); entry != entries.rend(); ++entry)
    if (const auto end = parseSnapshotName(entry->name)) ends.push_back(*end);
  return ends;
}

Result<std::string> encodeSnapshot(const Snapshot& snapshot, std::int64_t nowMillis) {
  SnapshotWriter file{.epoch = snapshot.end.epoch};
  BatchBuilder head;
  protocol::SnapshotHeaderRecord header;
  header.lastContainedLogTimestamp = nowMillis;
  KLAMM_TRY(appendControl(head, nowMillis, ControlRecordType::SnapshotHeader, header));
  KLAMM_TRY(snapshot.voters.appendTo(head, nowMillis));
  KLAMM_TRY(file.add(head, /*isControl=*/true));

  for (auto value = snapshot.records.begin(); value != snapshot.records.end();) {
    BatchBuilder batch;
    for (std::size_t bytes = 0; value != snapshot.records.end() && bytes < kBatchBytes; ++value) {
      (void)batch.append(nowMillis, std::nullopt, value->view());
      bytes += value->size();
    }
    KLAMM_TRY(file.add(batch, /*isControl=*/false));
  }

  BatchBuilder foot;
  KLAMM_TRY(appendControl(foot, nowMillis, ControlRecordType::SnapshotFooter, protocol::SnapshotFooterRecord()));
  KLAMM_TRY(file.add(foot, /*isControl=*/true));
  return std::move(file.text);
}

Result<std::optional<Snapshot>> loadSnapshot(log::Disk& disk, const std::string& path, const LogEnd& end) {
  KLAMM_TRY_ASSIGN(const std::string text, disk.readText(path));
  const Buffer bytes = Buffer::copyOf(asBytes(text));
  record::BatchReader batches(bytes);
  // The voters were set somewhere below the snapshot's end. For the snapshot that formatting writes, this gives -1,
  // which tells the first leader to copy them into the log.
  Snapshot snapshot{.end = end, .voters = {.offset = end.offset - 1}};
  for (;;) {
    const auto batch = batches.next();
    // The batch is malformed, or the file has ended without a footer.
    if (!batch || !*batch) return std::nullopt;
    const auto isFooter = readBatch(**batch, snapshot);
    if (!isFooter) return std::nullopt;
    // The footer counts only at the very end of the file.
    if (*isFooter && batches.rest().size() == 0) return std::optional(std::move(snapshot));
  }
}

}  // namespace klamm::broker::raft

#pragma once
// One segment of a partition's log: a file of batches and its indexes.

#include <array>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/buffer_chain.h"
#include "base/result.h"
#include "log/disk.h"
#include "log/offset_index.h"
#include "log/transaction_index.h"
#include "record/batch.h"
#include "work/age_calculator.h"

namespace klamm::broker::log {

/// No batch starts past this offset, so that sums of offsets and record counts cannot overflow.
inline constexpr std::int64_t kMaxOffset = std::int64_t{1} << 62;

/// The suffixes of a compacted segment's files while it is written, and while it replaces the old segments.
inline constexpr const char* kCleanedSuffix = ".cleaned";
inline constexpr const char* kSwapSuffix = ".swap";

/// Threading: value type.
struct SegmentSummary {
  std::int64_t baseOffset = 0;
  std::int64_t endOffset = 0;  ///< the next segment's base offset, or the log end offset
  std::uint64_t size = 0;
};

/// A batch's location in a segment.
struct BatchLocation {
  std::int64_t baseOffset = 0;
  std::int64_t lastOffset = 0;
  std::int64_t maxTimestamp = -1;
  std::uint32_t position = 0;
  std::uint32_t size = 0;

  [[nodiscard]] static BatchLocation of(const record::BatchHeader& header, std::uint64_t position = 0) noexcept {
    return {.baseOffset = header.baseOffset,
            .lastOffset = header.lastOffset(),
            .maxTimestamp = header.maxTimestamp,
            .position = static_cast<std::uint32_t>(position),
            .size = static_cast<std::uint32_t>(header.sizeInBytes())};
  }
};

/// The result of a timestamp lookup. Threading: value type.
struct TimestampAndOffset {
  std::int64_t timestamp = -1;
  std::int64_t offset = -1;
  std::int32_t leaderEpoch = -1;
  /// If set, the record is in this batch, which is too large to decompress on the loop. `timestamp` and `offset` are
  /// then lower bounds; findRecord() computes the exact values.
  std::optional<record::RecordBatchView> unopened = {};
};

/// Updates `timestamp` and `offset` to the batch's first record at or after both, if there is one. Decompresses up to
/// 256 MiB into memory. Threading: any thread.
void findRecord(const record::RecordBatchView& batch, std::int64_t& timestamp, std::int64_t& offset);

/// `<base offset, 20 digits><suffix>`, e.g. "00000000000000000812.log".
[[nodiscard]] std::string segmentFileName(std::int64_t baseOffset, std::string_view suffix);
/// Parses the offset from such a name. Returns nullopt for other names.
[[nodiscard]] std::optional<std::int64_t> offsetOfFileName(std::string_view name, std::string_view suffix);

/// Holds the batches from baseOffset up to the next segment. The file is opened on first use. It stays open while the
/// segment is active or unsynced, because the kernel forgets write errors on closed files. Otherwise it stays open only
/// for readers, including a FileRange that is being sent.
///
/// Truncation removes whole batches, including one that straddles the offset.
///
///     batches: [10..10] [11..30] [31..100] [101..103]
///     truncateTo(31)  -> [10..10] [11..30]               next offset 31
///     truncateTo(50)  -> [10..10] [11..30]               next offset 31: 31..49 went with their batch
///
/// Threading: the log's thread. The cleaner's thread owns a new segment until it hands it to the log.
class Segment {
 public:
  Segment(Disk& disk, std::string directory, std::int64_t baseOffset, std::uint32_t indexIntervalBytes);

  /// Sets the text that follows the usual names of the files. Does not rename them.
  void setSuffix(const char* suffix);
  /// Does the same for the file of batches only. Call setSuffix() before the segment is changed or deleted.
  void setLogSuffix(const char* suffix) noexcept { suffix_ = suffix; }
  /// Creates the empty file.
  [[nodiscard]] Status create(std::int64_t nowMillis);
  /// Adopts an existing file of this size without opening it.
  void takeExisting(std::uint64_t size, std::int64_t nowMillis) noexcept;

  [[nodiscard]] std::int64_t baseOffset() const noexcept { return baseOffset_; }
  [[nodiscard]] std::uint64_t size() const noexcept { return size_; }
  /// Returns the largest timestamp, with the last offset of its batch.
  [[nodiscard]] Result<TimestampOffset> largestTimestamp();
  /// Returns the largest timestamp, or the file's modification time if no record has one. Returns nullopt on failure.
  [[nodiscard]] std::optional<std::int64_t> newestTime();
  /// Returns the first batch's timestamp, or -1.
  [[nodiscard]] std::int64_t firstTimestamp();
  [[nodiscard]] TransactionIndex& aborted() noexcept { return aborted_; }

  /// Writes `pieces`, the bytes of `batches`, then fills in their positions and indexes them. On failure, restores the
  /// file. Sets `broken` if that also fails.
  [[nodiscard]] Status append(std::span<const BytesView> pieces, std::span<BatchLocation> batches, bool& broken);

  /// Returns the first batch whose last offset is at or after `offset`, or nullopt if there is none.
  [[nodiscard]] Result<std::optional<BatchLocation>> find(std::int64_t offset);
  /// Shortens a range of `length` bytes at `first` to end on a batch boundary, since a partial batch is useless to the
  /// reader. `first` must fit.
  [[nodiscard]] Result<std::uint64_t> endWithBatch(const BatchLocation& first, std::uint64_t length);
  /// Returns [position, position + length) as a file range. If the file has no descriptor, reads the bytes into memory.
  [[nodiscard]] Result<ChainPart> range(std::uint64_t position, std::uint64_t length);
  [[nodiscard]] Result<record::RecordBatchView> readBatch(const BatchLocation& location);
  /// Returns the first record at or after `timestamp` whose offset is at least `from`.
  [[nodiscard]] Result<std::optional<TimestampAndOffset>> findTimestamp(std::int64_t timestamp, std::int64_t from);
  /// Calls `visit` with the header of every batch from `position` on.
  [[nodiscard]] Status forEachHeader(std::uint64_t position,
                                     const std::function<bool(const record::BatchHeader&, std::uint64_t)>& visit);
  /// Calls `visit` with every whole batch from `position` on.
  [[nodiscard]] Status forEachBatch(std::uint64_t position,
                                    const std::function<Status(const record::RecordBatchView&)>& visit);
  /// Returns the offset after the last batch. Fails with CorruptMessage unless the file ends with a complete batch.
  [[nodiscard]] Result<std::int64_t> readNextOffset();

  /// The result of check().
  struct CheckResult {
    std::uint64_t good = 0;        ///< size of the valid prefix in bytes
    std::uint64_t stored = 0;      ///< file size in bytes
    std::int64_t nextOffset = 0;   ///< the offset after the valid batches
    bool isTorn = false;           ///< one partially written batch follows the valid ones
    bool hasLaterBatches = false;  ///< intact batches follow the damage
    bool hasOldFormat = false;     ///< an intact message in format v0 or v1 follows the valid batches
    [[nodiscard]] bool isWhole() const noexcept { return good == stored; }
  };
  /// Reads the whole file and checks each batch's CRC and order, up to the first damaged batch. Rebuilds both indexes
  /// in memory for the valid batches. Changes no file. `visit` sees each good batch.
  [[nodiscard]] Result<CheckResult> check(const std::function<void(const record::BatchHeader&)>& visit);
  /// Truncates the file, to remove the invalid data that check() found.
  [[nodiscard]] Status truncateFile(std::uint64_t size);
  /// Rebuilds both indexes from the batch headers.
  [[nodiscard]] Status rebuildIndexes();
  [[nodiscard]] Result<std::uint64_t> truncateTo(std::int64_t offset);

  /// The limits that make shouldRoll() call for a new segment.
  struct RollParams {
    std::uint64_t segmentBytes = 0;
    std::int64_t segmentMs = 0;  ///< segment.ms minus the jitter
    std::size_t maxIndexBytes = 0;
    AgeCalculator ages = {};
  };
  [[nodiscard]] bool shouldRoll(const RollParams& rules, std::size_t bytes, std::int64_t maxTimestamp,
                                std::int64_t lastOffset, std::int64_t nowMillis);
  /// Reserves disk space for a file of this size; see File::reserve(). Only the first call has an effect.
  void reserve(std::uint64_t size);
  /// Frees the active segment's unused space, including any that an earlier process has reserved.
  void releaseReserved();
  /// The active segment keeps its file open.
  void setActive(bool active);
  /// Finalizes and writes the indexes. On failure they stay in memory.
  [[nodiscard]] Status saveIndexes();
  [[nodiscard]] Result<std::shared_ptr<File>> file();
  /// Returns the paths of the segment's files, whether or not they exist.
  [[nodiscard]] std::vector<std::string> paths() const;
  /// Returns true if all of the segment's data is on disk. An inactive segment then stays durable.
  [[nodiscard]] bool isDurable() const noexcept { return durable_; }
  void setDurable(bool durable) noexcept;
  /// Renames the files to `.deleted` and returns the new names. If renaming the log file fails, nothing changes.
  [[nodiscard]] Result<std::vector<std::string>> markDeleted();
  /// Closes the files and drops the cached indexes.
  void closeFiles();

 private:
  static constexpr std::size_t kRecent = 16;

  void cacheRecent(const BatchLocation& location);
  void indexBatch(const BatchLocation& location);
  [[nodiscard]] std::string path(std::string_view extension) const;
  /// Checks the indexes before first use, and rebuilds them if missing or implausible.
  [[nodiscard]] Status checkIndexes();
  [[nodiscard]] Result<bool> areIndexesPlausible();
  void forgetIndexes();
  void releaseIfIdle() noexcept;

  Disk& disk_;
  std::string directory_;
  const char* suffix_ = "";
  std::int64_t baseOffset_;
  std::uint32_t indexIntervalBytes_;
  std::uint64_t size_ = 0;
  std::uint64_t bytesSinceIndexEntry_ = 0;
  std::int64_t created_ = 0;
  bool active_ = false;
  bool isReserved_ = false;
  bool indexesChecked_ = false;
  bool durable_ = false;
  std::shared_ptr<File> held_;  ///< keeps the file open while the segment is active or unsynced
  std::weak_ptr<File> shared_;  ///< valid while readers hold the file
  OffsetIndex offsets_;
  TimeIndex times_;
  TransactionIndex aborted_;
  std::optional<std::int64_t> firstTimestamp_;      ///< the first batch's timestamp, from which segment.ms is measured
  std::optional<TimestampOffset> largest_;          ///< loaded from the time index when needed
  std::array<BatchLocation, kRecent> recent_ = {};  ///< the latest batches, cached for readers at the tail
  std::size_t recentCount_ = 0;
};

}  // namespace klamm::broker::log

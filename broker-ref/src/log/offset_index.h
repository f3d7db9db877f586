#pragma once
// A segment's two indexes, offset -> position and timestamp -> offset, in Kafka's format and with Kafka's rules.

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "log/disk.h"

namespace klamm::broker::log {

/// A file of sorted, fixed-size entries, with no preallocated space.
///
///     file:    [entry 0][entry 1] ... [entry n-1]      read on first use; a large one block by block
///     memory:  [entry n][entry n+1] ...                appended since; written by save()
///
/// An active segment's newest entries exist only in memory, so a crash requires a rebuild from the records. An
/// unreadable file counts as damaged. Threading: the log's thread.
class IndexFile {
 public:
  IndexFile(Disk& disk, std::string path, std::size_t entrySize)
      : disk_(disk), path_(std::move(path)), entrySize_(entrySize) {}

  /// Returns the bytes of entry `i`, valid until the next call. Loads the file when needed.
  [[nodiscard]] const std::byte* entry(std::size_t i);
  [[nodiscard]] std::size_t entries();
  /// Appends an entry and returns its bytes for the caller to fill.
  [[nodiscard]] std::byte* append();
  void keepFirst(std::size_t entries);
  /// Writes the unsaved entries and trims the file. Safe to retry after a failure.
  [[nodiscard]] Status save();
  /// Returns true if the file existed and was complete and readable.
  [[nodiscard]] bool isIntact();
  [[nodiscard]] const std::string& path() const noexcept { return path_; }
  void setPath(std::string path) { path_ = std::move(path); }
  /// Discards the in-memory state. The next use reloads the file.
  void forget();

 private:
  /// Files up to kSmall are read whole and closed. Larger ones are read kBlockEntries at a time.
  static constexpr std::size_t kSmall = 64 * 1024;
  static constexpr std::size_t kBlockEntries = 512;

  void load();
  [[nodiscard]] Status readBlock(std::size_t firstEntry, std::size_t count);

  Disk& disk_;
  std::string path_;
  std::size_t entrySize_;
  bool loaded_ = false;
  bool isIntact_ = false;
  bool changed_ = false;
  std::shared_ptr<File> file_;     ///< open while the index is large and in use
  std::size_t storedEntries_ = 0;  ///< valid entries in the file
  std::vector<std::byte> block_;   ///< the cached block
  std::size_t blockStart_ = 0;     ///< number of the first entry in block_
  std::vector<std::byte> tail_;    ///< entries that the file does not have yet
};

struct OffsetPosition {
  std::int64_t offset = 0;
  std::uint32_t position = 0;
};

/// entry: offset - base int32 | position int32. The offset is the last one of the batch at that position.
/// Threading: the log's thread.
class OffsetIndex {
 public:
  static constexpr std::size_t kEntrySize = 8;
  OffsetIndex(Disk& disk, std::string path, std::int64_t baseOffset)
      : file_(disk, std::move(path), kEntrySize), baseOffset_(baseOffset) {}

  void append(std::int64_t offset, std::uint32_t position);
  /// Returns the last entry at or below `offset`, or {base, 0} if there is none.
  [[nodiscard]] OffsetPosition lookup(std::int64_t offset);
  /// Returns the position of the last indexed batch that starts before `position`, or 0.
  [[nodiscard]] std::uint32_t lastBatchBelow(std::uint64_t position);
  /// Drops entries at or above `offset`.
  void truncateTo(std::int64_t offset);
  [[nodiscard]] bool isFull(std::size_t maxBytes) { return file_.entries() >= maxBytes / kEntrySize; }
  /// Returns false if the index has a bad length, is zeroed, is not increasing or does not fit a segment of this size.
  [[nodiscard]] bool isPlausible(std::uint64_t logSize);
  [[nodiscard]] IndexFile& file() noexcept { return file_; }

 private:
  [[nodiscard]] OffsetPosition at(std::size_t i);
  IndexFile file_;
  std::int64_t baseOffset_;
};

struct TimestampOffset {
  std::int64_t timestamp = -1;
  std::int64_t offset = -1;
};

/// entry: timestamp int64 | offset - base int32. No record up to and including the offset has a later timestamp.
/// Threading: the log's thread.
class TimeIndex {
 public:
  static constexpr std::size_t kEntrySize = 12;
  TimeIndex(Disk& disk, std::string path, std::int64_t baseOffset)
      : file_(disk, std::move(path), kEntrySize), baseOffset_(baseOffset) {}

  /// Adds the entry if its timestamp is greater than the last one.
  void maybeAppend(std::int64_t timestamp, std::int64_t offset);
  /// Returns the last entry at or before `timestamp`, or {-1, base} if there is none.
  [[nodiscard]] TimestampOffset lookup(std::int64_t timestamp);
  [[nodiscard]] TimestampOffset last();
  void truncateTo(std::int64_t offset);
  [[nodiscard]] bool isFull(std::size_t maxBytes) { return file_.entries() + 1 >= maxBytes / kEntrySize; }
  /// Returns false if the index has a bad length, is zeroed or is not increasing. A non-empty segment needs an entry.
  [[nodiscard]] bool isPlausible(std::uint64_t logSize);
  [[nodiscard]] IndexFile& file() noexcept { return file_; }

 private:
  [[nodiscard]] TimestampOffset at(std::size_t i);
  IndexFile file_;
  std::int64_t baseOffset_;
};

}  // namespace klamm::broker::log

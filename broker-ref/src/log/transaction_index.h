#pragma once
// A segment's `.txnindex` file: the transactions whose abort marker is in that segment.

#include <cstdint>
#include <string>
#include <vector>

#include "base/result.h"
#include "log/disk.h"

namespace klamm::broker::log {

struct AbortedTransaction {
  std::int64_t producerId = -1;
  std::int64_t firstOffset = -1;
  std::int64_t lastOffset = -1;  ///< offset of the abort marker
  /// All transactions that started below this offset had ended once the marker was written.
  std::int64_t lastStableOffset = -1;
  friend bool operator==(const AbortedTransaction&, const AbortedTransaction&) = default;
};

/// Keeps the entries in memory, in the order of their markers. The file exists only once there is an entry, and entries
/// that are already in it are never rewritten. Threading: the log's thread.
class TransactionIndex {
 public:
  TransactionIndex(Disk& disk, std::string path) : disk_(disk), path_(std::move(path)) {}

  /// Reads the file up to the first entry that is damaged or outside [baseOffset, endOffset). Returns false if it
  /// stopped early.
  [[nodiscard]] Result<bool> load(std::int64_t baseOffset, std::int64_t endOffset);
  /// Adds an entry. Returns false if the index already covers its marker.
  bool add(const AbortedTransaction& aborted);
  /// Drops the entries whose marker is at or after `offset`.
  void truncateTo(std::int64_t offset);
  /// Brings the file up to date, without syncing it.
  [[nodiscard]] Status save();

  /// Appends the transactions that overlap [from, upTo). Returns true if later segments cannot have more.
  bool collect(std::int64_t from, std::int64_t upTo, std::vector<AbortedTransaction>& out) const;
  [[nodiscard]] bool empty() const noexcept { return entries_.empty(); }
  /// Stays true after the file is removed, because the removal must be synced too.
  [[nodiscard]] bool hasFile() const noexcept { return hasFile_; }
  [[nodiscard]] const std::string& path() const noexcept { return path_; }
  void setPath(std::string path) { path_ = std::move(path); }

 private:
  Disk& disk_;
  std::string path_;
  std::vector<AbortedTransaction> entries_;
  std::size_t saved_ = 0;  ///< number of entries already in the file
  bool isDirty_ = false;
  bool hasFile_ = false;
};

}  // namespace klamm::broker::log

#pragma once
// Tracks the batches of idempotent producers so that the log can recognize retries, and their transactions.

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "base/result.h"
#include "log/disk.h"
#include "log/open_transactions.h"
#include "log/transaction_index.h"
#include "log/transaction_marker.h"
#include "record/batch_header.h"

namespace klamm::broker::log {

/// One stored batch of a producer.
struct BatchMetadata {
  std::int32_t lastSequence = -1;
  std::int64_t lastOffset = -1;
  std::int32_t offsetDelta = 0;
  std::int64_t timestamp = -1;
  [[nodiscard]] std::int32_t firstSequence() const noexcept;
  [[nodiscard]] std::int64_t firstOffset() const noexcept { return lastOffset - offsetDelta; }
  friend bool operator==(const BatchMetadata&, const BatchMetadata&) = default;
};

/// The state of one producer id: its epoch and the last five batches, oldest first.
struct ProducerEntry {
  static constexpr std::size_t kBatchesKept = 5;

  std::int16_t epoch = record::kNoProducerEpoch;
  std::int64_t lastTimestamp = -1;  ///< timestamp of its last record, which may come from any clock
  std::int64_t lastSeen = -1;  ///< time of last activity on this broker's clock; -1 if seen since the last expire()
  std::int32_t coordinatorEpoch = -1;
  std::int64_t currentTxnFirstOffset = -1;
  std::uint8_t count = 0;
  std::array<BatchMetadata, kBatchesKept> batches = {};

  void add(const BatchMetadata& batch);
  [[nodiscard]] const BatchMetadata* last() const noexcept { return count == 0 ? nullptr : &batches[count - 1U]; }
  [[nodiscard]] const BatchMetadata* find(std::int32_t firstSequence, std::int32_t lastSequence) const noexcept;
};

/// Each producer's last batches in a range of the log. Supplies the batches that a snapshot omits.
///
///     snapshot of producer 7:   epoch 0, last batch [15..19]           Kafka's format has room for one batch
///     the log before it:        ... [5..9] [10..14] [15..19]
///     retry of [10..14]:        out of order by the snapshot alone, but a duplicate by the log
///
/// After a clean shutdown, Kafka forgets the earlier batches and rejects such a retry. The producer then bumps its
/// epoch and writes the records twice. Threading: one thread.
class RecentBatches {
 public:
  void note(const record::BatchHeader& batch);
  [[nodiscard]] const ProducerEntry* find(std::int64_t producerId) const noexcept;

 private:
  std::unordered_map<std::int64_t, ProducerEntry> producers_;
};

/// The result of a sequence check: append, duplicate or error.
struct SequenceVerdict {
  Error error = {};
  std::optional<BatchMetadata> duplicate = {};
};

/// A producer's attempt to open a transaction in this log, pending confirmation from its coordinator (KIP-890).
struct Verification {
  std::uint64_t guard = 0;  ///< token that the append must supply; never 0
  std::int16_t epoch = 0;
  std::int32_t lowestSequence = 0;  ///< keeps later batches from overtaking one whose verification failed
  bool isV2 = false;
  std::int64_t lastSeen = -1;  ///< as in ProducerEntry
};

/// All producers of one log.
///
///     sequence of producer 7, epoch 0:   stored [0..9] [10..14] [15..19]
///     batch [20..24]  -> appended                batch [10..14] -> duplicate, acknowledged with its original offset
///     batch [21..25]  -> OutOfOrderSequenceNumber   epoch 1, [0..3] -> appended, epoch 0 is fenced from now on
///     2147483647 is followed by 0
///
/// A producer without state (expired, or its records deleted) may begin with any sequence, as in Kafka since KIP-360.
/// The state survives as a `.snapshot` file, written when a segment is rolled and at a clean stop, plus the records
/// after it.
///
/// Threading: the log's thread.
class ProducerStates {
 public:
  ProducerStates(Disk& disk, std::string directory) : disk_(disk), directory_(std::move(directory)) {}

  /// Checks a client batch's epoch and sequence without changing any state.
  [[nodiscard]] SequenceVerdict check(const record::BatchHeader& batch) const;
  /// Records a stored batch, whose offsets must be assigned.
  void update(const record::BatchHeader& batch);

  [[nodiscard]] bool hasOpenTransaction(std::int64_t producerId, std::int16_t epoch) const;
  /// Starts a verification or joins the current one, and returns its guard. A transaction marker invalidates the guard.
  [[nodiscard]] std::uint64_t beginVerification(std::int64_t producerId, const Verification& wanted);
  /// Succeeds if the batch is part of the producer's open transaction, is allowed to start one, or does not need one.
  [[nodiscard]] Status checkTransaction(const record::BatchHeader& batch, std::uint64_t guard) const;
  /// Rejects the markers of deposed coordinators and of earlier transactions.
  [[nodiscard]] Status checkMarker(const TransactionMarker& marker, bool isV2) const;
  /// Records a stored marker after update(). Returns the transaction that it aborts, if any.
  [[nodiscard]] std::optional<AbortedTransaction> endTransaction(const TransactionMarker& marker, std::int64_t offset);
  /// Voids the producer's verification after a marker, unless it is for a later v2 transaction.
  void voidVerification(const TransactionMarker& marker, bool isV2);
  [[nodiscard]] OpenTransactions& transactions() noexcept { return transactions_; }

  /// Records that the state covers everything below `offset`.
  void setMapEndOffset(std::int64_t offset) noexcept { mapEndOffset_ = offset; }
  /// Drops producers that have been idle for `expirationMs` by this broker's clock. Record timestamps are not used,
  /// because imported records may be much older.
  void expire(std::int64_t nowMillis, std::int64_t expirationMs);
  void clear();
  /// Starts over at `offset` without producers. Removes every snapshot, including the one from the last clean stop.
  void resetTo(std::int64_t offset) { (void)restore(offset, -1); }

  /// Loads the newest readable snapshot at or below `offset`. Removes damaged and later snapshots. Returns the offset
  /// that the state covers, or `from` if there is no snapshot.
  [[nodiscard]] std::int64_t restore(std::int64_t from, std::int64_t offset);
  /// Returns the offset of the snapshot that the last restore() loaded, or -1.
  [[nodiscard]] std::int64_t restoredOffset() const noexcept { return restoredOffset_; }
  /// Adds earlier batches to producers that have only the one from the snapshot.
  void addEarlierBatches(const RecentBatches& recent);
  /// Writes `<mapEndOffset>.snapshot` unless it is already current. The next flush makes it durable. Recovery detects
  /// an incomplete file by its CRC.
  [[nodiscard]] Status takeSnapshot();
  /// Returns the snapshots that have not been passed to noteSynced() yet.
  [[nodiscard]] const std::vector<std::string>& unsynced() const noexcept { return unsynced_; }
  /// Returns the lowest offset among those snapshots, or INT64_MAX.
  [[nodiscard]] std::int64_t firstUnsyncedSnapshot() const;
  void noteSynced(const std::vector<std::string>& paths);
  /// Removes the snapshots that belong to none of these segments, except for the newest such snapshot.
  void removeStraySnapshots(const std::vector<std::int64_t>& segmentBaseOffsets);
  [[nodiscard]] Status removeSnapshot(std::int64_t offset);
  [[nodiscard]] const std::vector<std::int64_t>& snapshotOffsets() const noexcept { return snapshots_; }
  /// Finds the snapshot files among the directory's entries.
  void listSnapshots(const std::vector<DirectoryEntry>& entries);

  [[nodiscard]] const std::unordered_map<std::int64_t, ProducerEntry>& all() const noexcept { return producers_; }

  /// The file's bytes: version int16 (1) | crc uint32 (CRC-32C of what follows) | entries (Kafka's ProducerSnapshot).
  [[nodiscard]] static std::vector<std::byte> encodeSnapshot(
      const std::unordered_map<std::int64_t, ProducerEntry>& producers);
  [[nodiscard]] static Result<std::unordered_map<std::int64_t, ProducerEntry>> decodeSnapshot(BytesView bytes);

 private:
  [[nodiscard]] std::string snapshotPath(std::int64_t offset) const;

  Disk& disk_;
  std::string directory_;
  std::unordered_map<std::int64_t, ProducerEntry> producers_;
  std::unordered_map<std::int64_t, Verification> verifications_;
  OpenTransactions transactions_;
  std::int64_t mapEndOffset_ = 0;
  std::int64_t lastSnapshotOffset_ = -1;
  std::int64_t restoredOffset_ = -1;
  std::vector<std::int64_t> snapshots_;  ///< ascending
  std::vector<std::string> unsynced_;    ///< paths
};

}  // namespace klamm::broker::log

#pragma once
// Opens and recovers a partition's directory.

#include <cstdint>
#include <vector>

#include "log/partition_log.h"

namespace klamm::broker::log {

/// Fills a PartitionLog from its directory.
///
///     clean stop:  segments as they are, state from the snapshot at the log end; the last batch is read and, if there
///                  are idempotent producers, the headers of the last 5 MiB
///     after a crash, recovery point 1630:
///        [0 ........ 811][812 ...... 1629][1630 .... 2100, torn batch]
///         trusted         trusted          every batch's CRC is checked, the file ends after offset 2100, both
///                                          indexes are rebuilt
///        producer state: newest readable snapshot at or below 2101, the headers of the last 5 MiB before it (see
///                        RecentBatches), then the batch headers after it
///
/// Recovery may always truncate an incomplete tail of the last segment. It may drop data that follows damage only after
/// a power loss, since the kernel writes pages in any order. Any other damage fails the load and changes nothing.
///
/// Threading: the log's thread.
class LogLoader {
 public:
  LogLoader(PartitionLog& log, const PartitionLog::OpenOptions& options) : log_(log), options_(options) {}

  [[nodiscard]] Status load();
  /// Rebuilds producer state from the newest snapshot at or below `limit` and the batches after it. Adds the aborted
  /// transactions among them to the indexes.
  [[nodiscard]] static Status restoreProducers(PartitionLog& log, std::int64_t limit = INT64_MAX);

 private:
  /// Reads each producer's earlier batches from the log. A snapshot holds only the last batch, but the four before it
  /// may also be retried. Ignores damage, because the snapshot is enough to open the log.
  static void loadEarlierBatches(PartitionLog& log, std::int64_t covered);
  [[nodiscard]] static Status replayProducers(PartitionLog& log, Segment& segment, std::uint64_t position);
  [[nodiscard]] Status loadTransactionIndexes(const std::vector<DirectoryEntry>& entries);
  [[nodiscard]] Status checkTopicId();
  [[nodiscard]] Status removeLeftovers(std::vector<DirectoryEntry>& entries);
  [[nodiscard]] Status openSegments(const std::vector<DirectoryEntry>& entries);
  [[nodiscard]] Status recoverTail();
  [[nodiscard]] Status recover(Segment& segment);
  /// Succeeds if it is safe to discard the data after a segment's valid batches.
  [[nodiscard]] Status checkTruncation(const Segment& segment, const Segment::CheckResult& check) const;
  [[nodiscard]] Status findLogEnd();
  /// Adds the epochs that the checkpoint lacks.
  [[nodiscard]] Status completeEpochs(bool hasFile);
  [[nodiscard]] Status addSegment(std::int64_t offset);

  PartitionLog& log_;
  const PartitionLog::OpenOptions& options_;
  std::vector<EpochEntry> recovered_;       ///< epochs found in the checked batches
  std::int64_t unindexedFrom_ = INT64_MAX;  ///< the transaction indexes may lack the markers from here on
  bool isNew_ = false;                      ///< the directory had no segment
};

/// Returns the topic id stored in a partition's directory, or nullopt if there is none.
[[nodiscard]] Result<std::optional<Uuid>> storedTopicId(Disk& disk, const std::string& directory);
/// Returns true if the ids differ. A one-character difference counts as damage, not as another topic.
[[nodiscard]] bool belongsToOtherTopic(const std::optional<Uuid>& stored, const Uuid& topicId);

}  // namespace klamm::broker::log

#pragma once
// Snapshots of the metadata: the files beside the metadata log, in Apache Kafka's format.

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/buffer.h"
#include "base/result.h"
#include "log/disk.h"
#include "raft/voters.h"

namespace klamm::broker::raft {

/// Replaces all records below its end. The file is `<end offset, 20 digits>-<epoch, 10 digits>.checkpoint`:
///
///     control batch: SnapshotHeader [KRaftVersion] [KRaftVoters]
///     batches:       metadata records
///     control batch: SnapshotFooter
///
/// Threading: value type.
struct Snapshot {
  LogEnd end = {};
  VoterSet voters = {};              ///< stored only if they are dynamic
  std::vector<Buffer> records = {};  ///< the values of its data records
};

[[nodiscard]] std::string snapshotPath(const std::string& directory, const LogEnd& end);
/// Returns the ends of the snapshots in the directory, the newest first.
[[nodiscard]] Result<std::vector<LogEnd>> listSnapshots(log::Disk& disk, const std::string& directory);
/// Returns the content of the snapshot's file.
[[nodiscard]] Result<std::string> encodeSnapshot(const Snapshot& snapshot, std::int64_t nowMillis);
/// Reads a snapshot. Returns nullopt if the file is unfinished or damaged, and fails on a disk error.
[[nodiscard]] Result<std::optional<Snapshot>> loadSnapshot(log::Disk& disk, const std::string& path, const LogEnd& end);

}  // namespace klamm::broker::raft

#pragma once
// Builds a follower's fetch position and applies the leader's response.

#include <cstdint>

#include "log/partition_log.h"
#include "protocol/01_fetch.h"

namespace klamm::broker {

using FollowerPosition = protocol::FetchRequest::FetchPartition;

/// Returns where the log ends, and the epoch of its last record.
[[nodiscard]] FollowerPosition positionOf(log::PartitionLog& log, std::int32_t partition, std::int32_t leaderEpoch);

enum class FollowResult : std::uint8_t {
  Appended,   ///< zero or more records were appended
  Truncated,  ///< sync the truncation before the next fetch
  Emptied,    ///< as Truncated; the log may have missed deletions, so it is copied again
  Postponed,  ///< nothing was appended; save the checkpoints, then fetch the same records again
};

/// Applies the response to a fetch from the log end offset. Truncates by leader epoch (KIP-101, KIP-279), and adopts
/// the high watermark only as far as the log is known to match the leader's. Fails with the leader's or the log's
/// error. `hasMatched` is true once a call in this leader epoch has returned Appended.
///
/// With `mayMissDeletions`, the log starts over at a gap if the leader may have removed a tombstone or marker past the
/// log's end. A leader removes none while a replica is out of sync, so the flag is false for a log that was blank or in
/// sync in this leader epoch.
[[nodiscard]] Result<FollowResult> follow(log::PartitionLog& log, std::int32_t leaderEpoch, bool hasMatched,
                                          const protocol::FetchResponse::PartitionData& response,
                                          std::int64_t nowMillis, bool mayMissDeletions = false);

/// Returns true if the log has neither records nor producers.
[[nodiscard]] bool isBlank(log::PartitionLog& log);

}  // namespace klamm::broker

#pragma once
// Builds a follower's fetch position and applies the leader's response.

#include <cstdint>

#include "log/partition_log.h"
#include "protocol/01_fetch.h"

namespace klamm::broker {

using FollowerPosition = protocol::FetchRequest::FetchPartition;

/// Returns where the log ends, and the epoch of its last record.
[[nodiscard]] FollowerPosition positionOf(log::PartitionLog& log, std::int32_t partition, std::int32_t leaderEpoch);

enum class Followed : std::uint8_t {
  Appended,   ///< zero or more records were appended
  Truncated,  ///< sync the truncation before the next fetch
};

/// Applies the response to a fetch from the log end offset. Truncates by leader epoch (KIP-101, KIP-279), and adopts
/// the high watermark only as far as the log is known to match the leader's. Fails with the leader's or the log's
/// error. `hasMatched` is true once a call in this leader epoch has returned Appended.
[[nodiscard]] Result<Followed> follow(log::PartitionLog& log, std::int32_t leaderEpoch, bool hasMatched,
                                      const protocol::FetchResponse::PartitionData& response, std::int64_t nowMillis);

}  // namespace klamm::broker

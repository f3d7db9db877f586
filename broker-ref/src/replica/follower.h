#pragma once
// How a follower asks its leader for records, and what it does with the answer.

#include <cstdint>

#include "log/partition_log.h"
#include "protocol/01_fetch.h"

namespace klamm::broker {

using FollowerPosition = protocol::FetchRequest::FetchPartition;

/// Returns where the log ends, and the epoch of its last record.
[[nodiscard]] FollowerPosition positionOf(log::PartitionLog& log, std::int32_t partition, std::int32_t leaderEpoch);

enum class Followed : std::uint8_t {
  Appended,   ///< possibly nothing
  Truncated,  ///< make that durable before the next fetch
};

/// Applies the answer to a fetch from the log's present end. The log is truncated by leader epoch (KIP-101, KIP-279),
/// and takes the high watermark only where it is known to match the leader's. Fails with the leader's error, or the
/// log's.
[[nodiscard]] Result<Followed> follow(log::PartitionLog& log, std::int32_t leaderEpoch,
                                      const protocol::FetchResponse::PartitionData& answer, std::int64_t nowMillis);

}  // namespace klamm::broker

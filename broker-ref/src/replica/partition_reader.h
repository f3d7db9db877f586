#pragma once
// Reads one partition for a fetch.

#include <klamm/record.h>

#include <cstdint>
#include <optional>
#include <vector>

#include "base/buffer_chain.h"
#include "base/clock.h"
#include "base/logging.h"
#include "base/uuid.h"
#include "net/loop.h"
#include "replica/fetch_session.h"
#include "replica/partition.h"
#include "replica/replication_throttle.h"

namespace klamm::broker {

enum class IsolationLevel : std::int8_t { ReadUncommitted = 0, ReadCommitted = 1 };

/// The replica id of tools that read any replica up to its end.
inline constexpr std::int32_t kDebuggingConsumer = -2;

/// One partition of a fetch.
struct FetchPartition {
  TopicPartition partition = {};
  Uuid topicId = {};  ///< zero when the request named the topic
  std::int64_t fetchOffset = 0;
  std::int32_t maxBytes = 0;
  std::optional<std::int32_t> currentLeaderEpoch = {};
  std::optional<std::int32_t> lastFetchedEpoch = {};
  std::int64_t logStartOffset = -1;                ///< sent only by followers
  std::int64_t highWatermark = kAnyHighWatermark;  ///< sent only by followers (KIP-1166)
  ErrorCode rejection = ErrorCode::None;           ///< if set, the partition is not read and does not end the wait
};

struct FetchParams {
  std::int32_t replicaId = -1;     ///< a follower's broker id; -1 for consumers
  std::int64_t replicaEpoch = -1;  ///< its broker epoch
  bool mayJoinIsr = false;         ///< see FollowerFetch
  bool isOtherProcess = false;     ///< the metadata lists another epoch for that broker
  Millis maxWait{500};
  std::int32_t minBytes = 1;
  std::int32_t maxBytes = 0x7FFFFFFF;
  IsolationLevel isolation = IsolationLevel::ReadUncommitted;
  bool acceptsFollower = false;                  ///< a consumer that may read from a follower (KIP-392)
  std::vector<std::int32_t> nearerBrokers = {};  ///< brokers in the consumer's rack; empty if this broker is in it
};

struct DivergingEpoch {
  std::int32_t epoch = -1;
  std::int64_t endOffset = -1;
};

/// The result of a fetch for one partition. Results are in request order.
struct FetchedPartition {
  ErrorCode error = ErrorCode::None;
  std::int64_t highWatermark = -1;
  std::int64_t lastStableOffset = -1;
  std::int64_t logStartOffset = -1;
  std::optional<DivergingEpoch> divergingEpoch = {};
  BufferChain records = {};
  std::vector<log::AbortedTransaction> aborted = {};
  bool isLimited = false;           ///< the size limits or a segment's end cut the read short
  bool isUncommitted = false;       ///< the log extends past what this reader may see
  std::uint64_t totalAppended = 0;  ///< bytes that were ever appended to the partition
  std::uint64_t lastChange = 0;     ///< see Partition::lastChange()
  std::int32_t preferredReadReplica = -1;
  std::int64_t deletionsGoneBelow = -1;  ///< for a follower that reads compacted records; see log::CompactionHistory
  bool isUrgent = false;                 ///< must be sent without waiting for records
  FetchPartition wanted = {};
};

/// Returns true if the read succeeded and the reader's log has not diverged.
[[nodiscard]] inline bool matchesLog(const FetchedPartition& read) {
  return read.error == ErrorCode::None && !read.divergingEpoch;
}

/// Decides how much of a log a follower or a consumer may see, and reads it. The caller checks the leadership.
///
/// `budget` is the number of bytes left in the response. With `minOneMessage`, the first batch may exceed the limits.
/// Threading: the loop.
class PartitionReader {
 public:
  PartitionReader(net::Loop& loop, const Log& logger) : loop_(loop), logger_(logger) {}

  /// Reads up to the log end offset, as far as the throttle allows.
  [[nodiscard]] FetchedPartition readForFollower(Partition& partition, std::int32_t follower,
                                                 const FetchPartition& wanted, std::uint64_t budget,
                                                 bool minOneMessage);
  /// Reads up to the high watermark or the last stable offset, or names a preferred read replica.
  [[nodiscard]] FetchedPartition readForConsumer(Partition& partition, const FetchParams& params,
                                                 const FetchPartition& wanted, std::uint64_t budget,
                                                 bool minOneMessage);

  /// Returns the leader's replication throttle.
  [[nodiscard]] ReplicationThrottle& throttle() noexcept { return throttle_; }

 private:
  /// `isolation` is set for a consumer. Without it, returns the batches as they are stored.
  [[nodiscard]] FetchedPartition readLog(Partition& partition, const FetchPartition& wanted, std::int64_t upTo,
                                         std::uint64_t budget, bool minOneMessage,
                                         std::optional<IsolationLevel> isolation = std::nullopt);

  net::Loop& loop_;
  Log logger_;
  ReplicationThrottle throttle_{"leader"};
};

}  // namespace klamm::broker

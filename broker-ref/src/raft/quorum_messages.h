#pragma once
// The quorum's messages, independent of their wire format (see quorum_wire.h).

#include <cstdint>
#include <optional>
#include <tuple>
#include <variant>
#include <vector>

#include "base/buffer.h"
#include "base/buffer_chain.h"
#include "base/result.h"
#include "base/uuid.h"

namespace klamm::broker::raft {

/// Identifies a replica by node and log directory. A voter that loses its disk gets a new directory id and counts as a
/// different replica, because it has forgotten its votes.
struct ReplicaKey {
  std::int32_t id = -1;
  Uuid directory = {};  ///< zero if unknown, as for controller.quorum.voters
  friend bool operator==(const ReplicaKey&, const ReplicaKey&) = default;
  /// Returns true if both keys may refer to the same replica.
  [[nodiscard]] bool matches(const ReplicaKey& other) const noexcept {
    return id == other.id && (directory.isZero() || other.directory.isZero() || directory == other.directory);
  }
};

/// The end offset of a log, epoch or snapshot, with the epoch of its last record. A log with a later epoch is newer,
/// even if it is shorter.
struct LogEnd {
  std::int64_t offset = 0;
  std::int32_t epoch = 0;
  friend bool operator==(const LogEnd&, const LogEnd&) = default;
  friend bool operator<(const LogEnd& a, const LogEnd& b) noexcept {
    return std::tie(a.epoch, a.offset) < std::tie(b.epoch, b.offset);
  }
};

// Epochs never decrease, so one huge epoch would end all elections. A node therefore limits how far it jumps.

/// How far a request may raise a node's epoch. A node that is further behind learns the epoch from a response.
inline constexpr std::int32_t kMaxEpochJump = 1000;
/// Responses may name any epoch up to this one, and files up to half of it. It takes 34 years of one election per
/// second to reach.
inline constexpr std::int32_t kMaxCredibleEpoch = 1 << 30;

/// Returns true if a request, which anyone can send, may move a node from epoch `own` to `epoch`.
[[nodiscard]] constexpr bool isNearEpoch(std::int32_t epoch, std::int32_t own) noexcept {
  return std::int64_t{epoch} - own <= kMaxEpochJump;
}
/// Returns true if another voter's response may move a node from epoch `own` to `epoch`.
[[nodiscard]] constexpr bool isCredibleEpoch(std::int32_t epoch, std::int32_t own) noexcept {
  return epoch <= kMaxCredibleEpoch || isNearEpoch(epoch, own);
}

/// The responding node's view of the leadership. Every response includes it.
struct Leadership {
  std::int32_t leaderId = -1;
  std::int32_t epoch = 0;
  friend bool operator==(const Leadership&, const Leadership&) = default;
};

struct VoteRequest {
  std::int32_t epoch = 0;  ///< the epoch to lead; for a pre-vote, the current one
  ReplicaKey candidate = {};
  Uuid voterDirectory = {};  ///< the recipient's directory id, if known
  LogEnd end = {};           ///< the end of the candidate's log
  bool isPreVote = false;
  std::int32_t voterId = -1;  ///< the recipient's node id; -1 if unspecified
};
struct VoteResponse {
  ErrorCode error = ErrorCode::None;
  Leadership known = {};
  bool isGranted = false;
};

/// Announces a new leader to a voter.
struct BeginEpochRequest {
  Leadership leadership = {};
  Uuid voterDirectory = {};
};
/// Announces the leader's resignation. `successors` lists the most up-to-date voters first.
struct EndEpochRequest {
  Leadership leadership = {};
  std::vector<std::int32_t> successors = {};
};
struct EpochResponse {
  ErrorCode error = ErrorCode::None;
  Leadership known = {};
};

/// Requests the records after `end`. From a voter, it also confirms that all earlier records are on disk.
struct FetchRequest {
  ReplicaKey replica = {};
  std::int32_t epoch = 0;
  LogEnd end = {};
  std::int64_t highWatermark = -1;
};
struct FetchResponse {
  ErrorCode error = ErrorCode::None;
  Leadership known = {};
  std::int64_t highWatermark = -1;
  std::optional<LogEnd> diverging = {};  ///< truncate to this epoch's end or earlier, then fetch again
  std::optional<LogEnd> snapshot = {};   ///< the offset is before the log start; load this snapshot first
  BufferChain records = {};
};

/// Requests part of a snapshot named in a Fetch response.
struct SnapshotRequest {
  ReplicaKey replica = {};
  std::int32_t epoch = 0;
  LogEnd snapshot = {};
  std::int64_t position = 0;
  friend bool operator==(const SnapshotRequest&, const SnapshotRequest&) = default;
};
struct SnapshotResponse {
  ErrorCode error = ErrorCode::None;
  Leadership known = {};
  std::int64_t size = 0;  ///< size of the whole file
  std::int64_t position = 0;
  Buffer bytes = {};
  [[nodiscard]] bool isLast() const noexcept { return position + static_cast<std::int64_t>(bytes.size()) >= size; }
};

using Request = std::variant<VoteRequest, BeginEpochRequest, EndEpochRequest, FetchRequest, SnapshotRequest>;

}  // namespace klamm::broker::raft

#pragma once
// What the voters of the metadata quorum tell each other, without the wrapping of the protocol (see quorum_wire.h).

#include <cstdint>
#include <optional>
#include <tuple>
#include <variant>
#include <vector>

#include "base/buffer.h"
#include "base/parts.h"
#include "base/result.h"
#include "base/uuid.h"

namespace klamm::broker::raft {

/// One replica of the metadata log: a node, and the folder that it keeps the log in. A voter that lost its disk comes
/// back with another directory id, and is another replica: it no longer knows whom it voted for.
struct ReplicaKey {
  std::int32_t id = -1;
  Uuid directory = {};  ///< zero: not known, as for voters that were named by controller.quorum.voters
  friend bool operator==(const ReplicaKey&, const ReplicaKey&) = default;
  /// Whether both may be the same replica.
  [[nodiscard]] bool matches(const ReplicaKey& other) const noexcept {
    return id == other.id && (directory.isZero() || other.directory.isZero() || directory == other.directory);
  }
};

/// Where a log, an epoch or a snapshot ends, and the epoch of the last record there. A log that ends in a later epoch
/// is the newer one, however short it is.
struct LogEnd {
  std::int64_t offset = 0;
  std::int32_t epoch = 0;
  friend bool operator==(const LogEnd&, const LogEnd&) = default;
  friend bool operator<(const LogEnd& a, const LogEnd& b) noexcept {
    return std::tie(a.epoch, a.offset) < std::tie(b.epoch, b.offset);
  }
};

/// Who leads, as the answering node knows it: part of every answer.
struct Leadership {
  std::int32_t leaderId = -1;
  std::int32_t epoch = 0;
  friend bool operator==(const Leadership&, const Leadership&) = default;
};

struct VoteRequest {
  std::int32_t epoch = 0;  ///< that the candidate wants to lead; for a pre-vote the one it is in
  ReplicaKey candidate = {};
  Uuid voterDirectory = {};  ///< of the voter who is asked, if the candidate knows it
  LogEnd end = {};           ///< of the candidate's log
  bool isPreVote = false;
  std::int32_t voterId = -1;  ///< of the voter who is asked; -1: not named
};
struct VoteResponse {
  ErrorCode error = ErrorCode::None;
  Leadership known = {};
  bool isGranted = false;
};

/// The new leader tells a voter of itself.
struct BeginEpochRequest {
  Leadership leadership = {};
  Uuid voterDirectory = {};
};
/// The leader resigns; `successors` by how much of the log they have, the best first.
struct EndEpochRequest {
  Leadership leadership = {};
  std::vector<std::int32_t> successors = {};
};
struct EpochResponse {
  ErrorCode error = ErrorCode::None;
  Leadership known = {};
};

/// Asks for what follows `end`. From a voter it says as well: everything before is on my disk.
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
  std::optional<LogEnd> diverging = {};  ///< the logs differ: cut to where this epoch ends at the latest, ask again
  std::optional<LogEnd> snapshot = {};   ///< the log no longer begins there: load this snapshot first
  Parts records = {};
};

/// Asks for a piece of a snapshot that a Fetch was told of.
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
  std::int64_t size = 0;  ///< of the whole file
  std::int64_t position = 0;
  Buffer bytes = {};
  [[nodiscard]] bool isLast() const noexcept { return position + static_cast<std::int64_t>(bytes.size()) >= size; }
};

using Request = std::variant<VoteRequest, BeginEpochRequest, EndEpochRequest, FetchRequest, SnapshotRequest>;

}  // namespace klamm::broker::raft

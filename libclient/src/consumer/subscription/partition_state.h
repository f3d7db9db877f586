#pragma once
// What a consumer knows about one assigned partition.

#include <klamm/record.h>

#include <compare>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "base/clock.h"
#include "base/pending_response.h"
#include "base/state_table.h"
#include "base/uuid.h"
#include "client/network/lanes.h"
#include "consumer/subscription/log_identity.h"
#include "consumer/subscription/reset_policy.h"

namespace klamm::consumer {

/// What the I/O thread may request for a partition. It starts nothing that the application has not asked for.
enum class FetchPermission : std::uint8_t {
  None,
  Position,  ///< position() needs it looked up or validated
  Records,   ///< poll() also needs it fetched
};

/// The next offset to read, with the epochs needed to detect truncation (KIP-320). Threading: value type.
struct Position {
  std::int64_t offset = 0;
  std::optional<std::int32_t> offsetEpoch = {};  ///< leader epoch of the record before `offset`
  std::int32_t leaderEpoch = -1;                 ///< the leader's epoch when the position was last checked; -1: unknown
};

/// A position, and the log that it belongs to. Threading: value type.
struct SavedPosition {
  LogIdentity log = {};
  Position position = {};
};

/// The sizes of a batch that has been read, in bytes. Threading: value type.
struct BatchSizes {
  std::int64_t fetched = 0;
  std::int64_t decompressed = 0;  ///< 0 if the records are read in place
  std::int64_t perRecord = 0;
};

/// What a FetchBudget knows about a partition. Threading: value type.
struct BudgetAccount {
  /// A place among the waiters. The lowest goes first.
  struct Ticket {
    std::uint64_t round = 0;
    std::int64_t records = 0;  ///< of the backlog
    std::uint64_t number = 0;
    friend auto operator<=>(const Ticket&, const Ticket&) = default;
  };

  std::optional<BatchSizes> batch;  ///< the last one that was read
  std::optional<Ticket> ticket;
  std::uint64_t nextRound = 0;    ///< the earliest in which it may get a grant
  std::int64_t grantedAt = -1;    ///< the offset to fetch
  std::int32_t grantedBytes = 0;  ///< 0 without a grant
  std::int64_t charge = 0;
};

/// One assigned partition.
///
///     position:   the next offset for the application          ( <= nextFetch )
///     nextFetch:  the next offset to ask the broker for; the records in between are buffered
///     incarnation grows with every jump of the position: records fetched under an older one are discarded
///
/// Threading: part of AssignedPartitions.
struct PartitionState {
  enum class Phase : std::uint8_t { Initializing, AwaitReset, AwaitValidation, Fetching };
  ///     Initializing, AwaitValidation, Fetching   -> AwaitReset       there is no valid offset, or a seek to an end
  ///     Initializing, AwaitReset, Fetching        -> AwaitValidation  the position may have been truncated
  ///     Initializing, AwaitReset, AwaitValidation -> Fetching         the position is found, validated or set
  static constexpr StateTable<Phase, 4> kPhases{
      "PartitionState",
      {{Phase::Initializing, "Initializing", {Phase::AwaitReset, Phase::AwaitValidation, Phase::Fetching}},
       {Phase::AwaitReset, "AwaitReset", {Phase::AwaitValidation, Phase::Fetching}},
       {Phase::AwaitValidation, "AwaitValidation", {Phase::AwaitReset, Phase::Fetching}},
       {Phase::Fetching, "Fetching", {Phase::AwaitReset, Phase::AwaitValidation}}}};

  std::shared_ptr<const TopicPartition> name = {};
  Phase phase = Phase::Initializing;
  FetchPermission permission = FetchPermission::None;
  bool isMarked = false;  ///< only AssignedPartitions changes it
  Position position = {};
  /// A leader epoch that we have heard of, but not seen in the metadata yet, or -1. Nothing is fetched; see
  /// EpochChecks.
  std::int32_t awaitedEpoch = -1;
  Uuid topicId = {};           ///< from the metadata; zero if unknown
  std::string clusterId = {};  ///< from the same metadata
  /// The topic that the position belongs to. Zero until a fetch succeeds, because the metadata may be older than a
  /// seek.
  Uuid readFrom = {};
  LogIdentity log = {};           ///< the log that was last read; it survives a seek
  bool awaitsTopicCheck = false;  ///< the topic has a new id, so fetches and commits wait; see TopicChecks
  /// The position before the topic's id last changed. The other id may have come from a lagging broker, in which case
  /// this one returns.
  std::optional<SavedPosition> beforeIdChange = {};
  /// The generation or member epoch in which the partition was added or, later, revoked.
  std::int32_t generation = -1;
  bool wasLeftOut = false;  ///< an assignment has lacked the partition since it was revoked
  std::int64_t nextFetch = 0;
  std::int32_t sessionNode = -1;  ///< the broker whose fetch session wants the partition, or -1
  std::size_t lane = 0;           ///< of that session, or of the last one
  client::LanePlace place = {};
  std::int64_t catchUpOffset = -1;  ///< where the last catch-up fetch started; see Fetcher
  std::uint64_t incarnation = 0;
  std::size_t bufferedBytes = 0;
  std::int32_t batchBytes = 0;  ///< the size of the last batch that was fetched
  std::int32_t grownLimit = 0;  ///< replaces max.partition.fetch.bytes if it is larger; see FetchGrowth
  TimePoint adaptedAt = {};     ///< when a response last decided grownLimit
  BudgetAccount budget = {};
  ResetPolicy resetTo = {};
  /// The end of the log, for a reset that needs it besides another offset; see needsEndFirst() in positions.cc.
  std::optional<std::int64_t> endAtReset = {};
  TimePoint retryAt = {};  ///< end of the backoff after a failure
  bool paused = false;
  bool blocked = false;       ///< damaged data or an error is buffered, so nothing more is fetched
  bool isLookingUp = false;   ///< a lookup or check is pending
  bool leaves = false;        ///< its topic was unsubscribed, so the group is about to revoke it
  bool isRevoked = false;     ///< the application is giving it up, and must get no more of its records
  bool isOutOfRange = false;  ///< the pending reset replaces a position that the log no longer has
  bool wasReset = false;      ///< a reset has moved the position, and no loop has committed it since
  bool isHeld = false;        ///< nothing is fetched until that position is committed
  std::int64_t highWatermark = -1;
  std::int64_t lastStableOffset = -1;
  std::int64_t logStartOffset = -1;
  PendingResponse endLookUp = {};      ///< pending end offset lookup
  TimePoint endLookedUpAt = {};        ///< when such a lookup last gave the end
  std::int32_t preferredReplica = -1;  ///< read from this follower (KIP-392) until preferredUntil
  TimePoint preferredUntil = {};

  [[nodiscard]] bool hasPosition() const noexcept {
    return phase == Phase::Fetching || phase == Phase::AwaitValidation;
  }
  /// Returns the last known end offset for this isolation level, or -1.
  [[nodiscard]] std::int64_t end(bool readCommitted) const noexcept {
    return readCommitted ? lastStableOffset : highWatermark;
  }
  /// Returns true if the broker has records that are not fetched yet.
  [[nodiscard]] bool isBehind(bool readCommitted) const noexcept { return nextFetch < end(readCommitted); }
  /// Returns false if the end is unknown, or if the position shows that it is out of date.
  [[nodiscard]] bool knowsEnd(bool readCommitted) const noexcept {
    return end(readCommitted) >= (hasPosition() ? position.offset : 0);
  }
  /// Returns the number of offsets between the position and the end, if both are known.
  [[nodiscard]] std::optional<std::int64_t> lag(bool readCommitted) const noexcept {
    if (!hasPosition() || !knowsEnd(readCommitted)) return std::nullopt;
    return end(readCommitted) - position.offset;
  }
  [[nodiscard]] bool fetchable() const noexcept {
    return phase == Phase::Fetching && permission == FetchPermission::Records && !paused && !blocked && !leaves &&
           !isRevoked && !isHeld && !awaitsTopicCheck && awaitedEpoch < 0;
  }
  /// Returns true if the partition is in this phase, and the request that ends the phase should be sent now.
  [[nodiscard]] bool needsLookUp(Phase wanted, TimePoint now) const noexcept {
    return phase == wanted && permission != FetchPermission::None && !isLookingUp && !awaitsTopicCheck &&
           retryAt <= now;
  }
  /// Returns true if the partition needs no lookup, permission or commit.
  [[nodiscard]] bool hasNoPendingWork() const noexcept {
    return phase == Phase::Fetching && permission == FetchPermission::Records && !isHeld && !awaitsTopicCheck &&
           awaitedEpoch < 0;
  }
  /// Records that the position belongs to the topic's current id.
  void tieToTopic();
};

}  // namespace klamm::consumer

#pragma once
// Which records of one partition a share group has been given, and what became of them.

#include <map>
#include <span>
#include <string>
#include <vector>

#include "base/state_table.h"
#include "protocol/84_read_share_group_state.h"
#include "protocol/85_write_share_group_state.h"
#include "share/acknowledgements.h"
#include "share/share_settings.h"

namespace klamm::broker::share {

/// The numbers are stored. A record is Archiving until its dead letter is written.
enum class RecordState : std::int8_t { Available, Acquired, Acknowledged, Archiving, Archived };

inline constexpr StateTable<RecordState, 5> kRecordStates(
    "SharePartition",
    {{RecordState::Available, "Available", {RecordState::Acquired, RecordState::Archived}},
     {RecordState::Acquired,
      "Acquired",
      {RecordState::Available, RecordState::Acknowledged, RecordState::Archiving, RecordState::Archived}},
     {RecordState::Acknowledged, "Acknowledged", {}},
     {RecordState::Archiving, "Archiving", {RecordState::Archived}},
     {RecordState::Archived, "Archived", {}}});

using AcquiredRecords = protocol::ShareFetchResponse::AcquiredRecords;

struct LogBatch {
  std::int64_t first = 0;
  std::int64_t end = 0;
  std::uint64_t bytes = 0;
  std::int64_t producerId = -1;  ///< set only for the records of a transaction
  bool isAborted = false;
};

/// What a fetch still wants.
struct AcquireRequest {
  std::string member = {};
  std::int64_t maxRecords = 0;
  std::int64_t batchSize = 0;
  bool isRecordLimit = false;  ///< otherwise it takes whole batches, and may exceed maxRecords
  bool isFirst = true;         ///< the response has no records yet
};

struct DeadLetters {
  std::int64_t first = 0;
  std::int64_t end = 0;
  std::int16_t deliveries = 0;
  bool wereRejected = false;  ///< otherwise they reached the delivery limit
};

/// Keeps the offsets from the start offset on as consecutive ranges. The last one has no end, and is Available.
///
///     start offset                                        at most about maxLocks further
///     | Acquired by a | Acknowledged | Available, 1 delivery | never delivered ...
///
/// A change applies at once and is never undone. Until it is stored, nobody can acquire those records, and the start
/// offset does not pass them. Locks are not stored.
///
/// Threading: one thread. Pure: the time is an argument, in milliseconds since any fixed moment.
class SharePartition {
 public:
  using StoredState = protocol::ReadShareGroupStateResponse::PartitionResult;
  using Write = protocol::WriteShareGroupStateRequest::PartitionData;

  /// If `firstOffset` is not the stored start offset, the first write stores it.
  SharePartition(const ShareSettings& settings, const StoredState& stored, std::int64_t firstOffset);
  /// Returns false if the stored state has been reset since.
  [[nodiscard]] bool continues(const StoredState& stored) const;

  /// Returns the offsets that a fetch should read. The range is empty if it can acquire nothing.
  [[nodiscard]] OffsetRange nextOffsets(std::int64_t maxRecords);
  /// Takes the batches at nextOffsets(), at least one. Archives the aborted ones, and the offsets between batches.
  [[nodiscard]] std::vector<AcquiredRecords> acquire(const AcquireRequest& request, std::span<const LogBatch> batches,
                                                     Millis now);
  /// Archives the available offsets in a range that has nothing to deliver.
  void skip(OffsetRange offsets);
  /// Archives the available and the acquired offsets before the start of the log.
  void skipDeleted(std::int64_t logStartOffset);
  /// Applies all of the acknowledgements or none. They must be well formed, and ascending.
  [[nodiscard]] Status acknowledge(const std::string& member, std::span<const Acknowledgement> batches, Millis now);
  void release(const std::string& member);
  /// Releases the records whose locks have run out, and returns when to call it again.
  Millis expireLocks(Millis now);

  [[nodiscard]] std::vector<DeadLetters> deadLetters() const;
  void finishArchiving(const DeadLetters& letters);

  /// Each change gets the next number.
  [[nodiscard]] std::uint64_t lastChange() const noexcept { return lastChange_; }
  [[nodiscard]] bool isStored() const noexcept { return lastStored_ == lastChange_; }
  /// What the outcomes up to some change still wait for.
  enum class Pending : std::uint8_t { Nothing, Write, DeadLetter };
  /// Later outcomes do not count. But an outcome includes the archiving that follows its dead letter.
  [[nodiscard]] Pending pendingUpTo(std::uint64_t lastOutcome) const;
  /// Returns all changes that are not known to be stored. The caller adds the partition and the leader epoch.
  [[nodiscard]] Write pendingWrite() const;
  /// Takes the value that lastChange() had for a write that has succeeded.
  void onStored(std::uint64_t change);

 private:
  struct Range {
    RecordState state = RecordState::Available;
    std::int16_t deliveries = 0;
    /// The records that were first acquired together. They also come again together. Empty until then.
    OffsetRange batch = {};
    bool wasRejected = false;
    std::uint64_t lastChange = 0;
    std::uint64_t lastOutcome = 0;  ///< the same, except that it stays when the dead letter is written
    std::string member = {};
    Millis lockedUntil = {};

    [[nodiscard]] bool isDone() const noexcept {
      return state == RecordState::Acknowledged || state == RecordState::Archived;
    }
    [[nodiscard]] bool isHeldBy(const std::string& memberId) const noexcept {
      return state == RecordState::Acquired && member == memberId;
    }
  };
  using Ranges = std::map<std::int64_t, Range>;
  struct Acquisition;

  [[nodiscard]] std::int64_t startOffset() const { return ranges_.begin()->first; }
  /// Returns the start offset once all changes are stored.
  [[nodiscard]] std::int64_t nextStartOffset() const;
  /// Returns the first offset of the last range.
  [[nodiscard]] std::int64_t tailOffset() const { return ranges_.rbegin()->first; }
  /// Returns how many offsets after tailOffset() the window admits. It may be negative.
  [[nodiscard]] std::int64_t windowCapacity() const { return settings_.maxLocks - (tailOffset() - nextStartOffset()); }
  [[nodiscard]] std::int64_t endOf(Ranges::const_iterator range) const;
  /// Returns true if a fetch may acquire the range: it is Available, and that state is stored.
  [[nodiscard]] bool isFree(const Range& range) const {
    return range.state == RecordState::Available && range.lastChange <= lastStored_;
  }
  /// Returns the range that contains `offset`, or else the first one.
  [[nodiscard]] Ranges::iterator rangeAt(std::int64_t offset);
  /// Lets a range begin at `offset`, and returns it. Returns the first range for an offset before it.
  Ranges::iterator split(std::int64_t offset);
  /// Splits the ranges at both ends of `offsets`, and visits those in between.
  template <class Visit>
  void forEachIn(OffsetRange offsets, Visit visit);
  void checkInvariants() const;

  void skipGapsAndAborted(std::span<const LogBatch> batches, std::int64_t end);
  /// Makes a batch of the new records from `range` on, up to the end of the log batch that reaches `wantedEnd`.
  void formBatch(Ranges::iterator range, std::int64_t wantedEnd, std::span<const LogBatch> batches);
  /// Returns after how many deliveries a record is throttled: it may be crashing its consumers, so it comes with fewer
  /// other records.
  [[nodiscard]] std::int64_t throttleThreshold() const;
  [[nodiscard]] bool hasThrottledRecords(Ranges::const_iterator range, std::int64_t end) const;
  [[nodiscard]] bool isLastDelivery(const Range& range) const;
  /// Returns how many records of its batch a throttled range may be delivered with, including its own.
  [[nodiscard]] std::int64_t throttledDeliverySize(const Range& range) const;
  /// Acquires the free records of one batch, from `range` up to `end`.
  void acquireBatch(Ranges::iterator range, std::int64_t end, Acquisition& acquisition);
  /// Locks the first `count` records of a free range for the member. The rest becomes the next range.
  void acquireRange(Ranges::iterator range, std::int64_t count, const Acquisition& acquisition);
  void lock(Range& range, Millis now);

  [[nodiscard]] Status checkAcknowledgement(const std::string& member, const Acknowledgement& batch);
  void apply(OffsetRange offsets, std::int8_t code, Millis now);
  [[nodiscard]] RecordState stateAfter(const Range& range, std::int8_t code) const;
  /// `code` is any but kRenew.
  void applyOutcome(Range& range, std::int8_t code);
  /// Makes a change that must be stored.
  void changeState(Range& range, RecordState state);

  const ShareSettings& settings_;
  std::int32_t stateEpoch_;
  std::int64_t storedStart_;
  Ranges ranges_;
  std::uint64_t lastChange_ = 0;
  std::uint64_t lastStored_ = 0;
  std::int64_t firstFree_ = 0;         ///< no earlier range is free
  Millis nextExpiry_ = Millis::max();  ///< no lock expires earlier
};

}  // namespace klamm::broker::share

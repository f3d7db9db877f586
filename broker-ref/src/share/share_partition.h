#pragma once
// Which records of one partition a share group has been given, and what became of them.

#include <map>
#include <span>
#include <string>
#include <vector>

#include "base/state_table.h"
#include "protocol/78_share_fetch.h"
#include "protocol/84_read_share_group_state.h"
#include "protocol/85_write_share_group_state.h"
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

/// The values of Acknowledgement::acknowledgeTypes.
enum AcknowledgeCode : std::int8_t { kGap, kAccept, kRelease, kReject, kRenew };
using Acknowledgement = protocol::ShareFetchRequest::AcknowledgementBatch;
using Acquired = protocol::ShareFetchResponse::AcquiredRecords;

/// A batch in the log. In this file, `end` is always the offset after the last one.
struct LogBatch {
  std::int64_t first = 0;
  std::int64_t end = 0;
  std::uint64_t bytes = 0;
  std::int64_t producerId = -1;  ///< set only for the records of a transaction
  bool isAborted = false;
};

/// What a fetch still wants.
struct Demand {
  std::string member = {};
  std::int64_t maxRecords = 0;
  std::int64_t batchSize = 0;
  bool isRecordLimit = false;  ///< otherwise it takes whole batches, and may exceed maxRecords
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

  /// If `startOffset` is not the stored one, the first write stores it.
  SharePartition(const ShareSettings& settings, const StoredState& stored, std::int64_t startOffset);
  /// Returns false if the stored state has been reset since.
  [[nodiscard]] bool continues(const StoredState& stored) const;

  /// Returns the offsets [first, end) that a fetch should read. They are equal if it can acquire nothing.
  [[nodiscard]] std::pair<std::int64_t, std::int64_t> nextOffsets(std::int64_t maxRecords);
  /// Takes the batches at nextOffsets(), at least one. Archives the aborted ones, and the offsets between batches.
  [[nodiscard]] std::vector<Acquired> acquire(const Demand& demand, std::span<const LogBatch> batches, Millis now);
  /// Archives the available offsets in [first, end), which have nothing to deliver, and perhaps the acquired ones.
  void discard(std::int64_t first, std::int64_t end, bool endsLocks = false);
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
  /// Returns all changes that are not known to be stored. The caller adds the partition and the leader epoch.
  [[nodiscard]] Write pendingWrite() const;
  /// Takes the value that lastChange() had for a write that has succeeded.
  void onStored(std::uint64_t change);

 private:
  struct Range {
    RecordState state = RecordState::Available;
    std::int16_t deliveries = 0;
    // The records that were first acquired together also come again together. The size is 0 until then.
    std::int64_t batchFirst = -1;
    std::int64_t batchSize = 0;
    bool wasRejected = false;
    std::uint64_t change = 0;
    std::string member = {};
    Millis lockedUntil = {};

    [[nodiscard]] bool isDone() const noexcept {
      return state == RecordState::Acknowledged || state == RecordState::Archived;
    }
  };
  using Ranges = std::map<std::int64_t, Range>;

  [[nodiscard]] std::int64_t start() const { return ranges_.begin()->first; }
  /// Returns the start offset once all changes are stored.
  [[nodiscard]] std::int64_t nextStart() const;
  [[nodiscard]] std::int64_t tail() const { return ranges_.rbegin()->first; }
  [[nodiscard]] std::int64_t endOf(Ranges::const_iterator range) const;
  [[nodiscard]] bool isFree(const Range& range) const {
    return range.state == RecordState::Available && range.change <= lastStored_;
  }
  /// Returns the range that contains `offset`, or else the first one.
  [[nodiscard]] Ranges::iterator rangeAt(std::int64_t offset);
  Ranges::iterator split(std::int64_t offset);
  template <class Visit>
  void forEachIn(std::int64_t first, std::int64_t end, Visit visit);
  /// Acquires from one batch, from `range` on, and adds to `taken`. Returns false if the fetch must end with it.
  bool acquireBatch(Ranges::iterator range, std::int64_t end, const Demand& demand, Millis now, std::int64_t& taken,
                    std::vector<Acquired>& out);
  [[nodiscard]] Status check(const std::string& member, const Acknowledgement& batch);
  void lock(Range& range, Millis now);
  void settle(Range& range, std::int8_t code);

  const ShareSettings& settings_;
  std::int32_t stateEpoch_;
  std::int64_t storedStart_;
  Ranges ranges_;
  std::uint64_t lastChange_ = 0;
  std::uint64_t lastStored_ = 0;
  std::int64_t firstFree_ = 0;         ///< a lower bound
  Millis nextExpiry_ = Millis::max();  ///< a lower bound
};

}  // namespace klamm::broker::share

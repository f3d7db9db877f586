#pragma once
// The records that one ShareFetch acquired from one partition, from their arrival to their acknowledgement.

#include <klamm/detail/fetched_records.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "base/state_table.h"
#include "consumer/share/acknowledgements.h"
#include "protocol/78_share_fetch.h"
#include "record/batch.h"

namespace klamm::consumer {

/// Skips the records that were not acquired, and acknowledges acquired offsets without a record as gaps. Each record
/// has a state:
///
///     Unread, Returning -> Delivered  poll() returns it
///     Unread, Returning -> Decided    it cannot be deserialized
///     Delivered         -> Decided    the application acknowledges it
///     Delivered         -> Returning  the application's loop has not reached it
///     Decided           -> Done       its outcome is sent
///     Decided           -> Renewing   its renewal is sent
///     Renewing          -> Returning  the broker has renewed the lock
///     Renewing          -> Done       the renewal has failed
///
/// Threading: created on the I/O thread, then handed over to the application's thread.
class AcquiredPartition {
 public:
  enum class State : std::uint8_t { Unread, Delivered, Decided, Renewing, Returning, Done };
  static constexpr StateTable<State, 6> kStates = {
      "AcquiredPartition",
      {
          {State::Unread, "Unread", {State::Delivered, State::Decided}},
          {State::Delivered, "Delivered", {State::Decided, State::Returning}},
          {State::Decided, "Decided", {State::Renewing, State::Done}},
          {State::Renewing, "Renewing", {State::Returning, State::Done}},
          {State::Returning, "Returning", {State::Delivered, State::Decided}},
          {State::Done, "Done", {}},
      },
  };
  using Range = protocol::ShareFetchResponse::AcquiredRecords;

  AcquiredPartition(Acquisition acquisition, Buffer batches, std::vector<Range> ranges, bool checkCrcs,
                    std::size_t decompressionLimit);

  [[nodiscard]] const Acquisition& acquisition() const noexcept { return *acquisition_; }
  [[nodiscard]] std::optional<Millis> lockTimeout() const noexcept { return lockTimeout_; }
  [[nodiscard]] std::size_t count(State state) const noexcept { return counts_[static_cast<std::size_t>(state)]; }
  /// Returns true if records, batches or a damaged batch are left for poll().
  [[nodiscard]] bool hasUnread() const noexcept {
    return count(State::Unread) > 0 || !unopenedRanges_.empty() || damage_;
  }
  [[nodiscard]] bool isFinished() const noexcept {
    return count(State::Done) == entries_.size() && !hasUnread() && outcomesWithoutRecords_.empty();
  }

  /// Opens batches until `records` are Unread, `maxBytes` are open or one is damaged. Returns the bytes that it opened.
  std::size_t open(std::size_t records, std::size_t maxBytes);
  /// Adds the records in this state to `out` until that has `limit`, and leaves their state. Returns false if the
  /// decoder has rejected one.
  [[nodiscard]] bool offer(State state, std::size_t limit, detail::FetchedRecords& out,
                           detail::RecordDecoder* decoder) const;
  /// Makes the first `records` in this state Delivered, and returns their size in bytes.
  std::size_t deliver(State state, std::size_t records) noexcept;
  /// Releases the first record in this state.
  void releaseFirst(State state) noexcept;
  /// Returns the error of the batch at which open() stopped, if any, and lets open() continue.
  [[nodiscard]] Error takeDamage();

  /// Returns false if the record is neither Delivered nor Decided.
  [[nodiscard]] bool acknowledge(std::int64_t offset, AcknowledgeType type) noexcept;
  /// Accepts the Delivered records before an offset.
  void acceptDelivered(std::int64_t end) noexcept;
  void returnDelivered() noexcept;
  /// Appends the outcomes that have not been taken yet, if there are any.
  void takeAcknowledgements(std::vector<Acknowledgements>& out);
  /// Appends a renewal of the records that no poll has returned yet, if they are paced and one is due.
  void renewUnread(TimePoint now, std::vector<Acknowledgements>& out);
  /// Ends the renewals in `result`.
  void onResult(const Acknowledgements& result) noexcept;

 private:
  struct Entry {
    std::int64_t offset;
    const std::byte* at;
    std::uint32_t size;
    std::uint32_t batch;  ///< index into opened_
    std::int16_t deliveryCount;
    State state;
    AcknowledgeType outcome;
  };
  /// What the application's records point into.
  struct RecordMemory {
    std::shared_ptr<const void> bytes;
    std::shared_ptr<const Acquisition> acquisition;
  };
  struct OpenBatch {
    detail::RecordRun run;  ///< all of its records
    std::shared_ptr<const RecordMemory> owner;
  };

  [[nodiscard]] bool canOpen() const noexcept {
    return !unopenedRanges_.empty() && !batches_.rest().empty() && !damage_;
  }
  // These three return the decompressed size of the batch.
  [[nodiscard]] std::size_t openBatch();
  /// Opens a batch in one of the old message formats.
  [[nodiscard]] std::size_t openMessages();
  /// Adds an entry for each acquired record.
  [[nodiscard]] std::size_t addEntries(const record::BatchHeader& header, record::RecordReader records);
  /// Returns how many entries from `first` on are adjacent in one batch, with the same state and delivery count.
  [[nodiscard]] std::size_t runLengthAt(std::size_t first) const noexcept;
  /// Gives this outcome to the remaining acquired offsets below `end`.
  void skipTo(std::int64_t end, AcknowledgeType outcome);
  /// Gives up the acquired offsets before the next batch.
  void noteDamage(const Error& error, AcknowledgeType outcome);
  /// Returns the index of the first entry at or after an offset.
  [[nodiscard]] std::size_t find(std::int64_t offset) const noexcept;
  void setState(Entry& entry, State to) noexcept;
  void setOutcome(std::size_t at, AcknowledgeType outcome) noexcept;

  std::shared_ptr<const Acquisition> acquisition_;
  std::optional<Millis> lockTimeout_;
  std::optional<TimePoint> unreadLockedAt_;  ///< only for paced records
  bool checkCrcs_;
  std::size_t decompressionLimit_;
  record::BatchReader batches_;
  std::vector<Range>
      unopenedRanges_;  ///< the acquired offsets that open() has not reached; the lowest range is the last
  Error damage_;
  std::int64_t damageEnd_ = 0;
  AcknowledgeType damageOutcome_ = AcknowledgeType::Release;

  std::vector<OpenBatch> opened_;
  std::vector<Entry> entries_;  ///< ascending
  std::array<std::size_t, 6> counts_ = {};
  std::size_t firstDecided_ = SIZE_MAX;               ///< spares a commit after each record a scan of all records
  std::vector<OutcomeRange> outcomesWithoutRecords_;  ///< gaps and damaged batches
};

}  // namespace klamm::consumer

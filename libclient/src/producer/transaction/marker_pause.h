#pragma once
// Learns how long to wait between the end of a transaction and the first Produce of the next.

#include <optional>

#include "base/clock.h"

namespace klamm::producer {

/// Apache Kafka responds to EndTxn before it has written the markers. In transactions v2, it holds a Produce that
/// arrives before they are written for add.partitions.to.txn.retry.backoff.ms, 20 ms by default. Waiting a few
/// milliseconds here is faster.
///
///     EndTxn response |-- pause --| first Produce |-- held by the broker? --| response
///
/// There is no pause until the broker holds two transactions in a row. From then on, each hold lengthens the pause and
/// each prompt response shortens it a little. The pause counts from the EndTxn response, so an application that takes
/// longer than that to send its next record never waits.
///
/// Threading: not synchronized.
class MarkerPause {
 public:
  static constexpr Duration kStep = std::chrono::microseconds(500);
  /// If even this pause does not prevent the holds, Produce is slow for another reason. Pausing then stops for
  /// kDisabledTime.
  static constexpr Duration kLongest = std::chrono::milliseconds(10);
  static constexpr Duration kDisabledTime = std::chrono::seconds(10);

  /// Handles a successful EndTxn.
  void onEnded(TimePoint sentAt, TimePoint now) noexcept { ended_ = {now, now - sentAt}; }
  /// Handles a Produce response. Only the first one of a transaction counts.
  void onProduced(TimePoint sentAt, TimePoint now) noexcept;
  /// Returns the earliest time for the next Produce.
  [[nodiscard]] TimePoint endsAt() const noexcept { return ended_ ? ended_->at + pause_ : TimePoint::min(); }

 private:
  struct Ended {
    TimePoint at = {};
    Duration roundTrip = {};
  };

  std::optional<Ended> ended_;
  Duration pause_ = {};
  bool wasHeld_ = false;
  TimePoint disabledUntil_ = TimePoint::min();
};

}  // namespace klamm::producer

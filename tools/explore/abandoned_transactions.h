#pragma once
// Decides when to abort the transactions that the program has left open.

#include <cstdint>
#include <optional>

#include "explore/planner.h"

namespace klamm::explore {

/// A real cluster aborts such a transaction after transaction.timeout.ms, which can be 15 minutes. Until then, a
/// successor may commit it, as Flink's sink does. A successor with a new transactional id may wait for the abort
/// instead, and only that wait should be shortened. Times are milliseconds since 1970.
///
/// Threading: one thread at a time. Pure: no clock, no I/O.
class AbandonedTransactions {
 public:
  /// Takes each request of the program, and may take it again with its error. `isHit` is true if it met the fault.
  void add(const RecordedRequest& request, bool isHit);
  /// Records that the program may have lost its producers.
  void leaveAt(std::int64_t time);
  /// Records that none is open any more. `hasAborted` is false if they had all ended without the explorer.
  void endAt(std::int64_t time, bool hasAborted);

  [[nodiscard]] bool usesTransactions() const { return first_.has_value(); }
  [[nodiscard]] bool mayBeOpen() const { return left_ > ended_; }
  /// Returns whether a transaction that began at this time is one of them.
  [[nodiscard]] bool contains(std::int64_t start) const { return first_ && *first_ <= start && start <= left_; }
  /// Returns true when the program seems to wait for them, or after `limit`. With `needsBoth`, only when both are true.
  [[nodiscard]] bool isAbortDue(std::int64_t now, Millis limit, bool needsBoth) const;
  /// See Outcome.
  [[nodiscard]] bool wasFenced() const { return wasFenced_; }

 private:
  Topics written_;
  std::optional<std::int64_t> first_;
  std::optional<std::int64_t> aborted_;
  std::int64_t hit_ = 0;
  std::int64_t left_ = 0;
  std::int64_t ended_ = 0;
  std::int64_t awaited_ = 0;
  bool wasFenced_ = false;
};

}  // namespace klamm::explore

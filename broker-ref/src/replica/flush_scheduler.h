#pragma once
// Decides when a partition's log is synced, according to flush.messages and flush.ms.

#include <functional>

#include "base/inline_function.h"
#include "base/lifetime.h"
#include "replica/partition.h"
#include "work/deferred.h"

namespace klamm::broker {

/// Keeps at most one flush under way, so the appends that arrive during a flush share the next one.
///
/// It enforces flush.messages only on the leader. A follower's ReplicaFetcher flushes before it fetches again.
///
/// Threading: the partition's loop.
class FlushScheduler {
 public:
  using Done = InlineFunction<void(Status), 64>;
  /// Syncs the records that the log has at the time of the call.
  using Flush = std::function<void(Done)>;

  FlushScheduler(const Partition& partition, net::Loop& loop, Flush flush);

  /// Returns true if these settings ever call for a flush.
  [[nodiscard]] static bool isNeeded(const log::LogConfig& config) noexcept;
  /// Starts or schedules a flush if one is needed. Call it after an append, and when the settings or the leader change.
  void update();
  /// Returns the error of the latest flush, if it failed. The scheduler tries again every second.
  [[nodiscard]] const Error& failure() const noexcept { return failure_; }

 private:
  void start();
  void finish(const Status& outcome);

  const Partition& partition_;
  net::Loop& loop_;
  Flush flush_;
  bool isFlushing_ = false;
  bool isDue_ = false;  ///< another flush must follow the one under way
  Error failure_ = {};
  Deferred timer_{loop_, [this] { start(); }};
  Lifetime lifetime_;
};

}  // namespace klamm::broker

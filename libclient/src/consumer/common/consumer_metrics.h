#pragma once
// Consumer metrics.

#include <cstddef>
#include <cstdint>
#include <optional>

#include "base/clock.h"
#include "client/metrics/metric_group.h"
#include "client/metrics/windowed_stat.h"

namespace klamm::consumer {

/// Updated per request and per poll, never per record. Threading: guarded by ConsumerShared's mutex.
struct ConsumerMetrics {
  client::MetricsWindow window;

  std::uint64_t records = 0;             ///< number of records that poll() returned
  std::uint64_t bytes = 0;               ///< decompressed size of those records
  client::WindowedStat pollGap{window};  ///< between two passes of poll(), so it includes a wait for records
  client::WindowedStat lag{window};      ///< of a partition, after poll() has taken its records

  std::uint64_t fetches = 0;
  std::uint64_t recordsAtLastFetch = 0;
  client::WindowedStat fetchRecords{window};  ///< the records that poll() returned between two responses
  client::WindowedStat fetchLatency{window};
  client::WindowedStat fetchBytes{window};  ///< size of the record batches in a response
  client::WindowedStat fetchThrottleTime{window};

  std::uint64_t commits = 0;  ///< responses to OffsetCommit, with or without an error
  client::WindowedStat commitLatency{window};
  std::optional<TimePoint> heartbeatSentAt = {};

  /// A classic rebalance lasts from the first JoinGroup request until SyncGroup succeeds. With KIP-848, it lasts from a
  /// new assignment until the application has applied it.
  std::optional<TimePoint> rebalanceBegunAt = {};
  std::uint64_t rebalances = 0;
  std::uint64_t failedRebalances = 0;
  Duration rebalanceTime = {};
  client::WindowedStat rebalanceLatency{window};

  void onFetch(std::size_t size, std::int32_t throttleMs, TimePoint sentAt, TimePoint now) noexcept;
  /// Does nothing during a rebalance. The other two do nothing outside of one.
  void onRebalanceBegun(TimePoint now) noexcept;
  void onRebalanceDone(TimePoint now) noexcept;
  void onRebalanceFailed() noexcept;
};

/// As in Java, returns whole seconds, or -1 if the event has never happened.
[[nodiscard]] std::int64_t secondsSince(std::optional<TimePoint> event, TimePoint now);
/// Adds the fetch metrics that consumers and share consumers have in common.
void addFetchMetrics(const client::MetricGroup& group, const ConsumerMetrics& metrics, TimePoint now);

}  // namespace klamm::consumer

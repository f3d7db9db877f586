#include "consumer/consumer_metrics.h"

#include <utility>

namespace klamm::consumer {

void ConsumerMetrics::onFetch(std::size_t size, std::int32_t throttleMs, TimePoint sentAt, TimePoint now) noexcept {
  ++fetches;
  fetchRecords.add(static_cast<double>(records - std::exchange(recordsAtLastFetch, records)), now);
  fetchLatency.add(now - sentAt, now);
  fetchBytes.add(static_cast<double>(size), now);
  fetchThrottleTime.add(throttleMs, now);
}

void ConsumerMetrics::onRebalanceBegun(TimePoint now) noexcept {
  if (!rebalanceBegunAt) rebalanceBegunAt = now;
}

void ConsumerMetrics::onRebalanceDone(TimePoint now) noexcept {
  if (!rebalanceBegunAt) return;
  ++rebalances;
  rebalanceTime += now - *rebalanceBegunAt;
  rebalanceLatency.add(now - *rebalanceBegunAt, now);
  rebalanceBegunAt.reset();
}

void ConsumerMetrics::onRebalanceFailed() noexcept {
  if (rebalanceBegunAt) ++failedRebalances;
}

}  // namespace klamm::consumer

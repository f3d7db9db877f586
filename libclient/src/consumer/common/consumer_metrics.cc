#include "consumer/common/consumer_metrics.h"

#include <chrono>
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

std::int64_t secondsSince(std::optional<TimePoint> event, TimePoint now) {
  return event ? std::chrono::duration_cast<std::chrono::seconds>(now - *event).count() : -1;
}

void addFetchMetrics(const client::MetricGroup& group, const ConsumerMetrics& metrics, TimePoint now) {
  group.add("records-consumed-total", metrics.records);
  group.add("bytes-consumed-total", metrics.bytes);
  group.add("fetch-total", metrics.fetches);
  client::WindowedStat::Summary records = metrics.fetchRecords.summary(now);
  records.sum += static_cast<double>(metrics.records - metrics.recordsAtLastFetch);
  group.add("records-per-request-avg", records.average());
  group.addSummary("fetch-latency", metrics.fetchLatency.summary(now));
  group.addSummary("fetch-size", metrics.fetchBytes.summary(now));
  group.addSummary("fetch-throttle-time", metrics.fetchThrottleTime.summary(now));
}

}  // namespace klamm::consumer

#include "consumer/application/metrics.h"

#include <chrono>
#include <cmath>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "client/metrics/metric_group.h"

namespace klamm::consumer {
namespace {

constexpr const char* kFetchMetrics = "consumer-fetch-manager-metrics";

struct PartitionLag {
  AssignedPartitions::Name name;
  std::int64_t lag;
  std::optional<std::int64_t> lead;
};

std::vector<PartitionLag> knownLags(const AssignedPartitions& partitions, bool readCommitted) {
  std::vector<PartitionLag> lags;
  for (const auto& [partition, state] : partitions) {
    const std::optional<std::int64_t> lag = state.lag(readCommitted);
    if (!lag) continue;
    lags.push_back({state.name, *lag, std::nullopt});
    if (state.logStartOffset >= 0) lags.back().lead = state.position.offset - state.logStartOffset;
  }
  return lags;
}

void addMemberMetrics(const client::MetricGroup& group, const ConsumerMetrics& metrics, TimePoint now) {
  group.add("last-heartbeat-seconds-ago", secondsSince(metrics.heartbeatSentAt, now));
  group.add("commit-total", metrics.commits);
  group.addSummary("commit-latency", metrics.commitLatency.summary(now));
  group.add("rebalance-total", metrics.rebalances);
  group.add("failed-rebalance-total", metrics.failedRebalances);
  group.addSummary("rebalance-latency", metrics.rebalanceLatency.summary(now));
  group.add("rebalance-latency-total", std::chrono::duration<double, std::milli>(metrics.rebalanceTime).count());
}

}  // namespace

void addConsumerMetrics(const ConsumerSettings& settings, const ConsumerShared& shared, DriverThread& thread,
                        Metrics& out) {
  ConsumerMetrics counted{.window = {}};
  std::vector<PartitionLag> lags;
  std::size_t assigned = 0;
  {
    const MutexLock lock(shared.mutex);
    counted = shared.metrics;
    lags = knownLags(shared.subscriptions.partitions(), settings.fetch.readCommitted);
    assigned = shared.subscriptions.assignedCount();
  }
  const TimePoint polledAt = shared.polledAt();
  const TimePoint now = thread.clock().now();
  const std::string& id = settings.client.clientId;

  const client::MetricGroup fetching{out, kFetchMetrics, {{"client-id", id}}};
  addFetchMetrics(fetching, counted, now);
  double maxLag = counted.lag.summary(now).max;
  for (const PartitionLag& entry : lags) {
    const client::MetricGroup partition{
        out,
        kFetchMetrics,
        {{"client-id", id}, {"topic", entry.name->topic}, {"partition", std::to_string(entry.name->partition)}}};
    partition.add("records-lag", entry.lag);
    if (entry.lead) partition.add("records-lead", *entry.lead);
    maxLag = std::fmax(maxLag, static_cast<double>(entry.lag));  // a consumer that is stuck takes no measurements
  }
  fetching.add("records-lag-max", maxLag);

  const client::MetricGroup member{out, "consumer-coordinator-metrics", {{"client-id", id}}};
  member.add("assigned-partitions", assigned);
  if (settings.hasGroup) addMemberMetrics(member, counted, now);

  const client::MetricGroup general{out, "consumer-metrics", {{"client-id", id}}};
  general.add("last-poll-seconds-ago",
              secondsSince(polledAt == TimePoint() ? std::nullopt : std::optional(polledAt), now));
  general.add("time-between-poll-max", counted.pollGap.summary(now).max);
  general.addConnections(thread.driver().networkStats());
}

}  // namespace klamm::consumer

#include "producer/application/metrics.h"

#include <chrono>
#include <string>

#include "client/metrics/metric_group.h"

namespace klamm::producer {
namespace {

void addRecordCounts(const client::MetricGroup& group, const SendCounts& counts) {
  group.add("record-send-total", counts.sent);
  group.add("record-error-total", counts.errors);
  group.add("record-retry-total", counts.retries);
}

void addSendMetrics(const client::MetricGroup& group, const SendMetrics& metrics, TimePoint now) {
  group.add("request-total", metrics.requests);
  group.addSummary("batch-size", metrics.batchBytes.summary(now));
  group.add("compression-rate-avg", metrics.compressionRate.summary(now).average());
  group.addSummary("record-queue-time", metrics.queueTime.summary(now));
  group.add("records-per-request-avg", metrics.requestRecords.summary(now).average());
  group.addSummary("request-latency", metrics.latency.summary(now));
  group.addSummary("produce-throttle-time", metrics.throttleTime.summary(now));
}

}  // namespace

Metrics producerMetrics(const SendReport& report, const RecordAccumulator& accumulator, client::Client& client,
                        const Clock& clock) {
  const std::string& id = client.settings().clientId;
  const client::NetworkStats network = client.network().stats();
  const client::Snapshot cluster = client.metadata().snapshot();
  const TimePoint now = clock.now();
  Metrics metrics;
  const client::MetricGroup group{metrics, "producer-metrics", {{"client-id", id}}};
  addRecordCounts(group, report.total);
  addSendMetrics(group, report.metrics, now);
  group.add("buffer-total-bytes", accumulator.settings().bufferMemory);
  group.add("buffer-available-bytes", accumulator.pool().available());
  group.add("bufferpool-wait-time-ns-total", std::chrono::nanoseconds(accumulator.pool().waitTime()).count());
  group.add("metadata-age", cluster->updatedAt == TimePoint()
                                ? client::kNoValue
                                : std::chrono::duration<double>(now - cluster->updatedAt).count());
  group.add("requests-in-flight", network.requestsInFlight);
  group.addConnections(network);
  for (const auto& [name, counts] : report.topics) {
    if (cluster->topic(name) == nullptr) continue;  // it has been idle for metadata.max.idle.ms
    const client::MetricGroup topic{
        metrics, "producer-topic-metrics", {{"client-id", id}, {"topic", std::string(name)}}};
    addRecordCounts(topic, counts);
    topic.add("byte-total", counts.bytes);
  }
  return metrics;
}

}  // namespace klamm::producer

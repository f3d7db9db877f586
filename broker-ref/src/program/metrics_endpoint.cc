#include "program/metrics_endpoint.h"

#include <algorithm>
#include <chrono>
#include <limits>
#include <optional>
#include <string>
#include <utility>

#include "metrics/page.h"
#include "node/node_metrics.h"

namespace klamm::broker {
namespace {

using metrics::Labels;
using metrics::Page;
using metrics::Type;
using server::RequestMetrics;

/// Asks the loop for the node's state. A stuck loop gets only one such request, and delays only the first scrape.
/// Threading: any thread.
class StateReader : public std::enable_shared_from_this<StateReader> {
 public:
  /// Returns nothing if the loop does not respond in time.
  [[nodiscard]] std::optional<NodeMetrics> read(Broker& broker) {
    const MutexLock lock(mutex_);
    if (!std::exchange(isPending_, true)) {
      deadline_ = systemClock().now() + std::chrono::seconds(2);
      broker.readMetrics([self = shared_from_this()](NodeMetrics state) { self->receive(std::move(state)); });
    }
    const std::uint64_t before = received_;
    if (!changed_.waitUntil(mutex_, deadline_, [&]() KLAMM_REQUIRES(mutex_) { return received_ > before; })) return {};
    return state_;
  }

 private:
  void receive(NodeMetrics state) {
    const MutexLock lock(mutex_);
    state_ = std::move(state);
    isPending_ = false;
    ++received_;
    changed_.notifyAll();
  }

  Mutex mutex_;
  CondVar changed_;
  bool isPending_ KLAMM_GUARDED_BY(mutex_) = false;
  TimePoint deadline_ KLAMM_GUARDED_BY(mutex_);
  std::uint64_t received_ KLAMM_GUARDED_BY(mutex_) = 0;
  NodeMetrics state_ KLAMM_GUARDED_BY(mutex_);
};

[[nodiscard]] prometheus::ClientMetric::Histogram histogramOf(const RequestMetrics::Totals& totals) {
  prometheus::ClientMetric::Histogram histogram{totals.requests, totals.seconds, {}};
  std::uint64_t count = 0;
  for (std::size_t i = 0; i < RequestMetrics::kBounds.size(); ++i) {
    count += totals.buckets[i];
    histogram.bucket.push_back({count, RequestMetrics::kBounds[i]});
  }
  histogram.bucket.push_back({totals.requests, std::numeric_limits<double>::infinity()});
  return histogram;
}

void addRequests(Page& page, const RequestMetrics::ByListener& requests) {
  const auto forEachApi = [&requests](const auto& add) {
    for (const auto& [listener, apis] : requests) {
      for (const auto& [api, totals] : apis)
        add(Labels{{"listener", listener}, {"api", std::string(protocol::apiInfo(api).name)}}, totals);
    }
  };
  page.metric("klamm_broker_requests_total", "Completed requests.", Type::Counter);
  forEachApi([&](const Labels& labels, auto& totals) { page.add(labels, totals.requests); });
  page.metric("klamm_broker_request_bytes_total", "Bytes received in requests.", Type::Counter);
  forEachApi([&](const Labels& labels, auto& totals) { page.add(labels, totals.requestBytes); });
  page.metric("klamm_broker_response_bytes_total", "Bytes sent in responses.", Type::Counter);
  forEachApi([&](const Labels& labels, auto& totals) { page.add(labels, totals.responseBytes); });
  page.metric("klamm_broker_request_duration_seconds", "Time from a request to its response.", Type::Histogram);
  forEachApi([&](const Labels& labels, auto& totals) { page.addHistogram(labels, histogramOf(totals)); });
  page.metric("klamm_broker_request_errors_total", "Error codes in responses, also per partition.", Type::Counter);
  forEachApi([&](const Labels& labels, auto& totals) {
    for (const auto& [error, count] : totals.errors)
      page.add({labels[0], labels[1], {"error", std::string(errorName(error))}}, count);
  });
}

void addState(Page& page, const NodeMetrics& state) {
  const auto add = [&page](const std::string& name, const char* help, std::optional<double> value) {
    page.metric("klamm_broker_" + name, help, name.ends_with("_total") ? Type::Counter : Type::Gauge).add({}, value);
  };
  add("connections", "Open connections to this node's listeners.", state.connections);
  add("partitions", "Replicas on this node.", state.partitions);
  add("leaders", "Partitions that this node leads.", state.leaders);
  add("under_replicated_partitions", "Led partitions with a replica outside the ISR.", state.underReplicated);
  add("under_min_isr_partitions", "Led partitions whose ISR is below min.insync.replicas.", state.underMinIsr);
  add("isr_shrinks_total", "Times that the ISR of a led partition has shrunk.", state.isrShrinks);
  add("isr_expands_total", "Times that the ISR of a led partition has grown.", state.isrExpands);
  page.metric("klamm_broker_follower_max_lag_records", "A follower's largest lag in the led partitions.");
  for (const auto& [follower, lag] : state.maxLag) page.add({{"follower", std::to_string(follower)}}, lag);
  add("active_controller", "1 if this node leads the metadata quorum, otherwise 0.", state.isActiveController);
  add("quorum_epoch", "The epoch of the metadata quorum.", state.quorumEpoch);
  if (state.quorumHighWatermark <= 0) return;  // the node has not heard from a leader yet
  add("quorum_high_watermark", "The high watermark of the metadata log.", state.quorumHighWatermark);
  std::ptrdiff_t offline = 0;
  for (const auto& topic : state.image->topics())
    offline += std::ranges::count(topic->partitions, -1, &image::PartitionImage::leader);
  add("offline_partitions", "Partitions of the whole cluster that have no leader.", offline);
}

}  // namespace

Result<std::unique_ptr<http::Server>> serveMetrics(http::ServerOptions options, Broker& broker,
                                                   const RequestMetrics& requests) {
  options.purpose = "metrics";
  options.threads = 1;  // a flood of scrapes must not take every processor
  const auto reader = std::make_shared<StateReader>();
  return http::Server::open(std::move(options), [&, reader](const http::Request& request) -> http::Response {
    if (request.method != "GET" || request.path != "/metrics") return {404, "use GET /metrics\n"};
    const auto state = reader->read(broker);
    Page page;
    page.metric("klamm_broker_responsive", "1 if the event loop responded within 2 s.").add({}, state.has_value());
    if (state) addState(page, *state);
    addRequests(page, requests.totals());
    return {200, page.finish(), metrics::kContentType};
  });
}

}  // namespace klamm::broker

#include "sim/cluster/workload.h"

#include "sim/cluster/requests.h"

namespace klamm::cluster_sim {

void Workload::startThread(std::function<void()> run) {
  (void)machine_.start([this, run = std::move(run)] {
    try {
      run();
    } catch (const std::exception& failure) {
      cluster_.reportViolation("a client throws an unexpected exception", "{}", failure.what());
    }
  });
}

Config Workload::configOf(const std::string& name) {
  // Watching for stalls needs timers, so a run without a log would have another schedule than its traced repeat.
  LogSink sink = [](LogLevel, std::string_view) {};
  if (cluster_.trace.hasListener())
    sink = [this, name](LogLevel, std::string_view line) { cluster_.trace.logEvent("{}: {}", name, line); };
  Config config;
  config.setLogger(std::move(sink));
  config.set("bootstrap.servers", "host:12,host:22,host:32").set("client.id", name);
  return config.set("request.timeout.ms", cluster_.onceIn(2) ? "1000" : "4000");
}

bool Workload::prepareShareGroup(const std::string& group, const GroupSettings& settings) {
  constexpr std::int8_t kGroupResource = 32;
  protocol::IncrementalAlterConfigsRequest request;
  request.resources.push_back({.resourceType = kGroupResource, .resourceName = group});
  for (const auto& [name, value] : settings) request.resources.back().configs.push_back({.name = name, .value = value});
  broker::BrokerContext& node = cluster_.node(1)->context();
  node.controller.incrementalAlterConfigs(std::move(request), [&node](const auto& response) {
    if (response.responses.at(0).errorCode == ErrorCode::None)
      node.topicCreator.create({kOffsets.topic, kShareState.topic}, {});
  });
  const bool isReady =
      cluster_.await([&] { return node.image->topic(kShareState.topic) != nullptr && invariants_.isStable(); });
  if (!isReady) cluster_.trace.reportViolation("the cluster is not ready for share groups");
  return isReady;
}

bool Workload::mayReachReplacedCoordinator() {
  for (std::int32_t id = 1; id <= cluster_.twin(); ++id) {  // the twin may be a frozen process whose id was taken over
    if (id > cluster_.brokers() && id != cluster_.twin()) continue;
    const broker::Partition* replica = cluster_.replica(id, kOffsets);
    if (replica != nullptr && replica->leaderEpoch() < invariants_.history(kOffsets).leaderEpoch()) return true;
  }
  return false;
}

}  // namespace klamm::cluster_sim

#include "quick/broker_probe.h"

#include <klamm/exceptions.h>

#include <algorithm>

#include "client/client.h"
#include "client/config/checked_config.h"
#include "client/config/client_config.h"
#include "client/network/node_versions.h"
#include "net/route.h"
#include "protocol/18_api_versions.h"
#include "protocol/32_describe_configs.h"
#include "protocol/field_versions.h"

namespace klamm::tools::quick {
namespace {

/// Reports whether a connection opens, and the expiry of its certificate. Threading: the loop's thread.
class OpenWatcher final : public net::ConnectionHandler {
 public:
  std::promise<Result<std::optional<std::int64_t>>> outcome;

  void onOpen(net::Connection& connection) override {
    isOpen_ = true;
    outcome.set_value(connection.peerExpiry());
    connection.close(ErrorCode::Cancelled);
  }
  void onFrame(net::Connection&, Buffer) override {}
  void onClosed(net::Connection&, const Error& reason) override {
    if (!isOpen_) outcome.set_value(fail(reason));
  }

 private:
  bool isOpen_ = false;
};

Result<std::unique_ptr<client::Client>> startProbeClient(const Config& config, Millis timeout) {
  client::CheckedConfig checked(config, ClientKind::Admin);
  auto parsed = client::clientSettings(checked.config(), ClientKind::Admin, "klamm-doctor");
  checked.add(parsed);
  KLAMM_TRY(checked.status());
  client::ClientSettings settings = *std::move(parsed);
  settings.requestTimeout = timeout;
  settings.connectionSetupTimeout = timeout;
  settings.connectionSetupTimeoutMax = timeout;
  settings.bootstrapResolveTimeout = {};
  return client::Client::start(std::move(settings));  // without a log, which would repeat the report
}

}  // namespace

BrokerProber::BrokerProber(const Config& config, Millis timeout) : timeout_(timeout) {
  auto started = startProbeClient(config, timeout);
  if (!started) throwError(started.error());
  client_ = *std::move(started);
  transport_ = net::makeTransport(client_->loop());
}

void BrokerProber::run(Probe& probe) {
  if (!openTransport(probe) || !fetchBrokers(probe)) return;
  probe.reached = ProbeStep::Node;
  identify(probe);
  probe.reached = ProbeStep::Done;
}

bool BrokerProber::connect(Probe& probe, const net::ConnectionOptions& options) {
  const auto watcher = std::make_shared<OpenWatcher>();
  auto outcome = watcher->outcome.get_future();
  const net::Endpoint& to = options.route || !settings().route ? probe.address : settings().route->proxy()->address;
  transport_->connect(to, options, client_->loop().now() + timeout_, watcher);
  const auto result = outcome.get();
  if (result)
    probe.expiry = *result;
  else
    probe.error = result.error();
  return result.has_value();
}

/// Each step has its own connection, which adds one layer to the previous step's.
bool BrokerProber::openTransport(Probe& probe) {
  const auto& route = settings().route;
  const bool hasProxy = route && route->proxy() != nullptr;
  if (!connect(probe, {.route = hasProxy ? nullptr : route})) {
    probe.reached = probe.error.code() == ErrorCode::ResolveFailed ? ProbeStep::Dns : ProbeStep::Tcp;
    return false;
  }
  probe.reached = ProbeStep::Proxy;
  if (hasProxy && !connect(probe, {.route = route})) return false;
  probe.reached = ProbeStep::Tls;
  return !settings().tls || connect(probe, {.tls = settings().tls, .route = route});
}

bool BrokerProber::fetchBrokers(Probe& probe) {
  client::NetworkClient& network = client_->network();
  network.learn({{.id = probe.connectionId, .host = probe.address.host, .port = probe.address.port}});
  const auto response = call<protocol::MetadataRequest>(probe, [](std::int16_t) {
    protocol::MetadataRequest request;
    request.topics.emplace();
    return request;
  });
  if (response) {
    probe.clusterId = response->clusterId.value_or("");
    for (const auto& broker : response->brokers) probe.brokers.push_back({broker.nodeId, broker.host, broker.port});
    return true;
  }
  probe.error = response.error();
  const auto version = network.version(probe.connectionId, protocol::ApiKey::Metadata);
  // With TLS 1.3, the broker rejects a client's certificate only after the handshake.
  if (probe.error.code() == ErrorCode::TlsFailed)
    probe.reached = ProbeStep::Tls;
  else
    probe.reached = version && *version ? ProbeStep::Login : ProbeStep::Kafka;
  return false;
}

/// No response names the broker that sent it, but two requests fail if they are meant for another one. ApiVersions does
/// so since Kafka 4.4. DescribeConfigs always does, but needs a permission.
std::optional<bool> BrokerProber::isNode(const Probe& probe, std::int32_t id) {
  const auto version = client_->network().version(probe.connectionId, protocol::ApiKey::ApiVersions);
  if (version && *version && protocol::versions::api_versions_request::kClusterId.contains(**version)) {
    const auto response = call<protocol::ApiVersionsRequest>(probe, [id, cluster = probe.clusterId](std::int16_t) {
      protocol::ApiVersionsRequest request = client::apiVersionsRequest();
      request.clusterId = cluster;
      request.nodeId = id;
      return request;
    });
    return response ? std::optional(response->errorCode == ErrorCode::None) : std::nullopt;
  }
  const auto response = call<protocol::DescribeConfigsRequest>(probe, [id](std::int16_t) {
    constexpr std::int8_t kBrokerResource = 4;
    protocol::DescribeConfigsRequest request;
    auto& resource = request.resources.emplace_back();
    resource.resourceType = kBrokerResource;
    resource.resourceName = std::to_string(id);
    resource.configurationKeys.emplace().push_back("broker.id");
    return request;
  });
  if (!response || response->results.size() != 1) return std::nullopt;
  const ErrorCode code = response->results.front().errorCode;
  if (code != ErrorCode::None && code != ErrorCode::InvalidRequest) return std::nullopt;
  return code == ErrorCode::None;
}

void BrokerProber::identify(Probe& probe) {
  std::vector<Node> candidates = probe.brokers;
  std::stable_partition(candidates.begin(), candidates.end(),
                        [&](const Node& node) { return node.id == probe.advertisedFor; });
  const TimePoint deadline = client_->loop().now() + timeout_;
  for (const Node& candidate : candidates) {
    const std::optional<bool> matches = isNode(probe, candidate.id);
    if (matches.value_or(false)) probe.node = candidate.id;
    if (matches.value_or(true) || client_->loop().now() >= deadline) return;
  }
}

}  // namespace klamm::tools::quick

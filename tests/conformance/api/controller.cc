#include "conformance/api/controller.h"

#include <filesystem>

#include "base/random.h"
#include "broker.h"
#include "protocol/18_api_versions.h"
#include "protocol/60_describe_cluster.h"
#include "protocol/64_unregister_broker.h"

namespace klamm::conformance {
namespace {

protocol::DescribeQuorumResponse describeQuorum(RawClient& client) {
  protocol::DescribeQuorumRequest request;
  addMetadataPartition(request.topics);
  return client.call(request, /*version=*/2);
}

}  // namespace

/// Finds Apache Kafka's controller listener, or starts a node that has one. The default embedded broker has none.
class Controller::Listener {
 public:
  Listener() {
    if (isKafka()) return;
    const broker::config::BrokerConfig::Entries entries{
        {"listeners", "PLAINTEXT://localhost:0,CONTROLLER://localhost:0"},
        {"controller.listener.names", "CONTROLLER"},
        {"log.dirs", directory_}};
    node_ = broker::Broker::start({.config = broker::config::BrokerConfig::make(entries).value()}).value();
  }
  ~Listener() {
    node_.reset();
    std::filesystem::remove_all(directory_);
  }
  [[nodiscard]] std::string address() const {
    if (node_) return "127.0.0.1:" + std::to_string(node_->controllerAddress().port);
    RawClient client;
    const auto endpoint = describeQuorum(client).nodes.at(0).listeners.at(0);
    return endpoint.host + ":" + std::to_string(endpoint.port);
  }

 private:
  const std::string directory_ = std::filesystem::temp_directory_path() / uniqueName("klamm-conformance");
  std::unique_ptr<broker::Broker> node_;
};

Controller::Controller() : listener_(std::make_unique<Listener>()), client_(listener_->address()) {
  protocol::DescribeClusterRequest request;
  request.endpointType = 2;
  clusterId_ = client_.call(request, /*version=*/1).clusterId;
  epoch_ = describeQuorum(client_).topics.at(0).partitions.at(0).leaderEpoch;
}

Controller::~Controller() { unregisterBroker(); }

protocol::BrokerRegistrationRequest Controller::registration() {
  protocol::BrokerRegistrationRequest request;
  request.brokerId = kAbsentBroker;
  request.clusterId = clusterId_;
  request.incarnationId = Uuid::random(systemRandom());
  request.logDirs = {Uuid::random(systemRandom())};
  request.listeners.push_back({"PLAINTEXT", "127.0.0.1", 1});
  protocol::ApiVersionsRequest versions;
  versions.clientSoftwareName = "1";
  versions.clientSoftwareVersion = "1";
  for (const auto& feature : client_.call(versions, /*version=*/4).supportedFeatures)
    request.features.push_back({feature.name, feature.minVersion, feature.maxVersion});
  return request;
}

std::int64_t Controller::registerBroker() {
  const auto response = client_.call(registration(), /*version=*/4);
  EXPECT_EQ(response.errorCode, ErrorCode::None);
  return response.brokerEpoch;
}

ErrorCode Controller::unregisterBroker() {
  protocol::UnregisterBrokerRequest request;
  request.brokerId = kAbsentBroker;
  return client_.call(request, /*version=*/0).errorCode;
}

}  // namespace klamm::conformance

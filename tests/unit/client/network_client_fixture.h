#pragma once
// A network client on a fake transport.

#include <gtest/gtest.h>

#include "base/bytes.h"
#include "client/network/socket_network_client.h"
#include "protocol/00_produce.h"
#include "protocol/03_metadata.h"
#include "protocol/18_api_versions.h"
#include "support/fakes/fake_transport.h"

namespace klamm::client {

using klamm::test::FakeConnection;
using klamm::test::FakeTransport;
using klamm::test::VirtualLoop;
using protocol::ApiVersionsResponse;
using protocol::MetadataRequest;
using protocol::MetadataResponse;

inline ApiVersionsResponse versionsOf(std::vector<std::array<std::int16_t, 3>> apis) {
  ApiVersionsResponse response;
  for (const auto& [key, min, max] : apis) {
    auto& api = response.apiKeys.emplace_back();
    api.apiKey = key;
    api.minVersion = min;
    api.maxVersion = max;
  }
  return response;
}

class NetworkClientTest : public ::testing::Test {
 protected:
  NetworkClientTest() {
    settings_.bootstrap = {{"boot", 9092}};
    settings_.clientId = "test";
    settings_.maxInFlight = 3;
    client_.emplace(settings_, transport_, *random_, Log());
    client_->learn({{.id = 1, .host = "one", .port = 1}, {.id = 2, .host = "two", .port = 2}});
  }
  ~NetworkClientTest() override {
    client_->shutDown();
    loop_.runPosted();
  }

  /// Sends a request and records its outcome, in completion order: "name ok" or "name ERROR_CODE".
  void send(NodeId node, const std::string& name, Duration timeout = std::chrono::seconds(30)) {
    sendWith(node, name, {.timeout = timeout});
  }
  void sendWith(NodeId node, const std::string& name, const CallOptions& options) {
    client_->send(node, Channel::General, MetadataRequest(), options,
                  [this, name = std::string(name)](Result<MetadataResponse> response) {
                    ended_.push_back(name + " " + (response ? "ok" : std::string(errorName(response.error().code()))));
                    last_ = response ? Error() : response.error();
                  });
    loop_.runPosted();
  }
  /// Opens the newest connection attempt and answers its negotiation.
  FakeConnection& negotiate(const ApiVersionsResponse& versions = versionsOf({{0, 3, 13}, {3, 0, 13}, {18, 0, 4}})) {
    FakeConnection& connection = transport_.last();
    connection.open();
    connection.respond(connection.takeRequest(), versions);
    return connection;
  }
  /// Makes a call to node 1 after its backoff, opens the new connection, and returns its ApiVersions request.
  protocol::RequestFrame nextNegotiation() {
    loop_.advance(std::chrono::seconds(2));
    send(1, "a");
    transport_.last().open();
    return transport_.last().takeRequest();
  }

  std::string identityOnNextConnect();

  VirtualLoop loop_{VirtualLoop::Realistic};
  FakeTransport transport_{loop_};
  std::unique_ptr<Random> random_ = seededRandom(3);
  ClientSettings settings_;
  std::optional<SocketNetworkClient> client_;
  std::vector<std::string> ended_;
  Error last_;
};

/// Returns the cluster and node that an ApiVersions request asks its broker to confirm.
inline std::string identityIn(const protocol::RequestFrame& request) {
  const auto body = protocol::decode<protocol::ApiVersionsRequest>(request.body, request.version());
  return body->clusterId ? *body->clusterId + " " + std::to_string(body->nodeId) : "none";
}

using Ended = std::vector<std::string>;

inline std::string NetworkClientTest::identityOnNextConnect() {
  transport_.last().open();
  return identityIn(transport_.last().takeRequest());
}

}  // namespace klamm::client

#pragma once
// Provides an embedded or multi-process cluster, and sends raw requests without retries.

#include <gtest/gtest.h>
#include <klamm/broker/embedded.h>
#include <klamm/exceptions.h>

#include <cstdlib>
#include <fstream>
#include <future>
#include <sstream>
#include <thread>

#include "base/format.h"
#include "net/transport.h"
#include "protocol/frame.h"
#include "support/process/broker_process.h"

namespace klamm::broker {

using namespace std::chrono_literals;

/// Sends one request on its own connection.
template <class Request>
class Call {
 public:
  Call(net::Transport& transport, std::uint16_t port, const Request& request, const std::string& clientId) {
    const auto receiver = std::make_shared<Receiver>();
    frame_ = receiver->frame.get_future();
    connection_ = transport.connect({"127.0.0.1", port}, {}, deadline(), receiver);
    (void)connection_->send(protocol::encodeRequest(request, version_, 1, clientId).value());
  }
  [[nodiscard]] bool isStalled() const { return frame_.wait_for(30ms) == std::future_status::timeout; }
  [[nodiscard]] bool isDisconnected() const { return frame().empty(); }
  typename Request::Response get() const {
    const Buffer body = protocol::parseResponse(frame(), Request::kApiKey, version_).value().body;
    return protocol::decode<typename Request::Response>(body, version_).value();
  }
  void hangUp() const { connection_->closeWhenSent(ErrorCode::Cancelled, deadline()); }

 private:
  struct Receiver final : net::ConnectionHandler {
    void onFrame(net::Connection&, Buffer received) override {
      if (!std::exchange(isDone, true)) frame.set_value(std::move(received));
    }
    void onClosed(net::Connection& connection, const Error&) override { onFrame(connection, {}); }
    std::promise<Buffer> frame;
    bool isDone = false;
  };
  static TimePoint deadline() { return systemClock().now() + 30s; }
  [[nodiscard]] Buffer frame() const {
    if (frame_.wait_until(deadline()) != std::future_status::ready) throw std::runtime_error("no response");
    return frame_.get();
  }

  std::int16_t version_ = protocol::apiInfo(Request::kApiKey).stableVersions.last;
  std::shared_future<Buffer> frame_;
  std::shared_ptr<net::Connection> connection_;
};

class ClusterTest : public testing::Test {
 protected:
  ~ClusterTest() override {
    loop_->stop();
    thread_.join();
    if (embedded) embedded->kill();
    if (!tool_ || !tool_->isRunning()) return;
    EXPECT_EQ(tool_->stop(), 0);
  }

  void startCluster(int nodes, bool asProcesses = false, const std::map<std::string, std::string>& embeddedConfig = {},
                    bool shortcuts = true) {
    if (asProcesses) {
      const char* bin = std::getenv("KLAMM_BIN");
      if (bin == nullptr) throw std::runtime_error("set KLAMM_BIN to the directory that contains klamm");
      tool_.emplace(klamm::test::BrokerProcessOptions{.program = formatted("{}/klamm", bin), .clusterNodes = nodes});
      tool_->start();
    } else {
      embedded = Embedded::start({.nodes = nodes, .config = embeddedConfig, .faultPort = 0, .shortcuts = shortcuts});
    }
    servers = embedded ? embedded->bootstrapServers() : tool_->printed("bootstrap");
    remote.emplace(embedded ? embedded->faultUrl() : tool_->printed("faults"));
    std::istringstream list(servers);
    for (std::string server; std::getline(list, server, ',');) ports_.push_back(portOf(server));
  }
  static std::uint16_t portOf(const std::string& address) {
    return static_cast<std::uint16_t>(std::stoi(address.substr(address.rfind(':') + 1)));
  }
  Faults& cluster() { return embedded ? static_cast<Faults&>(*embedded) : *remote; }

  template <class Request>
  Call<Request> send(int node, const Request& request, const std::string& clientId = "test") {
    return {*transport_, ports_.at(static_cast<std::size_t>(node - 1)), request, clientId};
  }

  std::optional<Embedded> embedded;
  std::optional<RemoteFaults> remote;
  std::string servers;

 private:
  std::optional<klamm::test::BrokerProcess> tool_;
  std::vector<std::uint16_t> ports_;
  std::unique_ptr<net::Loop> loop_ = net::makeLoop();
  std::unique_ptr<net::Transport> transport_ = net::makeTransport(*loop_);
  std::thread thread_{[this] { loop_->run(); }};
};

}  // namespace klamm::broker

#pragma once
// The smallest broker that a client can work with.

#include <gtest/gtest.h>

#include <atomic>
#include <future>
#include <thread>

#include "client/client.h"
#include "net/transport.h"
#include "protocol/03_metadata.h"
#include "protocol/18_api_versions.h"
#include "protocol/frame.h"
#include "support/net/socket.h"

namespace klamm::client {

constexpr auto kTestTimeout = std::chrono::seconds(20);

/// Serves ApiVersions and Metadata on its own thread, and reports itself as the only broker.
class TinyBroker {
 public:
  TinyBroker() : thread_([this] { loop_->run(); }) {
    std::promise<void> listening;
    loop_->post([&] {
      listener_ =
          *transport_->listen({"127.0.0.1", 0}, {}, [this](const auto&) { return std::make_shared<Handler>(*this); });
      listening.set_value();
    });
    listening.get_future().wait();
  }
  ~TinyBroker() {
    loop_->post([this] {
      listener_.reset();
      loop_->stop();
    });
    thread_.join();
  }
  [[nodiscard]] net::Endpoint address() const { return listener_->local(); }

 private:
  struct Handler final : net::ConnectionHandler {
    explicit Handler(TinyBroker& broker) : broker(broker) {}
    void onFrame(net::Connection& connection, Buffer frame) override {
      const auto request = protocol::parseRequest(frame);
      const std::int32_t id = request->header.correlationId;
      if (request->api->key == protocol::ApiKey::ApiVersions) {
        protocol::ApiVersionsResponse response;
        for (const std::int16_t key : {3, 18}) {
          auto& api = response.apiKeys.emplace_back();
          api.apiKey = key;
          api.maxVersion = key == 3 ? 13 : 4;
        }
        (void)connection.send(*protocol::encodeResponse(response, request->version(), id));
        return;
      }
      protocol::MetadataResponse response;
      auto& self = response.brokers.emplace_back();
      self.nodeId = 7;
      self.host = broker.address().host;
      self.port = broker.address().port;
      (void)connection.send(*protocol::encodeResponse(response, request->version(), id));
    }
    void onClosed(net::Connection&, const Error&) override {}
    TinyBroker& broker;
  };

  std::unique_ptr<net::Loop> loop_ = net::makeLoop();
  std::unique_ptr<net::Transport> transport_ = net::makeTransport(*loop_);
  std::unique_ptr<net::Listener> listener_;
  std::thread thread_;
};

/// Lets the kernel accept connections, and never responds.
struct SilentBroker {
  [[nodiscard]] net::Endpoint address() const { return {"127.0.0.1", listener.port()}; }
  klamm::test::Socket listener = klamm::test::Socket::listen();
};

inline std::unique_ptr<Client> clientOf(const net::Endpoint& bootstrap) {
  ClientSettings settings;
  settings.bootstrap = {bootstrap};
  settings.threadName = "klamm-test";
  settings.maxInFlight = 5;
  settings.reconnectBackoff = Millis(5);
  settings.retryBackoff = Millis(5);
  return *Client::start(std::move(settings));
}

inline protocol::MetadataRequest brokersOnly() {
  protocol::MetadataRequest request;
  request.topics.emplace();
  return request;
}

}  // namespace klamm::client

#pragma once
// A NetworkProducer with a real loop and thread, on a network that the test controls.

#include <gtest/gtest.h>

#include <functional>
#include <memory>
#include <thread>

#include "client/client.h"
#include "net/transport.h"
#include "producer/application/network_producer.h"
#include "protocol/00_produce.h"
#include "protocol/22_init_producer_id.h"
#include "support/fakes/fake_metadata.h"

namespace klamm::producer {

/// Answers each Produce request immediately on the loop, unless `hold` is set.
/// Threading: same rules as NetworkClient.
class RespondingNetwork final : public client::NetworkClient {
 public:
  explicit RespondingNetwork(net::Loop& loop) : loop_(loop) {}

  std::atomic<bool> hold = false;
  std::atomic<std::size_t> requests = 0;
  std::atomic<std::size_t> submitted = 0;  ///< also counts the requests that the loop has not seen yet

  void submit(client::NodeId, client::Channel, std::unique_ptr<client::Call> call) override {
    ++submitted;
    const auto held = std::make_shared<std::unique_ptr<client::Call>>(std::move(call));
    if (!loop_.post([this, held] { respond(std::move(*held)); }) && *held != nullptr) (*held)->fail(ErrorCode::Closed);
  }
  void respondToHeld() {
    loop_.post([this] {
      hold = false;  // only now, so that no later request overtakes the held ones
      for (auto& call : std::exchange(held_, {})) respond(std::move(call));
    });
  }
  /// Must be called on the loop's thread.
  void failHeld(ErrorCode error) {
    for (auto& call : std::exchange(held_, {})) call->fail(error);
  }
  void learn(const std::vector<Node>&) override {}
  void retain(const std::vector<Node>&) override {}
  void setClusterId(std::string) override {}
  void rebootstrap() override {}
  [[nodiscard]] std::optional<Node> node(client::NodeId) const override { return std::nullopt; }
  [[nodiscard]] client::ConnectionStatus status(client::NodeId, client::Channel) const override {
    return {.ready = true};
  }
  void connect(client::NodeId, client::Channel) override {}
  void disconnect(client::NodeId, client::Channel, Error) override {}
  [[nodiscard]] std::optional<Result<std::int16_t>> version(client::NodeId, protocol::ApiKey) const override {
    return std::nullopt;
  }

 private:
  void respond(std::unique_ptr<client::Call> call) {
    if (auto* id = dynamic_cast<client::TypedCall<protocol::InitProducerIdRequest>*>(call.get())) {
      protocol::InitProducerIdResponse response;
      response.producerId = 5;
      id->succeed(std::move(response));
      return;
    }
    if (hold) {
      held_.push_back(std::move(call));
      return;
    }
    ++requests;
    auto& produce = dynamic_cast<client::TypedCall<protocol::ProduceRequest>&>(*call);
    protocol::ProduceResponse response;
    const auto request = produce.request(/*version=*/12);
    for (const auto& topic : (*request)->topicData) {
      auto& topicResponse = response.responses.emplace_back();
      topicResponse.name = topic.name;
      for (const auto& partition : topic.partitionData)
        topicResponse.partitionResponses.emplace_back().index = partition.index;
    }
    produce.succeed(std::move(response));
  }

  net::Loop& loop_;
  std::vector<std::unique_ptr<client::Call>> held_;
};

/// Threading: same rules as Client.
class LoopClient final : public client::Client {
 public:
  explicit LoopClient(Log log = {}) : log_(std::move(log)) {}
  ~LoopClient() override { close(); }
  [[nodiscard]] const client::ClientSettings& settings() const override { return settings_; }
  [[nodiscard]] const Log& log() const override { return log_; }
  [[nodiscard]] net::Loop& loop() override { return *loop_; }
  [[nodiscard]] RespondingNetwork& network() override { return network_; }
  [[nodiscard]] klamm::test::FakeMetadata& metadata() override { return metadata_; }
  [[nodiscard]] client::CoordinatorFinder& coordinators() override { return coordinators_; }
  void onFailure(std::function<void(const Error&)> hook) override { onFailure_ = std::move(hook); }
  /// Sets a TLS context that must not be used.
  void pretendTls() { settings_.tls = {std::shared_ptr<void>(), reinterpret_cast<const net::TlsContext*>(this)}; }
  void reportFailure(const Error& error) {
    loop_->post([this, error = error] {
      onFailure_(error);
      network_.failHeld(error.code());
      loop_->stop();
    });
  }
  void close() override {
    if (!thread_.joinable()) return;
    loop_->post([this] { network_.failHeld(ErrorCode::Closed); });
    loop_->post([this] { loop_->stop(); });
    thread_.join();
  }

 private:
  struct NoCoordinators final : client::CoordinatorFinder {
    void find(client::CoordinatorType, std::string_view, TimePoint, Callback callback) override {
      callback(fail(ErrorCode::Closed));
    }
    [[nodiscard]] std::optional<client::NodeId> known(client::CoordinatorType, std::string_view) const override {
      return std::nullopt;
    }
    [[nodiscard]] bool isFailing(client::CoordinatorType, std::string_view) const override { return false; }
    void markUnknown(client::CoordinatorType, std::string_view, client::NodeId) override {}
  };
  client::ClientSettings settings_;
  Log log_;
  std::function<void(const Error&)> onFailure_;
  std::unique_ptr<net::Loop> loop_ = net::makeLoop();
  RespondingNetwork network_{*loop_};
  klamm::test::FakeMetadata metadata_;
  NoCoordinators coordinators_;
  std::thread thread_{[this] { loop_->run(); }};
};

}  // namespace klamm::producer

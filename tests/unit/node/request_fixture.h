#pragma once
// One node in virtual time, whose handlers a test calls directly.

#include <gtest/gtest.h>

#include "handlers/handler.h"
#include "node/node.h"
#include "protocol/19_create_topics.h"
#include "support/fakes/inline_executor.h"
#include "support/fakes/memory_disk.h"
#include "support/fakes/virtual_loop.h"

namespace klamm::broker {

using klamm::test::LoopExecutor;
using klamm::test::MemoryDisk;
using klamm::test::VirtualLoop;

/// Captures the response to one request. Threading: one thread.
template <class Response>
class CapturingTarget final : public server::ResponseTarget {
 public:
  void respond(protocol::ConstMessage body, std::int16_t) override {
    response = *static_cast<const Response*>(body.object);
    ++responses;
  }
  void skipResponse() override { ++responses; }
  void close(Error reason) override { closed = std::move(reason); }
  void whenClientEnds(InlineFunction<void(), 64> callback) override { ended = std::move(callback); }
  server::RequestContext request = {};
  Response response = {};
  int responses = 0;
  Error closed = {};
  InlineFunction<void(), 64> ended = {};
};

/// Threading: the test's thread.
class ServingNode {
 protected:
  explicit ServingNode(config::BrokerConfig::Entries settings = {}) {
    settings.emplace_back("log.dirs", "/data");
    settings.emplace_back("auto.create.topics.enable", "false");
    config_ = config::BrokerConfig::make(settings).value();
    request_.listener = "PLAINTEXT";
    request_.local = {"10.0.0.7", 9092};
    start();
  }
  ~ServingNode() {
    if (node_) node_->close();
  }

  void start() {
    auto started =
        Node::start({.config = config_,
                     .disk = disk_,
                     .worker = worker_,
                     .loop = loop_,
                     .random = *random_,
                     .endpoints = {{.listener = "PLAINTEXT", .host = "", .port = 9092, .securityProtocol = 0}}});
    ASSERT_TRUE(started) << started.error().message();
    node_ = *std::move(started);
  }

  template <class Request>
  std::shared_ptr<CapturingTarget<typename Request::Response>> serve(const Request& request, std::int16_t version) {
    const auto kept = std::make_shared<CapturingTarget<typename Request::Response>>();
    request_.api = Request::kApiKey;
    request_.apiVersion = version;
    server::ResponseSlot slot(kept);
    const Buffer body = protocol::encodeToBuffer(request, version).value();
    const auto* handler = handlers::handlerTable().find(Request::kApiKey);
    kept->request = request_;
    const Status served = handler->serve(node_->context(), kept->request, body, slot);
    EXPECT_TRUE(served) << served.error().message();
    return kept;
  }
  template <class Request>
  typename Request::Response responseTo(const Request& request, std::int16_t version) {
    const auto kept = serve(request, version);
    loop_.runPosted();
    EXPECT_EQ(kept->responses, 1) << kept->closed.message();
    return kept->response;
  }
  void createTopic(const std::string& name, int partitions) {
    protocol::CreateTopicsRequest request;
    request.topics.push_back({.name = name, .numPartitions = partitions, .replicationFactor = 1});
    request.timeoutMs = 1000;
    EXPECT_EQ(responseTo(request, /*version=*/7).topics[0].errorCode, ErrorCode::None);
  }

  config::BrokerConfig config_;
  MemoryDisk disk_;
  VirtualLoop loop_;
  LoopExecutor worker_{loop_};
  std::unique_ptr<Random> random_ = seededRandom(11);
  server::RequestContext request_;
  std::unique_ptr<Node> node_;
};

class NodeRequests : public testing::Test, protected ServingNode {};

}  // namespace klamm::broker

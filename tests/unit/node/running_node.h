#pragma once
// A complete node on an in-memory disk.

#include <gmock/gmock.h>

#include "coordinator/group_coordinator.h"
#include "log/log_manager.h"
#include "node/node.h"
#include "replica/replica_manager.h"
#include "support/fakes/fake_transport.h"
#include "support/fakes/faulty_disk.h"
#include "support/fakes/inline_executor.h"
#include "support/fakes/memory_disk.h"
#include "support/fakes/virtual_loop.h"
#include "support/fixtures/log_fixture.h"
#include "support/fixtures/slowdown.h"

namespace klamm::broker {

using klamm::test::FaultyDisk;
using klamm::test::LoopExecutor;
using klamm::test::MemoryDisk;
using klamm::test::VirtualLoop;
using log::test::batchOf;
using testing::AllOf;
using testing::HasSubstr;

/// A node that a test may kill (by destroying it) and start again on the same disk.
class RunningNode {
 public:
  explicit RunningNode(log::Disk& disk, const config::BrokerConfig::Entries& settings = {{"log.dirs", "/data"}},
                       const std::string& bootId = "one", bool hasNetwork = false)
      : config_(config::BrokerConfig::make(settings).value()) {
    Node::Options options{.config = config_, .disk = disk, .worker = worker, .loop = loop, .random = *random_};
    options.log = Log([this](LogLevel, std::string_view line) { errors.emplace_back(line); }, LogLevel::Error);
    options.bootId = bootId;
    options.failed = [this](const Error& error) { failure = error; };
    if (hasNetwork) options.transport = &transport;
    auto started = Node::start(std::move(options));
    if (started)
      node = *std::move(started);
    else
      refused = started.error().context();
  }
  /// Runs posted tasks and advances time a little.
  void advance(Millis by = Millis(10)) { loop.advance(by); }
  /// Creates a topic. Returns RequestTimedOut if the response is still pending.
  ErrorCode create(const std::string& name, std::int32_t partitions = 1) {
    protocol::CreateTopicsRequest request;
    request.topics.emplace_back();
    request.topics[0].name = name;
    request.topics[0].numPartitions = partitions;
    request.topics[0].replicationFactor = 1;
    request.timeoutMs = 30'000;
    const auto reply = std::make_shared<ErrorCode>(ErrorCode::RequestTimedOut);
    node->context().controller.createTopics(std::move(request), [reply](protocol::CreateTopicsResponse response) {
      *reply = response.topics[0].errorCode;
    });
    advance();
    return *reply;
  }
  ErrorCode erase(const std::string& name) {
    protocol::DeleteTopicsRequest request;
    request.topicNames = {name};
    request.timeoutMs = 30'000;
    ErrorCode reply = ErrorCode::RequestTimedOut;
    node->context().controller.deleteTopics(
        std::move(request), [&](protocol::DeleteTopicsResponse response) { reply = response.responses[0].errorCode; });
    advance();
    return reply;
  }
  log::AppendResult produce(const std::string& topic, int records = 10) {
    log::AppendResult reply{.error = Error(ErrorCode::RequestTimedOut)};
    node->context().replicas.append({topic, 0}, batchOf({.records = records}), {},
                                    [&](log::AppendResult result) { reply = std::move(result); });
    return reply;
  }
  std::int64_t offset(const std::string& topic, std::int64_t timestamp) {
    const auto listed = node->context().replicas.listOffset({topic, 0}, timestamp, IsolationLevel::ReadUncommitted, {});
    return listed ? listed->offset : -static_cast<std::int64_t>(listed.error().code());
  }
  std::int64_t end(const std::string& topic) { return offset(topic, -1); }
  void stop() {
    node->close();
    ASSERT_TRUE(node->closeLogs());
    node.reset();
  }

  VirtualLoop loop;
  LoopExecutor worker{loop};
  klamm::test::FakeTransport transport{loop};
  std::vector<std::string> errors;  ///< the lines logged as errors
  std::unique_ptr<Node> node;
  std::string refused;
  std::optional<Error> failure;

 private:
  config::BrokerConfig config_;
  std::unique_ptr<Random> random_ = seededRandom(5);
};

inline std::vector<std::string> directoriesIn(MemoryDisk& disk, const std::string& path) {
  std::vector<std::string> names;
  const auto entries = *disk.list(path);
  for (const auto& entry : entries)
    if (entry.isDirectory) names.push_back(entry.name);
  return names;
}

}  // namespace klamm::broker

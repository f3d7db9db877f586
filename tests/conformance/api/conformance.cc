#include "conformance/api/conformance.h"

#include <algorithm>
#include <chrono>
#include <thread>

#include "base/random.h"
#include "protocol/03_metadata.h"
#include "protocol/19_create_topics.h"
#include "protocol/20_delete_topics.h"
#include "support/fixtures/test_cluster.h"

namespace klamm::conformance {
namespace {

using klamm::test::Socket;

constexpr int kTimeoutMillis = 10'000;

}  // namespace

bool isKafka() { return test::TestCluster::get().isKafka(); }

std::string bootstrap() { return test::TestCluster::get().bootstrapServers(); }

std::string uniqueName(const std::string& prefix) { return prefix + "-" + Uuid::random(systemRandom()).toString(); }

std::int64_t nowMillis() { return std::chrono::system_clock::now().time_since_epoch() / std::chrono::milliseconds(1); }

bool eventually(const std::function<bool()>& condition) {
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(30);
  for (int pause = 1; !condition(); pause = std::min(2 * pause, 100)) {
    if (std::chrono::steady_clock::now() > deadline) return false;
    std::this_thread::sleep_for(std::chrono::milliseconds(pause));
  }
  return true;
}

RawClient::RawClient(const std::string& address) {
  const std::size_t colon = address.rfind(':');
  socket_ = Socket::connect(static_cast<std::uint16_t>(std::stoi(address.substr(colon + 1))), address.substr(0, colon));
}

Buffer RawClient::receiveFrame() {
  Socket::Received received = socket_.receive(Millis(kTimeoutMillis));
  EXPECT_NE(received.end, Socket::End::TimedOut) << "no response";
  EXPECT_NE(received.end, Socket::End::Closed) << "the broker closed the connection";
  return std::move(received.frame);
}

Uuid createTopic(RawClient& client, const std::string& name, std::int32_t partitions) {
  protocol::CreateTopicsRequest request;
  request.timeoutMs = kTimeoutMillis;
  request.topics.emplace_back();
  request.topics.back().name = name;
  request.topics.back().numPartitions = partitions;
  request.topics.back().replicationFactor = 1;
  const auto created = client.call(request, /*version=*/7);
  EXPECT_EQ(created.topics.front().errorCode, ErrorCode::None);
  const Uuid id = created.topics.front().topicId;
  // A new topic takes a moment to appear in the metadata.
  protocol::MetadataRequest metadata;
  metadata.allowAutoTopicCreation = false;
  metadata.topics.emplace().emplace_back().name = name;
  EXPECT_TRUE(
      eventually([&] { return client.call(metadata, /*version=*/12).topics.at(0).errorCode == ErrorCode::None; }));
  return id;
}

void deleteTopic(RawClient& client, const std::string& name) {
  protocol::DeleteTopicsRequest request;
  request.timeoutMs = kTimeoutMillis;
  request.topics.emplace_back();
  request.topics.back().name = name;
  EXPECT_EQ(client.call(request, /*version=*/6).responses.front().errorCode, ErrorCode::None);
}

}  // namespace klamm::conformance

#pragma once
// Sends every version of an API and checks that the broker's response decodes.

#include <gtest/gtest.h>

#include <condition_variable>
#include <deque>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <thread>
#include <utility>

#include "net/transport.h"
#include "protocol/43_elect_leaders.h"
#include "protocol/45_alter_partition_reassignments.h"
#include "protocol/46_list_partition_reassignments.h"
#include "protocol/51_alter_user_scram_credentials.h"
#include "protocol/57_update_features.h"
#include "protocol/64_unregister_broker.h"
#include "protocol/80_add_raft_voter.h"
#include "protocol/81_remove_raft_voter.h"
#include "protocol/94_unregister_controller.h"
#include "protocol/frame.h"

namespace klamm::broker {

using namespace protocol;

/// A connection on which a test waits for each response.
class PlainClient final : public net::ConnectionHandler, public std::enable_shared_from_this<PlainClient> {
 public:
  void onFrame(net::Connection&, Buffer frame) override {
    const std::lock_guard lock(mutex_);
    frames_.push_back(std::move(frame));
    changed_.notify_all();
  }
  void onClosed(net::Connection&, const Error& reason) override {
    const std::lock_guard lock(mutex_);
    closed_ = reason.message();
    changed_.notify_all();
  }
  /// Returns the next frame, or an empty buffer if the connection closes or ten seconds pass.
  Buffer next() {
    std::unique_lock lock(mutex_);
    changed_.wait_for(lock, std::chrono::seconds(10), [this] { return !frames_.empty() || !closed_.empty(); });
    if (frames_.empty()) return {};
    Buffer frame = std::move(frames_.front());
    frames_.pop_front();
    return frame;
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<Buffer> frames_;
  std::string closed_;
};

/// Fixture for one listener. `sentApis_` lists the APIs that the test file sends. sendInEveryVersion() checks that each
/// API it sends is listed, and a test in the file checks that the list is complete.
class EveryVersionFixture : public testing::Test {
 protected:
  explicit EveryVersionFixture(const std::set<ApiKey>& sentApis)
      : sentApis_(sentApis),
        loop_(net::makeLoop()),
        transport_(net::makeTransport(*loop_)),
        thread_([this] { loop_->run(); }) {}
  ~EveryVersionFixture() override {
    loop_->stop();
    thread_.join();
    transport_.reset();
  }
  [[nodiscard]] virtual std::uint16_t port() const = 0;

  /// Sends the request in every version, using `make` to build each one. Returns the last response.
  template <class Request, class Make>
  typename Request::Response sendInEveryVersion(Make make) {
    typename Request::Response last;
    const Versions versions = apiInfo(Request::kApiKey).stableVersions;
    EXPECT_TRUE(sentApis_.contains(Request::kApiKey));
    for (std::int16_t version = versions.first; version <= versions.last; ++version) {
      SCOPED_TRACE("version " + std::to_string(version));
      Request request;
      make(request, version);
      const auto client = std::make_shared<PlainClient>();
      const auto connection =
          transport_->connect({"127.0.0.1", port()}, {}, loop_->now() + std::chrono::seconds(10), client);
      const auto frame = encodeRequest(request, version, 7, "test");
      EXPECT_TRUE(frame) << frame.error().message();
      if (!frame) continue;
      EXPECT_TRUE(connection->send(*frame));
      const Buffer response = client->next();
      connection->close(Error(ErrorCode::Cancelled));
      EXPECT_FALSE(response.empty()) << "no response";
      if (response.empty()) continue;
      const auto parsed = parseResponse(response, Request::kApiKey, version);
      EXPECT_TRUE(parsed);
      EXPECT_EQ(parsed->correlationId, 7);
      auto body = decodePrefix<typename Request::Response>(parsed->body, version);
      EXPECT_TRUE(body) << body.error().message();
      if (!body) continue;
      EXPECT_EQ(body->bytesRead, parsed->body.size()) << "the response should have no trailing bytes";
      last = std::move(body->message);
    }
    return last;
  }
  template <class Request>
  typename Request::Response sendDefaultInEveryVersion() {
    return sendInEveryVersion<Request>([](Request&, std::int16_t) {});
  }
  /// Sends the requests that both kinds of listener serve. The target is node 1, with static voters.
  void sendClusterChanges() {
    EXPECT_EQ(sendDefaultInEveryVersion<UnregisterBrokerRequest>().errorCode, ErrorCode::BrokerIdNotRegistered);
    EXPECT_EQ(sendDefaultInEveryVersion<UnregisterControllerRequest>().errorCode, ErrorCode::ControllerIdNotRegistered);
    const auto elected = sendInEveryVersion<ElectLeadersRequest>(
        [](auto& request, std::int16_t) { request.topicPartitions.emplace().push_back({"absent", {0}}); });
    EXPECT_EQ(elected.replicaElectionResults.at(0).partitionResult.at(0).errorCode, ErrorCode::UnknownTopicOrPartition);
    const auto moved = sendInEveryVersion<AlterPartitionReassignmentsRequest>(
        [](auto& request, std::int16_t) { request.topics.push_back({"absent", {{0}}}); });
    EXPECT_EQ(moved.responses.at(0).partitions.at(0).errorCode, ErrorCode::UnknownTopicOrPartition);
    const auto unknownType = [](auto& request, std::int16_t version) { request.electionType = version > 0 ? 2 : 0; };
    EXPECT_EQ(sendInEveryVersion<ElectLeadersRequest>(unknownType).errorCode, ErrorCode::InvalidRequest);
    EXPECT_EQ(sendDefaultInEveryVersion<ListPartitionReassignmentsRequest>().errorCode, ErrorCode::None);
    const auto deleteUser = [](auto& request, std::int16_t) { request.deletions.push_back({"absent", 1}); };
    EXPECT_EQ(sendInEveryVersion<AlterUserScramCredentialsRequest>(deleteUser).results.at(0).errorCode,
              ErrorCode::ResourceNotFound);
    const auto nameVoter = [](auto& request, std::int16_t) {
      request.clusterId = std::nullopt;
      request.voterId = 2;
      request.voterDirectoryId = Uuid{2, 2};
      if constexpr (requires { request.listeners; }) request.listeners.push_back({"CONTROLLER", "localhost", 1});
    };
    EXPECT_EQ(sendInEveryVersion<AddRaftVoterRequest>(nameVoter).errorCode, ErrorCode::UnsupportedVersion);
    EXPECT_EQ(sendInEveryVersion<RemoveRaftVoterRequest>(nameVoter).errorCode, ErrorCode::UnsupportedVersion);
    const auto keepLevel = [](UpdateFeaturesRequest& request, std::int16_t) {
      request.featureUpdates.push_back({"metadata.version", 33});
    };
    EXPECT_EQ(sendInEveryVersion<UpdateFeaturesRequest>(keepLevel).errorCode, ErrorCode::None);
  }

 private:
  const std::set<ApiKey>& sentApis_;
  std::unique_ptr<net::Loop> loop_;
  std::unique_ptr<net::Transport> transport_;
  std::thread thread_;
};

}  // namespace klamm::broker

#pragma once
// Fixture for the APIs of a controller's listener. The quorum has one static voter, node 1.

#include <memory>
#include <string>
#include <vector>

#include "conformance/api/conformance.h"
#include "protocol/55_describe_quorum.h"
#include "protocol/62_broker_registration.h"

namespace klamm::conformance {

inline constexpr const char* kMetadataTopic = "__cluster_metadata";
/// The id of a broker that tests register but never start.
inline constexpr std::int32_t kAbsentBroker = 77;

/// Adds the metadata partition to a request's topics and returns it.
template <class Topic>
auto& addMetadataPartition(std::vector<Topic>& topics) {
  topics.emplace_back().topicName = kMetadataTopic;
  return topics.back().partitions.emplace_back();
}

class Controller : public ::testing::Test {
 protected:
  Controller();
  /// Unregisters kAbsentBroker.
  ~Controller() override;

  protocol::BrokerRegistrationRequest registration();
  /// Registers kAbsentBroker and returns its epoch.
  std::int64_t registerBroker();
  ErrorCode unregisterBroker();

  /// Checks that a request from a leader of an older epoch is fenced.
  template <class Request>
  void expectFencesOldLeader(std::int16_t version) {
    Request request;
    auto& partition = addMetadataPartition(request.topics);
    partition.leaderId = 2;
    partition.leaderEpoch = epoch_ - 1;
    const auto result = client_.call(request, version).topics.at(0).partitions.at(0);
    EXPECT_EQ(result.errorCode, ErrorCode::FencedLeaderEpoch);
    EXPECT_EQ(result.leaderId, 1);
    EXPECT_EQ(result.leaderEpoch, epoch_);
  }
  template <class Request>
  void expectRejectsOtherCluster(std::int16_t version) {
    Request request;
    request.clusterId = "other";
    EXPECT_EQ(client_.call(request, version).errorCode, ErrorCode::InconsistentClusterId);
  }

  class Listener;
  std::unique_ptr<Listener> listener_;
  RawClient client_;
  std::string clusterId_;
  std::int32_t epoch_ = 0;
};

}  // namespace klamm::conformance

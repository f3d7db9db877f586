#pragma once
// Fixture for the tests of consumer groups (KIP-848).

#include "conformance/api/groups.h"
#include "protocol/68_consumer_group_heartbeat.h"
#include "protocol/69_consumer_group_describe.h"

namespace klamm::conformance {

class ConsumerGroups : public Groups {
 protected:
  using HeartbeatRequest = protocol::ConsumerGroupHeartbeatRequest;
  using HeartbeatResponse = protocol::ConsumerGroupHeartbeatResponse;

  /// Returns a heartbeat with every field, which owns `owned` of the test's topic.
  HeartbeatRequest heartbeatRequest(const std::string& member, std::int32_t epoch,
                                    const std::vector<std::int32_t>& owned = {}) const {
    HeartbeatRequest request{.groupId = group_, .memberId = member, .memberEpoch = epoch, .rebalanceTimeoutMs = 30'000};
    request.subscribedTopicNames = {topic_};
    request.topicPartitions.emplace();
    if (!owned.empty()) request.topicPartitions->push_back({topicId_, owned});
    return request;
  }
  HeartbeatResponse consumerHeartbeat(const HeartbeatRequest& request, std::int16_t version = 1) {
    return client_.call(request, version);
  }
  static std::vector<std::int32_t> assignedPartitions(const HeartbeatResponse& response) {
    std::vector<std::int32_t> partitions;
    if (response.assignment)
      for (const auto& topic : response.assignment->topicPartitions) partitions = topic.partitions;
    std::sort(partitions.begin(), partitions.end());
    return partitions;
  }
  /// Repeats the heartbeat until the member is assigned `count` partitions. The broker may delay an assignment.
  HeartbeatResponse awaitAssigned(HeartbeatRequest request, std::size_t count) {
    HeartbeatResponse response;
    EXPECT_TRUE(eventually([&] {
      response = consumerHeartbeat(request);
      request.memberEpoch = response.memberEpoch;
      return response.errorCode != ErrorCode::None || assignedPartitions(response).size() == count;
    }));
    EXPECT_EQ(response.errorCode, ErrorCode::None);
    return response;
  }
  protocol::ConsumerGroupDescribeResponse::DescribedGroup describeConsumerGroup(std::int16_t version = 1) {
    return client_.call(protocol::ConsumerGroupDescribeRequest{{group_}, true}, version).groups.at(0);
  }
};

}  // namespace klamm::conformance

#pragma once
// Fixture for the group API tests: a group, a topic, and members that join with raw requests.

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "conformance/api/topics.h"
#include "protocol/08_offset_commit.h"
#include "protocol/09_offset_fetch.h"
#include "protocol/10_find_coordinator.h"
#include "protocol/11_join_group.h"
#include "protocol/12_heartbeat.h"
#include "protocol/13_leave_group.h"
#include "protocol/14_sync_group.h"
#include "protocol/15_describe_groups.h"
#include "protocol/16_list_groups.h"
#include "protocol/42_delete_groups.h"
#include "protocol/47_offset_delete.h"

namespace klamm::conformance {

/// The generation in an offset commit from a client that is not a member of the group.
inline constexpr std::int32_t kNoGeneration = -1;

// Member epochs with a special meaning in ConsumerGroupHeartbeat and ShareGroupHeartbeat.
inline constexpr std::int32_t kJoinEpoch = 0;
inline constexpr std::int32_t kLeaveEpoch = -1;
inline constexpr std::int32_t kStaticLeaveEpoch = -2;

/// Returns a ConsumerProtocolSubscription of version 0.
inline Buffer subscription(const std::vector<std::string>& topics) {
  std::vector<std::byte> bytes;
  ByteWriter writer(bytes);
  writer.write(std::int16_t{0});
  writer.write(static_cast<std::int32_t>(topics.size()));
  for (const std::string& topic : topics) {
    writer.write(static_cast<std::int16_t>(topic.size()));
    writer.writeBytes(asBytes(topic));
  }
  writer.write(std::int32_t{-1});
  return Buffer::adopt(std::move(bytes));
}

/// Each test has its own group and topic.
class Groups : public Topics {
 protected:
  struct JoinOptions {
    std::string memberId = {};
    std::optional<std::string> instance = {};
    std::int16_t version = 9;
    std::string type = "consumer";
    std::string protocol = "range";
    std::int32_t session = 10'000;
    std::optional<std::string> group = {};
  };

  Groups() {
    // The coordinator may still be starting.
    protocol::FindCoordinatorRequest find;
    find.coordinatorKeys = {group_};
    EXPECT_TRUE(
        eventually([&] { return client_.call(find, /*version=*/4).coordinators.at(0).errorCode == ErrorCode::None; }));
    EXPECT_TRUE(eventually([&] { return describe(/*version=*/6).errorCode == ErrorCode::GroupIdNotFound; }));
    // Tests also use other groups, so every partition of the coordinator must have loaded.
    const protocol::ListGroupsRequest list{};
    EXPECT_TRUE(eventually([&] { return client_.call(list, /*version=*/0).errorCode == ErrorCode::None; }));
  }

  protocol::JoinGroupRequest joinRequest(const JoinOptions& how) const {
    protocol::JoinGroupRequest request;
    request.groupId = how.group.value_or(group_);
    request.memberId = how.memberId;
    request.groupInstanceId = how.instance;
    request.sessionTimeoutMs = how.session;
    request.rebalanceTimeoutMs = 10'000;
    request.protocolType = how.type;
    if (!how.protocol.empty()) {
      request.protocols.emplace_back();
      request.protocols.back().name = how.protocol;
      request.protocols.back().metadata = subscription({topic_});
    }
    return request;
  }
  protocol::JoinGroupResponse join(const JoinOptions& how) { return client_.call(joinRequest(how), how.version); }
  /// Joins, and retries with the assigned member id if one is required.
  protocol::JoinGroupResponse joinRetryingWithMemberId(JoinOptions how) {
    auto response = join(how);
    if (response.errorCode != ErrorCode::MemberIdRequired) return response;
    how.memberId = response.memberId;
    return join(how);
  }
  protocol::SyncGroupResponse sync(const std::string& member, std::int32_t generation,
                                   const std::string& assignment = "A", std::int16_t version = 5,
                                   std::optional<std::string> instance = {}) {
    protocol::SyncGroupRequest request;
    request.groupId = group_;
    request.memberId = member;
    request.generationId = generation;
    request.groupInstanceId = std::move(instance);
    if (version >= 5) {
      request.protocolType = "consumer";
      request.protocolName = "range";
    }
    request.assignments.emplace_back();
    request.assignments.back().memberId = member;
    request.assignments.back().assignment = Buffer::copyOf(assignment);
    return client_.call(request, version);
  }
  ErrorCode heartbeat(const std::string& member, std::int32_t generation, std::optional<std::string> instance = {},
                      std::int16_t version = 4) {
    protocol::HeartbeatRequest request;
    request.groupId = group_;
    request.memberId = member;
    request.generationId = generation;
    request.groupInstanceId = std::move(instance);
    return client_.call(request, version).errorCode;
  }
  ErrorCode leave(const std::string& member, std::optional<std::string> instance = {}) {
    protocol::LeaveGroupRequest request;
    request.groupId = group_;
    request.members.emplace_back();
    request.members.back().memberId = member;
    request.members.back().groupInstanceId = std::move(instance);
    return client_.call(request, /*version=*/5).members.front().errorCode;
  }
  protocol::DescribeGroupsResponse::DescribedGroup describe(std::int16_t version,
                                                            std::optional<std::string> group = {}) {
    protocol::DescribeGroupsRequest request;
    request.groups = {group.value_or(group_)};
    return client_.call(request, version).groups.front();
  }
  protocol::OffsetCommitRequest commitRequest(const std::string& member, std::int32_t generation,
                                              std::int32_t partition = 0) const {
    protocol::OffsetCommitRequest request;
    request.groupId = group_;
    request.memberId = member;
    request.generationIdOrMemberEpoch = generation;
    request.topics.emplace_back();
    request.topics.back().name = topic_;
    request.topics.back().topicId = topicId_;
    request.topics.back().partitions.emplace_back();
    request.topics.back().partitions.back().partitionIndex = partition;
    request.topics.back().partitions.back().committedOffset = 5;
    request.topics.back().partitions.back().committedMetadata = "note";
    return request;
  }
  ErrorCode commit(const protocol::OffsetCommitRequest& request, std::int16_t version) {
    return client_.call(request, version).topics.front().partitions.front().errorCode;
  }
  ErrorCode commit(const std::string& member, std::int32_t generation, std::int16_t version = 9) {
    return commit(commitRequest(member, generation), version);
  }
  /// Creates a Stable group with one member, in generation 1.
  std::string joinAndSync() {
    const auto joined = joinRetryingWithMemberId({});
    EXPECT_EQ(joined.errorCode, ErrorCode::None);
    EXPECT_EQ(sync(joined.memberId, joined.generationId).errorCode, ErrorCode::None);
    return joined.memberId;
  }

  std::string group_ = uniqueName("conformance");
};

}  // namespace klamm::conformance

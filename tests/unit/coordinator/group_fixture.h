#pragma once
// A shard and its runtime on an in-memory log, with members that send it requests.

#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/random.h"
#include "coordinator/group/group_shard.h"
#include "coordinator/shard_runtime.h"
#include "support/fakes/manual_clock.h"
#include "support/fakes/memory_partition_writer.h"

namespace klamm::broker::coordinator {

using protocol::HeartbeatRequest;
using protocol::HeartbeatResponse;
using protocol::JoinGroupRequest;
using protocol::JoinGroupResponse;
using protocol::LeaveGroupRequest;
using protocol::LeaveGroupResponse;
using protocol::OffsetCommitRequest;
using protocol::OffsetCommitResponse;
using protocol::SyncGroupRequest;
using protocol::SyncGroupResponse;
using DescribedGroup = protocol::DescribeGroupsResponse::DescribedGroup;
using FetchedGroup = protocol::OffsetFetchResponse::OffsetFetchResponseGroup;

/// Holds the response to a request, once there is one. A second response fails the test.
template <class Response>
class Call {
 public:
  [[nodiscard]] Respond<Response> callback() {
    return [state = state_](Response response) {
      EXPECT_FALSE(state->has_value()) << "got a second response";
      *state = std::move(response);
    };
  }
  [[nodiscard]] bool hasResponse() const { return state_->has_value(); }
  [[nodiscard]] const Response& operator*() const { return state_->value(); }
  [[nodiscard]] const Response* operator->() const { return &state_->value(); }

 private:
  std::shared_ptr<std::optional<Response>> state_ = std::make_shared<std::optional<Response>>();
};

struct JoinOptions {
  std::string group = "g";
  std::string memberId = {};
  std::optional<std::string> instance = {};
  std::int16_t version = 9;
  std::int32_t session = 10'000;
  std::int32_t rebalance = 60'000;
  std::string type = "consumer";
  std::vector<std::pair<std::string, std::string>> protocols = {{"range", "m"}};
};

/// A member that has completed JoinGroup and SyncGroup.
struct JoinedMember {
  std::string id;
  std::int32_t generation = 0;
};

class GroupFixture : public ::testing::Test {
 protected:
  GroupFixture() { start(); }

  /// Starts a broker, keeping only the log from any previous run.
  void start() {
    runtime_ = std::make_unique<ShardRuntime<GroupShard>>(kPartition, writer_, config_, clock_, *random_, Log());
    runtime_->onEffect([this](GroupResult::Effect effect) {
      if (const auto* query = std::get_if<AssignmentQuery>(&effect)) {
        assignments_.push_back(*query);
        return;
      }
      queries_.push_back(std::get<PatternQuery>(effect));
    });
    runtime_->shard().onTopics(initialTopics_, {}, runtime_->moment());
    runtime_->elect();
    while (runtime_->load()) {
    }
  }
  void restart() {
    runtime_->resign();
    start();
  }
  void advance(Millis by) {
    clock_.advance(by);
    runtime_->runTimers();
  }

  Call<JoinGroupResponse> join(const JoinOptions& options) {
    JoinGroupRequest request;
    request.groupId = options.group;
    request.memberId = options.memberId;
    request.groupInstanceId = options.instance;
    request.sessionTimeoutMs = options.session;
    request.rebalanceTimeoutMs = options.rebalance;
    request.protocolType = options.type;
    for (const auto& [name, metadata] : options.protocols) {
      request.protocols.emplace_back();
      request.protocols.back().name = name;
      request.protocols.back().metadata = Buffer::copyOf(metadata);
    }
    Call<JoinGroupResponse> call;
    const RequestInfo info{.version = options.version, .clientId = "client", .clientHost = "/127.0.0.1"};
    runtime_->run([&](GroupShard& shard, Moment now) { return shard.join(info, request, call.callback(), now); });
    return call;
  }
  /// Joins, and joins again with the assigned member id if the response is MEMBER_ID_REQUIRED.
  Call<JoinGroupResponse> joinRetryingWithMemberId(JoinOptions options) {
    const auto first = join(options);
    if (!first.hasResponse() || first->errorCode != ErrorCode::MemberIdRequired) return first;
    options.memberId = first->memberId;
    return join(options);
  }
  Call<SyncGroupResponse> sync(const std::string& member, std::int32_t generation,
                               const std::vector<std::pair<std::string, std::string>>& assignments = {},
                               const std::string& group = "g") {
    SyncGroupRequest request;
    request.groupId = group;
    request.memberId = member;
    request.generationId = generation;
    for (const auto& [id, assignment] : assignments) {
      request.assignments.emplace_back();
      request.assignments.back().memberId = id;
      request.assignments.back().assignment = Buffer::copyOf(assignment);
    }
    return sync(request);
  }
  Call<SyncGroupResponse> sync(const SyncGroupRequest& request) {
    Call<SyncGroupResponse> call;
    runtime_->run([&](GroupShard& shard, Moment now) { return shard.sync(request, call.callback(), now); });
    return call;
  }
  ErrorCode heartbeat(const std::string& member, std::int32_t generation, std::optional<std::string> instance = {}) {
    HeartbeatRequest request;
    request.groupId = "g";
    request.memberId = member;
    request.generationId = generation;
    request.groupInstanceId = std::move(instance);
    Call<HeartbeatResponse> call;
    runtime_->run([&](GroupShard& shard, Moment now) { return shard.heartbeat(request, call.callback(), now); });
    return call->errorCode;
  }
  Call<LeaveGroupResponse> leave(const std::string& member, std::optional<std::string> instance = {}) {
    LeaveGroupRequest request;
    request.groupId = "g";
    request.members.emplace_back();
    request.members.back().memberId = member;
    request.members.back().groupInstanceId = std::move(instance);
    Call<LeaveGroupResponse> call;
    runtime_->run([&](GroupShard& shard, Moment now) { return shard.leave(request, call.callback(), now); });
    return call;
  }
  /// Commits `offset` in partition 0 of topic "t".
  Call<OffsetCommitResponse> commit(const std::string& member, std::int32_t generation, std::int64_t offset = 5,
                                    std::int16_t version = 8, const std::string& metadata = "") {
    OffsetCommitRequest request;
    request.groupId = "g";
    request.memberId = member;
    request.generationIdOrMemberEpoch = generation;
    request.topics.emplace_back();
    request.topics.back().name = "t";
    request.topics.back().partitions.emplace_back();
    request.topics.back().partitions.back().committedOffset = offset;
    request.topics.back().partitions.back().committedMetadata = metadata;
    return commit(request, version);
  }
  Call<OffsetCommitResponse> commit(const OffsetCommitRequest& request, std::int16_t version) {
    Call<OffsetCommitResponse> call;
    runtime_->run([&](GroupShard& shard, Moment now) {
      return shard.offsetManager().commitOffsets({.version = version}, request, call.callback(), now);
    });
    return call;
  }
  static ErrorCode commitError(const Call<OffsetCommitResponse>& call) {
    return call->topics.front().partitions.front().errorCode;
  }
  /// Returns the committed offset of partition 0 of topic "t", or -1 if there is none.
  std::int64_t fetchOffset(const std::string& group = "g") {
    protocol::OffsetFetchRequest::OffsetFetchRequestGroup request;
    request.groupId = group;
    request.topics.emplace();
    request.topics->emplace_back();
    request.topics->back().name = "t";
    request.topics->back().partitionIndexes = {0};
    Call<FetchedGroup> call;
    runtime_->run(
        [&](GroupShard& shard, Moment) { return shard.offsetManager().fetchOffsets(request, call.callback()); });
    return call->topics.front().partitions.front().committedOffset;
  }
  DescribedGroup describe(const std::string& group = "g", std::int16_t version = 6) {
    Call<DescribedGroup> call;
    runtime_->run(
        [&](GroupShard& shard, Moment) { return shard.describe({.version = version}, group, call.callback()); });
    return *call;
  }
  ErrorCode deleteGroup(const std::string& group = "g") {
    Call<protocol::DeleteGroupsResponse::DeletableGroupResult> call;
    runtime_->run([&](GroupShard& shard, Moment) { return shard.deleteGroup(group, call.callback()); });
    return call->errorCode;
  }

  /// Creates a Stable group with one member, whose assignment is "A".
  JoinedMember stableMember(JoinOptions options = {}) {
    const auto joined = joinRetryingWithMemberId(std::move(options));
    EXPECT_TRUE(joined.hasResponse());
    EXPECT_EQ(joined->errorCode, ErrorCode::None);
    const auto synced = sync(joined->memberId, joined->generationId, {{joined->memberId, "A"}});
    EXPECT_EQ(synced->errorCode, ErrorCode::None);
    return {.id = joined->memberId, .generation = joined->generationId};
  }
  /// Creates a Stable group with two members. The first is the leader.
  std::pair<JoinedMember, JoinedMember> stablePair() {
    const JoinedMember first = stableMember();
    const auto second = joinRetryingWithMemberId({});
    const auto again = join({.memberId = first.id});
    EXPECT_TRUE(second.hasResponse() && again.hasResponse());
    const auto waiting = sync(second->memberId, second->generationId);
    EXPECT_EQ(sync(first.id, again->generationId, {{first.id, "A"}, {second->memberId, "B"}})->errorCode,
              ErrorCode::None);
    EXPECT_EQ(waiting->assignment.text(), "B");
    return {{.id = first.id, .generation = again->generationId},
            {.id = second->memberId, .generation = second->generationId}};
  }
  const ClassicGroup* group(const std::string& id = "g") const {
    const auto it = runtime_->shard().groups().find(id);
    return it == runtime_->shard().groups().end() ? nullptr : std::get_if<ClassicGroup>(&it->second);
  }
  GroupState state() const { return group() == nullptr ? GroupState::Dead : group()->state(); }

  static constexpr std::int32_t kPartition = 7;
  GroupConfig config_;
  test::ManualClock clock_;
  std::unique_ptr<Random> random_ = seededRandom(1);
  test::MemoryPartitionWriter writer_;
  std::shared_ptr<const image::ClusterImage> initialTopics_;  ///< what the next start() knows
  std::vector<PatternQuery> queries_;
  std::vector<AssignmentQuery> assignments_;
  std::unique_ptr<ShardRuntime<GroupShard>> runtime_;
};

/// Returns a ConsumerProtocolSubscription, version 0.
inline std::string subscriptionTo(const std::vector<std::string>& topics) {
  std::vector<std::byte> bytes;
  ByteWriter writer(bytes);
  writer.write(std::int16_t{0});
  writer.write(static_cast<std::int32_t>(topics.size()));
  for (const std::string& topic : topics) {
    writer.write(static_cast<std::int16_t>(topic.size()));
    writer.writeBytes(asBytes(topic));
  }
  writer.write(std::int32_t{-1});
  return std::string(asText(bytes));
}

}  // namespace klamm::broker::coordinator

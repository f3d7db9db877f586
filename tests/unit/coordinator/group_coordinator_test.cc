// GroupCoordinator: shard placement, background loading, deadlines and deleted topics.

#include "coordinator/group_coordinator.h"

#include <gtest/gtest.h>

#include <set>

#include "base/random.h"
#include "protocol/records/feature_level_record.h"
#include "support/fakes/inline_executor.h"
#include "support/fakes/memory_partition_writer.h"
#include "support/fakes/virtual_loop.h"
#include "unit/coordinator/test_topics.h"

namespace klamm::broker::coordinator {
namespace {

using namespace std::chrono_literals;

constexpr std::int32_t kThisBroker = 1;
constexpr std::int32_t kPartitions = 8;

class Coordinator : public ::testing::Test {
 protected:
  Coordinator() {
    topics_.add("t", 7);
    auto writer = std::make_unique<test::MemoryPartitionWriter>();
    writer_ = writer.get();
    coordinator_ =
        std::make_unique<GroupCoordinator>(kThisBroker, config_, std::move(writer), loop_, compute_, *random_, Log());
  }

  void publishMetadata() {
    coordinator_->onTopics(topics_.image());
    coordinator_->onImage(*topics_.image());
    loop_.runPosted();
  }
  void lead(const std::function<std::int32_t(std::int32_t)>& leaderOf = [](std::int32_t) { return kThisBroker; }) {
    topics_.add(std::string(kOffsetsTopic), 100, kPartitions, leaderOf);
    publishMetadata();
  }

  ErrorCode heartbeat(const std::string& group) {
    protocol::HeartbeatRequest request;
    request.groupId = group;
    std::optional<ErrorCode> error;
    coordinator_->heartbeat(request, [&](const protocol::HeartbeatResponse& response) { error = response.errorCode; });
    return error.value();
  }
  protocol::JoinGroupResponse join(const std::string& group, std::int16_t version = 3, std::int32_t session = 10'000,
                                   std::size_t protocols = 1) {
    protocol::JoinGroupRequest request;
    request.groupId = group;
    request.sessionTimeoutMs = session;
    request.rebalanceTimeoutMs = session;
    request.protocolType = "consumer";
    request.protocols.resize(protocols);
    request.protocols.back().name = "range";
    std::optional<protocol::JoinGroupResponse> result;
    coordinator_->join({.version = version, .clientId = "c"}, request,
                       [&](protocol::JoinGroupResponse response) { result = std::move(response); });
    return result.value();
  }
  ErrorCode commit(const std::string& group, const std::string& topic = "t") {
    protocol::OffsetCommitRequest request;
    request.groupId = group;
    request.topics.emplace_back();
    request.topics.back().name = topic;
    request.topics.back().partitions.emplace_back();
    request.topics.back().partitions.back().committedOffset = 5;
    std::optional<ErrorCode> error;
    coordinator_->commitOffsets({.version = 9}, request, [&](const protocol::OffsetCommitResponse& response) {
      error = response.topics[0].partitions[0].errorCode;
    });
    return error.value();
  }
  /// Returns each group's error code and the number of topics for which it has offsets.
  std::vector<std::pair<ErrorCode, std::size_t>> fetchOffset(const std::vector<std::string>& groups) {
    std::vector<protocol::OffsetFetchRequest::OffsetFetchRequestGroup> requests(groups.size());
    for (std::size_t i = 0; i < groups.size(); ++i) {
      requests[i].groupId = groups[i];
      requests[i].topics.reset();
    }
    std::vector<std::pair<ErrorCode, std::size_t>> found;
    coordinator_->fetchOffsets(requests,
                               [&](const std::vector<protocol::OffsetFetchResponse::OffsetFetchResponseGroup>& result) {
                                 for (const auto& group : result)
                                   found.emplace_back(group.errorCode, group.topics.size());
                               });
    return found;
  }
  /// Returns a group id that maps to the partition.
  static std::string groupOn(std::int32_t partition) {
    for (int i = 0;; ++i)
      if (const std::string id = "group-" + std::to_string(i); shardOf(id, kPartitions) == partition) return id;
  }

  GroupConfig config_;
  test::VirtualLoop loop_{test::VirtualLoop::Realistic};
  std::unique_ptr<Random> random_ = seededRandom(1);
  test::MemoryPartitionWriter* writer_ = nullptr;
  test::InlineExecutor compute_;
  std::unique_ptr<GroupCoordinator> coordinator_;
  TestTopics topics_;
};

TEST_F(Coordinator, StartsOverIfOneImageReplacesTheOffsetsTopic) {
  lead();
  topics_.remove(100);
  topics_.add(std::string(kOffsetsTopic), 101, 3);
  publishMetadata();
  for (std::int32_t partition = 0; partition < kPartitions; ++partition)
    EXPECT_EQ(commit(groupOn(partition)), ErrorCode::None) << partition;
}

TEST_F(Coordinator, ReturnsNotCoordinatorWithoutTheOffsetsTopic) {
  publishMetadata();
  EXPECT_EQ(heartbeat("g"), ErrorCode::NotCoordinator);
  EXPECT_EQ(join("g").errorCode, ErrorCode::NotCoordinator);
  EXPECT_EQ(commit("g"), ErrorCode::NotCoordinator);
  EXPECT_EQ(fetchOffset({"g"}).front().first, ErrorCode::NotCoordinator);
}

TEST_F(Coordinator, CoordinatesTheGroupsOfThePartitionsThatItLeads) {
  lead([](std::int32_t partition) { return partition % 2 == 0 ? kThisBroker : 2; });
  EXPECT_EQ(join(groupOn(0)).errorCode, ErrorCode::None);
  EXPECT_EQ(join(groupOn(3)).errorCode, ErrorCode::NotCoordinator);
  EXPECT_EQ(coordinator_->groupCount(), 1U);
}

TEST_F(Coordinator, ValidatesGroupIdSessionTimeoutAndProtocolCount) {
  lead();
  EXPECT_EQ(join("").errorCode, ErrorCode::InvalidGroupId);
  EXPECT_EQ(heartbeat(""), ErrorCode::InvalidGroupId);
  EXPECT_EQ(join("g", /*version=*/3, 5'999).errorCode, ErrorCode::InvalidSessionTimeout);
  EXPECT_EQ(join("g", /*version=*/3, 1'800'001).errorCode, ErrorCode::InvalidSessionTimeout);
  EXPECT_EQ(join("g", /*version=*/3, 1'800'000).errorCode, ErrorCode::None);
  EXPECT_EQ(join("h", /*version=*/3, 10'000, config_.maxProtocols + 1).errorCode, ErrorCode::InconsistentGroupProtocol);
  EXPECT_EQ(commit(""), ErrorCode::None);
}

TEST_F(Coordinator, RejectsRequestsThatListTooManyMembers) {
  lead();
  protocol::LeaveGroupRequest leave;
  leave.groupId = "g";
  protocol::SyncGroupRequest sync;
  sync.groupId = "g";
  const auto results = [&] {
    std::pair<ErrorCode, ErrorCode> errors;
    coordinator_->leave(leave,
                        [&](const protocol::LeaveGroupResponse& response) { errors.first = response.errorCode; });
    coordinator_->sync(sync, [&](const protocol::SyncGroupResponse& response) { errors.second = response.errorCode; });
    return errors;
  };
  leave.members.resize(config_.maxNamedMembers);
  sync.assignments.resize(config_.maxNamedMembers);
  EXPECT_EQ(results(), std::pair(ErrorCode::None, ErrorCode::UnknownMemberId));
  leave.members.emplace_back();
  sync.assignments.emplace_back();
  EXPECT_EQ(results(), std::pair(ErrorCode::InvalidRequest, ErrorCode::InvalidRequest));
}

TEST_F(Coordinator, ReturnsGroupsFromSeveralShardsInRequestOrder) {
  lead();
  EXPECT_EQ(commit(groupOn(5)), ErrorCode::None);
  const auto found = fetchOffset({groupOn(2), groupOn(5), groupOn(7)});
  ASSERT_EQ(found.size(), 3U);
  EXPECT_EQ(found[0].second, 0U);
  EXPECT_EQ(found[1].second, 1U);
  EXPECT_EQ(found[2].second, 0U);
  EXPECT_TRUE(fetchOffset({}).empty());
}

TEST_F(Coordinator, ListsTheGroupsOfAllItsShards) {
  lead();
  for (std::int32_t partition = 0; partition < kPartitions; ++partition)
    EXPECT_EQ(commit(groupOn(partition)), ErrorCode::None);
  std::optional<std::size_t> listed;
  coordinator_->list({}, [&](const protocol::ListGroupsResponse& response) { listed = response.groups.size(); });
  EXPECT_EQ(listed, static_cast<std::size_t>(kPartitions));
}

TEST_F(Coordinator, ListsThousandsOfGroupsWithoutOmissionsOrDuplicates) {
  lead();
  constexpr std::size_t kGroups = 5'000;  // more than one step can list
  for (std::size_t i = 0; i < kGroups; ++i) ASSERT_EQ(commit("g" + std::to_string(i)), ErrorCode::None);
  std::set<std::string> listed;
  coordinator_->list({}, [&](const protocol::ListGroupsResponse& response) {
    for (const auto& group : response.groups) EXPECT_TRUE(listed.insert(group.groupId).second);
  });
  EXPECT_EQ(listed.size(), kGroups);
}

TEST_F(Coordinator, FinishesAListIfItLosesThePartitionBetweenTwoPages) {
  topics_.add(std::string(kOffsetsTopic), 100, /*partitions=*/1);
  publishMetadata();
  for (int i = 0; i < 5'000; ++i) ASSERT_EQ(commit("g" + std::to_string(i)), ErrorCode::None);
  loop_.setTick(TimeSlicer::kSlice);  // the list yields after two pages
  std::optional<ErrorCode> error;
  coordinator_->list({}, [&](const protocol::ListGroupsResponse& response) { error = response.errorCode; });
  ASSERT_FALSE(error);
  topics_.add(std::string(kOffsetsTopic), 100, /*partitions=*/1, [](std::int32_t) { return kThisBroker + 1; });
  publishMetadata();
  EXPECT_EQ(error, ErrorCode::None);
}

TEST_F(Coordinator, ALargeGroupGetsItsAssignmentFromTheComputeThread) {
  std::vector<std::string> topics = {"t"};
  while (topics.size() < config_.maxAssignedOnLoop) topics.push_back(std::to_string(topics.size()));
  lead();
  const auto partitionsOf = [&](const std::string& member) {
    std::size_t count = 0;
    coordinator_->consumerHeartbeat(std::make_shared<ConsumerHeartbeat>(ConsumerHeartbeat{
        .request = {.groupId = "g",
                    .memberId = member,
                    .rebalanceTimeoutMs = 1'000,
                    .subscribedTopicNames = member == "reader" ? topics : std::vector<std::string>(),
                    .topicPartitions = std::vector<protocol::ConsumerGroupHeartbeatRequest::TopicPartitions>()},
        .respond = [&](const protocol::ConsumerGroupHeartbeatResponse& response) {
          count = flattened(response.assignment.value().topicPartitions).size();
        }}));
    return count;
  };
  EXPECT_EQ(partitionsOf("idle"), 0U);
  loop_.advance(config_.assignmentInterval.value);
  EXPECT_EQ(partitionsOf("reader"), 0U);
  loop_.runPosted();
  EXPECT_EQ(partitionsOf("reader"), 1U);
}

TEST_F(Coordinator, ConsumerGroupsNeedTheFeatureAndTheProtocol) {
  publishMetadata();
  EXPECT_FALSE(coordinator_->servesConsumerGroups());
  topics_.apply(protocol::FeatureLevelRecord{"group.version", 1});
  publishMetadata();
  EXPECT_TRUE(coordinator_->servesConsumerGroups());
  config_ = GroupConfig::from(*config::BrokerConfig::make({{"group.coordinator.rebalance.protocols", "classic"}}));
  GroupCoordinator classicOnly(kThisBroker, config_, std::make_unique<test::MemoryPartitionWriter>(), loop_, compute_,
                               *random_, Log());
  classicOnly.onTopics(topics_.image());
  EXPECT_FALSE(classicOnly.servesConsumerGroups());
}

TEST_F(Coordinator, ServesOtherShardsWhileOneIsLoading) {
  config_.loadChunkBytes = 1;
  coordinator_ = std::make_unique<GroupCoordinator>(
      kThisBroker, config_, std::make_unique<test::MemoryPartitionWriter>(), loop_, compute_, *random_, Log());
  lead();
  const std::string group = groupOn(4);
  for (int i = 0; i < 3; ++i) EXPECT_EQ(commit(group), ErrorCode::None);
  lead([](std::int32_t) { return 2; });
  EXPECT_EQ(commit(group), ErrorCode::NotCoordinator);
  topics_.add(std::string(kOffsetsTopic), 100, kPartitions);
  coordinator_->onImage(*topics_.image());  // runs only the first loading step
  EXPECT_EQ(commit(group), ErrorCode::CoordinatorLoadInProgress);
  EXPECT_EQ(heartbeat(group), ErrorCode::None) << "heartbeats must succeed while the group is loading";
  EXPECT_EQ(commit(groupOn(0)), ErrorCode::None);
  loop_.runPosted();
  EXPECT_EQ(fetchOffset({group}).front(), std::pair(ErrorCode::None, std::size_t{1}));
}

TEST_F(Coordinator, RemovesAMemberWhenItsSessionExpires) {
  lead();
  const auto joined = join("g");
  ASSERT_EQ(joined.errorCode, ErrorCode::None);
  std::optional<std::string> state;
  const auto describe = [&] {
    coordinator_->describe({.version = 5}, {"g"}, [&](const auto& groups) { state = groups.front().groupState; });
    return state.value();
  };
  loop_.advance(9'999ms);
  EXPECT_EQ(describe(), "CompletingRebalance");
  loop_.advance(1ms);
  EXPECT_EQ(describe(), "Empty");
}

TEST_F(Coordinator, ForgetsOffsetsOfDeletedTopicsAndOfRecreatedTopics) {
  lead();
  topics_.add("u", 8);
  publishMetadata();
  commit("g", "t");
  commit("g", "u");
  EXPECT_EQ(fetchOffset({"g"}).front().second, 2U);
  topics_.remove(7);
  publishMetadata();
  EXPECT_EQ(fetchOffset({"g"}).front().second, 1U);
  topics_.remove(8);
  topics_.add("u", 9);
  publishMetadata();
  EXPECT_EQ(fetchOffset({"g"}).front().second, 0U);
}

TEST_F(Coordinator, UnloadsItsGroupsWhenTheOffsetsTopicIsDeleted) {
  lead();
  EXPECT_EQ(commit("g"), ErrorCode::None);
  topics_.remove(100);
  publishMetadata();
  EXPECT_EQ(commit("g"), ErrorCode::NotCoordinator);
  EXPECT_EQ(coordinator_->groupCount(), 0U);
}

TEST_F(Coordinator, ReloadsAShardAfterLosingItsLog) {
  lead();
  const std::string group = groupOn(2);
  EXPECT_EQ(commit(group), ErrorCode::None);
  writer_->lose(2);
  EXPECT_EQ(commit(group), ErrorCode::NotCoordinator);
  loop_.advance(1s);
  EXPECT_EQ(fetchOffset({group}).front(), std::pair(ErrorCode::None, std::size_t{1}));
}

TEST_F(Coordinator, FailsPendingRequestsWhenTheBrokerStops) {
  lead();
  ASSERT_EQ(join("g").errorCode, ErrorCode::None);
  protocol::JoinGroupRequest request;
  request.groupId = "g";
  request.sessionTimeoutMs = 10'000;
  request.rebalanceTimeoutMs = 10'000;
  request.protocolType = "consumer";
  request.protocols.emplace_back();
  request.protocols.back().name = "range";
  std::optional<ErrorCode> waiting;
  coordinator_->join({.version = 3}, request,
                     [&](const protocol::JoinGroupResponse& response) { waiting = response.errorCode; });
  EXPECT_FALSE(waiting);
  coordinator_->close();
  EXPECT_EQ(waiting, ErrorCode::NotCoordinator);
  EXPECT_EQ(loop_.timers(), 0U);
}

}  // namespace
}  // namespace klamm::broker::coordinator

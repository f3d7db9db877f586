#pragma once
// A shard with topic "t" of four partitions, and members of the consumer group "g".

#include <gmock/gmock.h>

#include "unit/coordinator/group_fixture.h"
#include "unit/coordinator/test_topics.h"

namespace klamm::broker::coordinator {

using protocol::ConsumerGroupHeartbeatRequest;
using protocol::ConsumerGroupHeartbeatResponse;
using ::testing::ElementsAre;
using ::testing::IsEmpty;

/// What a client knows about its membership.
struct TestConsumer {
  std::string id = {};
  std::optional<std::string> instance = {};
  std::vector<std::string> topics = {"t"};
  std::optional<std::string> pattern = {};
  std::optional<std::string> assignor = {};
  std::int32_t epoch = 0;
  Assignment owned = {};
};

inline std::vector<std::int32_t> partitionNumbers(const Assignment& assignment) {
  std::vector<std::int32_t> numbers;
  for (const PartitionId& partition : assignment) numbers.push_back(partition.index);
  return numbers;
}

class ConsumerFixture : public GroupFixture {
 protected:
  static constexpr Millis kRebalanceTimeout{30'000};

  ConsumerFixture() {
    config_.assignmentInterval.value = Millis(0);
    topics_.add("t", /*id=*/1, /*partitions=*/4);
    publishMetadata();
  }

  void publishMetadata(const std::vector<std::string>& deleted = {}) {
    initialTopics_ = topics_.image();
    const auto names = deleted.empty() ? nullptr : std::make_shared<const std::vector<std::string>>(deleted);
    runtime_->shard().onTopics(initialTopics_, names, runtime_->moment());
  }

  /// Returns a request that reports no change.
  static ConsumerGroupHeartbeatRequest emptyRequest(const TestConsumer& consumer) {
    return {.groupId = "g", .memberId = consumer.id, .memberEpoch = consumer.epoch, .instanceId = consumer.instance};
  }
  static ConsumerGroupHeartbeatRequest fullRequest(const TestConsumer& consumer) {
    ConsumerGroupHeartbeatRequest request = emptyRequest(consumer);
    request.rebalanceTimeoutMs = static_cast<std::int32_t>(kRebalanceTimeout.count());
    request.subscribedTopicNames = consumer.topics;
    request.subscribedTopicRegex = consumer.pattern;
    request.serverAssignor = consumer.assignor;
    groupByTopic(consumer.owned, request.topicPartitions.emplace());
    return request;
  }
  Call<ConsumerGroupHeartbeatResponse> send(ConsumerGroupHeartbeatRequest request) {
    Call<ConsumerGroupHeartbeatResponse> call;
    const auto heartbeat = std::make_shared<ConsumerHeartbeat>(
        ConsumerHeartbeat{.info = {.version = 1}, .request = std::move(request), .respond = call.callback()});
    EXPECT_TRUE(validateHeartbeat(*heartbeat, config_));
    runtime_->run([&](GroupShard& shard, Moment now) { return shard.consumerHeartbeat(heartbeat, now); });
    return call;
  }
  /// Sends every field, and adopts the response.
  ErrorCode sendHeartbeat(TestConsumer& consumer) {
    const auto response = send(fullRequest(consumer));
    if (response->errorCode != ErrorCode::None) return response->errorCode;
    consumer.epoch = response->memberEpoch;
    consumer.owned = flattened(response->assignment.value().topicPartitions);
    return ErrorCode::None;
  }
  ErrorCode sendLeave(TestConsumer consumer, std::int32_t epoch = kLeaveEpoch) {
    consumer.epoch = epoch;
    return send(emptyRequest(consumer))->errorCode;
  }
  /// Lets the members revoke, confirm and receive.
  void reconcile(std::initializer_list<TestConsumer*> members) {
    for (int round = 0; round < 4; ++round)
      for (TestConsumer* consumer : members) EXPECT_EQ(sendHeartbeat(*consumer), ErrorCode::None) << consumer->id;
  }
  /// Commits an offset of topic "t".
  ErrorCode commitAs(const std::string& member, std::int32_t epoch, std::int32_t partition,
                     RequestInfo info = {.version = 9}, std::string metadata = {}) {
    const OffsetCommitRequest request{
        .groupId = "g",
        .generationIdOrMemberEpoch = epoch,
        .memberId = member,
        .topics = {{.name = "t",
                    .topicId = TestTopics::idOf(1),
                    .partitions = {{.partitionIndex = partition, .committedMetadata = std::move(metadata)}}}}};
    Call<OffsetCommitResponse> call;
    runtime_->run([&](GroupShard& shard, Moment now) {
      return shard.offsetManager().commitOffsets(info, request, call.callback(), now);
    });
    return commitError(call);
  }
  /// Answers the oldest PatternQuery as a search of the current metadata would.
  void resolvePatternTo(std::vector<std::string> matches, std::optional<std::int64_t> version = {}) {
    const PatternQuery query = queries_.at(0);
    queries_.erase(queries_.begin());
    const ResolvedPattern result{TopicNames(std::move(matches)), version.value_or(topics_.image()->offset()),
                                 clock_.wallMillis()};
    runtime_->run([&](GroupShard& shard, Moment) { return shard.onResolved(query, result); });
  }

  [[nodiscard]] bool isConsumerGroup() const { return runtime_->shard().groups().contains("g") && group() == nullptr; }
  [[nodiscard]] const ConsumerGroup& consumerGroup() const {
    return std::get<ConsumerGroup>(runtime_->shard().groups().at("g"));
  }

  TestTopics topics_;
  TestConsumer memberA_{.id = "a"};
  TestConsumer memberB_{.id = "b"};
};

}  // namespace klamm::broker::coordinator

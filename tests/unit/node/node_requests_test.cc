// Tests requests whose responses depend on the node's history.

#include "base/config_providers.h"
#include "protocol/01_fetch.h"
#include "protocol/02_list_offsets.h"
#include "protocol/20_delete_topics.h"
#include "protocol/23_offset_for_leader_epoch.h"
#include "protocol/83_initialize_share_group_state.h"
#include "protocol/85_write_share_group_state.h"
#include "replica/replica_manager.h"
#include "unit/node/request_fixture.h"

namespace klamm::broker {
namespace {

TEST_F(NodeRequests, EveryApiWithALeaderEpochValidatesNonNegativeEpochs) {
  createTopic("t", 1);
  node_->close();
  node_.reset();
  start();
  ASSERT_EQ(node_->context().image->partition("t", 0)->leaderEpoch, 1);
  const std::pair<std::int32_t, ErrorCode> cases[] = {{-1, ErrorCode::None},
                                                      {0, ErrorCode::FencedLeaderEpoch},
                                                      {1, ErrorCode::None},
                                                      {2, ErrorCode::UnknownLeaderEpoch}};
  for (const auto& [epoch, expected] : cases) {
    SCOPED_TRACE(epoch);
    protocol::FetchRequest fetch;
    fetch.topics.push_back({.topic = "t", .partitions = {{.currentLeaderEpoch = epoch}}});
    EXPECT_EQ(responseTo(fetch, /*version=*/12).responses.at(0).partitions.at(0).errorCode, expected);
    protocol::ListOffsetsRequest list{.replicaId = -1};
    list.topics.push_back({.name = "t", .partitions = {{.currentLeaderEpoch = epoch, .timestamp = -1}}});
    EXPECT_EQ(responseTo(list, /*version=*/7).topics.at(0).partitions.at(0).errorCode, expected);
    protocol::OffsetForLeaderEpochRequest end{.replicaId = -1};
    end.topics.push_back({.topic = "t", .partitions = {{.currentLeaderEpoch = epoch}}});
    EXPECT_EQ(responseTo(end, /*version=*/4).topics.at(0).partitions.at(0).errorCode, expected);
  }
}

TEST_F(NodeRequests, AWriteOfShareStateThatRepeatsAPartitionFailsAfterOneTimeout) {
  createTopic("__share_group_state", 1);
  createTopic("t", 1);
  const Uuid topicId = node_->context().image->topic("t")->id;
  responseTo(protocol::InitializeShareGroupStateRequest{.groupId = "g", .topics = {{topicId, {{.partition = 0}}}}},
             /*version=*/0);
  // Add an in-sync follower that never fetches.
  ReplicaManager& replicas = node_->context().replicas;
  Partition* state = replicas.find({"__share_group_state", 0});
  PartitionAssignment assignment = state->assignment();
  assignment.replicas = {1, 2};
  assignment.isr = {1, 2};
  ++assignment.partitionEpoch;
  ASSERT_TRUE(replicas.apply(assignment, state->log().config()));

  protocol::WriteShareGroupStateRequest write{.groupId = "g", .topics = {{.topicId = topicId}}};
  write.topics[0].partitions.resize(50);
  const auto kept = serve(write, /*version=*/1);
  loop_.advance(Millis(config_.number("share.coordinator.write.timeout.ms")));
  ASSERT_EQ(kept->responses, 1);
  ASSERT_EQ(kept->response.results.at(0).partitions.size(), 50U);
  for (const auto& result : kept->response.results[0].partitions)
    EXPECT_EQ(result.errorCode, ErrorCode::CoordinatorNotAvailable);
}

TEST_F(NodeRequests, ABrokerRefusesToChangeTheSettingsOfAnotherBroker) {
  const auto alter = [this](const std::string& broker) {
    const protocol::IncrementalAlterConfigsRequest request{{{4, broker, {{"log.roll.ms", 0, "60000"}}}}};
    return responseTo(request, /*version=*/1).responses.at(0).errorCode;
  };
  EXPECT_EQ(alter(""), ErrorCode::None);
  EXPECT_EQ(alter(std::to_string(node_->context().nodeId)), ErrorCode::None);
  EXPECT_EQ(alter("77"), ErrorCode::InvalidRequest);
}

TEST_F(NodeRequests, AnErrorDoesNotConfirmAGuessOfAProvidedValue) {
  node_->close();
  node_.reset();
  config_ = config::BrokerConfig::make({{"log.dirs", "/data"},
                                        {"log.cleaner.max.compaction.lag.ms", "1"},
                                        {"ssl.key.password", "4711"},
                                        {std::string(kExpandedKeys), "ssl.key.password,"}})
                .value();
  start();
  const auto errorFor = [this](const char* guess) {
    const protocol::IncrementalAlterConfigsRequest request{
        {{4, "", {{"log.cleaner.min.compaction.lag.ms", 0, guess}}}}};
    const auto result = responseTo(request, /*version=*/1).responses.at(0);
    EXPECT_EQ(result.errorCode, ErrorCode::InvalidRequest);
    return result.errorMessage;
  };
  EXPECT_EQ(errorFor("4711"), errorFor("4712"));
}

TEST_F(NodeRequests, ATopicIsCreatedOnDemandAfterAFailedAttemptAndAfterItsDeletion) {
  const auto responses = std::make_shared<int>(0);
  const auto createsOnDemand = [&] {
    node_->context().topicCreator.create({"a.b"}, [responses] { ++*responses; });
    loop_.advance(Millis(10));
    return node_->context().image->topic("a.b") != nullptr;
  };
  createTopic("a_b", 1);
  EXPECT_FALSE(createsOnDemand()) << "the names collide";
  for (const char* topic : {"a_b", "a.b"}) {
    const protocol::DeleteTopicsRequest request{.topicNames = {topic}, .timeoutMs = 1000};
    ASSERT_EQ(responseTo(request, /*version=*/5).responses.at(0).errorCode, ErrorCode::None);
    EXPECT_TRUE(createsOnDemand()) << "after deleting " << topic;
  }
  EXPECT_EQ(*responses, 3);
}

}  // namespace
}  // namespace klamm::broker

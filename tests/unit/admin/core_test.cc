// Routing, retries and fallbacks of the admin client, with a network and clock that the test controls.

#include <gtest/gtest.h>
#include <klamm/admin.h>
#include <sys/wait.h>
#include <unistd.h>

#include "admin_core_fixture.h"
#include "base/bytes.h"
#include "protocol/02_list_offsets.h"
#include "protocol/09_offset_fetch.h"
#include "protocol/15_describe_groups.h"
#include "protocol/16_list_groups.h"
#include "protocol/18_api_versions.h"
#include "protocol/19_create_topics.h"
#include "protocol/20_delete_topics.h"
#include "protocol/37_create_partitions.h"
#include "protocol/60_describe_cluster.h"
#include "protocol/69_consumer_group_describe.h"
#include "protocol/75_describe_topic_partitions.h"
#include "protocol/records/consumer_protocol_assignment.h"
#include "protocol/stored_record.h"

namespace klamm::admin {
namespace {

protocol::CreateTopicsResponse created(const std::string& name, ErrorCode code) {
  protocol::CreateTopicsResponse response;
  auto& topic = response.topics.emplace_back();
  topic.name = name;
  topic.errorCode = code;
  topic.numPartitions = 3;
  return response;
}

TEST_F(AdminCoreTest, ClosingInAForkedChildLeavesTheParentsClientAlone) {
  const pid_t child = ::fork();
  if (child == 0) {
    core_->close();
    ::_exit(client_->isClosed() ? 1 : 0);
  }
  int status = -1;
  ASSERT_EQ(::waitpid(child, &status, 0), child);
  EXPECT_EQ(status, 0);
}

TEST_F(AdminCoreTest, RetriesOnNewControllerAfterNotController) {
  std::string result;
  core_->createTopics({{.name = "t"}}, {},
                      [&](Outcomes<std::string, CreatedTopic> outcomes) { result = shown(outcomes.at("t")); });
  giveMetadata({1, 2});
  auto first = network().take<protocol::CreateTopicsRequest>();
  EXPECT_EQ(first.node, 2);
  EXPECT_EQ(first.request.topics[0].numPartitions, -1);
  EXPECT_EQ(first.request.timeoutMs, 60'000);
  first.respond(created("t", ErrorCode::NotController));
  EXPECT_EQ(result, "");
  client_->loop().advance(Millis(130));
  EXPECT_EQ(network().pending().size(), 1U);  // metadata comes first, regardless of back-off jitter
  giveMetadata({2, 1});
  auto second = network().take<protocol::CreateTopicsRequest>();
  EXPECT_EQ(second.node, 1);
  second.respond(created("t", ErrorCode::None));
  EXPECT_EQ(result, "ok");
}

TEST_F(AdminCoreTest, TopicErrorDoesNotAffectOtherTopics) {
  Outcomes<std::string, CreatedTopic> result;
  core_->createTopics({{.name = "a"}, {.name = "b"}, {.name = "c"}}, {},
                      [&](auto outcomes) { result = std::move(outcomes); });
  giveMetadata();
  auto response = created("a", ErrorCode::None);
  auto& failed = response.topics.emplace_back();
  failed.name = "b";
  failed.errorCode = ErrorCode::TopicAlreadyExists;
  failed.errorMessage = "Topic 'b' already exists.";
  network().take<protocol::CreateTopicsRequest>().respond(response);
  EXPECT_EQ(result.at("a").value.partitions, 3);
  EXPECT_EQ(result.at("b").error.message(), "Topic 'b' already exists. (TOPIC_ALREADY_EXISTS)");
  EXPECT_EQ(result.at("c").error.context(), "missing from the broker's response");
}

TEST_F(AdminCoreTest, CreateTopicsUsesFirstOfDuplicateEntries) {
  Outcomes<std::string, CreatedTopic> made;
  core_->createTopics({{.name = "x", .partitions = 3}, {.name = "x"}}, {}, [&](auto outcomes) { made = outcomes; });
  giveMetadata();
  auto create = network().take<protocol::CreateTopicsRequest>();
  ASSERT_EQ(create.request.topics.size(), 1U);
  EXPECT_EQ(create.request.topics[0].numPartitions, 3);
  create.respond(created("x", ErrorCode::None));
  EXPECT_EQ(shown(made.at("x")), "ok");
}

TEST_F(AdminCoreTest, DeleteTopicsIgnoresDuplicateNames) {
  core_->deleteTopics({"x", "y", "x"}, {}, [](auto) {});
  giveMetadata();
  EXPECT_EQ(network().take<protocol::DeleteTopicsRequest>().request.topics.size(), 2U);
}

TEST_F(AdminCoreTest, CreatePartitionsForwardsValidateOnly) {
  for (const bool validateOnly : {false, true}) {
    connect(false);
    core_->createPartitions({{"t", {.totalCount = 4}}}, {.validateOnly = validateOnly}, [](auto) {});
    giveMetadata();
    auto sent = network().take<protocol::CreatePartitionsRequest>();
    EXPECT_EQ(sent.request.validateOnly, validateOnly);
    sent.respond({});
  }
}

TEST_F(AdminCoreTest, RejectsNegativeOffsetBeforeCommittingAnything) {
  Outcomes<TopicPartition, detail::Nothing> result;
  OffsetMap offsets;
  offsets[{"t", 0}].offset = -5;
  offsets[{"t", 1}].offset = 7;
  core_->alterConsumerGroupOffsets("g", std::move(offsets), {}, [&](auto outcomes) { result = outcomes; });
  run();
  EXPECT_TRUE(network().pending().empty());
  EXPECT_EQ(result.at({"t", 0}).error.context(), "Invalid negative offset");
  EXPECT_EQ(result.at({"t", 1}).error.code(), ErrorCode::IllegalArgument);
}

TEST_F(AdminCoreTest, RetriesOnlyThrottledTopics) {
  Outcomes<std::string, CreatedTopic> result;
  core_->createTopics({{.name = "a"}, {.name = "b"}}, {}, [&](auto outcomes) { result = std::move(outcomes); });
  giveMetadata();
  auto response = created("a", ErrorCode::None);
  response.topics.push_back(created("b", ErrorCode::ThrottlingQuotaExceeded).topics[0]);
  network().take<protocol::CreateTopicsRequest>().respond(response);
  EXPECT_TRUE(result.empty());
  client_->loop().advance(Millis(130));
  giveMetadata();
  auto second = network().take<protocol::CreateTopicsRequest>();
  ASSERT_EQ(second.request.topics.size(), 1U);
  EXPECT_EQ(second.request.topics[0].name, "b");
  second.respond(created("b", ErrorCode::None));
  EXPECT_EQ(shown(result.at("a")), "ok");
  EXPECT_EQ(shown(result.at("b")), "ok");
}

TEST_F(AdminCoreTest, ReportsQuotaErrorForTopicsStillThrottledAtDeadline) {
  Outcomes<std::string, CreatedTopic> result;
  core_->createTopics({{.name = "a"}, {.name = "b"}}, {.timeout = Millis(50)},
                      [&](auto outcomes) { result = std::move(outcomes); });
  giveMetadata();
  auto response = created("a", ErrorCode::None);
  response.topics.push_back(created("b", ErrorCode::ThrottlingQuotaExceeded).topics[0]);
  network().take<protocol::CreateTopicsRequest>().respond(response);
  EXPECT_EQ(shown(result.at("a")), "ok");
  EXPECT_EQ(shown(result.at("b")), "THROTTLING_QUOTA_EXCEEDED");
}

TEST_F(AdminCoreTest, DefaultPartitionsAndReplicationRequireCreateTopicsV4) {
  std::string result;
  network().setVersion(2, protocol::ApiKey::CreateTopics, 3);
  core_->createTopics({{.name = "t"}}, {}, [&](auto outcomes) { result = shown(outcomes.at("t")); });
  giveMetadata();
  ASSERT_EQ(network().pending().size(), 1U);
  auto& call = dynamic_cast<client::TypedCall<protocol::CreateTopicsRequest>&>(*network().pending().front().call);
  EXPECT_EQ(call.request(3).error().code(), ErrorCode::UnsupportedVersion);
  EXPECT_TRUE(call.request(4));
  network().disconnect(2, client::Channel::General, ErrorCode::UnsupportedVersion);
  EXPECT_EQ(result, "UNSUPPORTED_VERSION");
}

TEST_F(AdminCoreTest, RetriesTransientErrorsUntilTheDeadlineAndReportsTheCause) {
  Error error;
  core_->listTopics({.timeout = Millis(1000)}, [&](auto outcome) { error = outcome.error; });
  int attempts = 0;
  while (!error && attempts < 100) {
    run();
    if (!network().pending().empty()) {
      ++attempts;
      network().take<protocol::MetadataRequest>().fail(
          Error(ErrorCode::NetworkException, "connecting to a:1: refused"));
    }
    client_->loop().advance(Millis(10));
  }
  EXPECT_GT(attempts, 3);
  EXPECT_LT(attempts, 10);
  EXPECT_EQ(error.code(), ErrorCode::RequestTimedOut);
  EXPECT_NE(error.message().find("listTopics: connecting to a:1: refused"), std::string::npos);
}

TEST_F(AdminCoreTest, CloseFailsCallThatIsBackingOff) {
  Error error;
  core_->listTopics({}, [&](auto outcome) { error = outcome.error; });
  network().take<protocol::MetadataRequest>().fail(ErrorCode::NetworkException);
  EXPECT_FALSE(error);
  core_->close();
  EXPECT_EQ(error.code(), ErrorCode::Closed);
}

/// Simulates running out of memory while handling a response, which destroys its callback.
TEST_F(AdminCoreTest, CallFailsIfItsCallbackIsDropped) {
  auto client = std::make_unique<FakeClient>();
  MockNetworkClient& lossy = client->network();
  Admin admin(std::make_unique<NetworkAdminCore>(std::move(client), Millis(60'000)));
  auto topics = admin.listTopics();
  (void)lossy.take<protocol::MetadataRequest>();
  EXPECT_THROW(topics.get(), NetworkException);
  auto deleted = admin.deleteTopics({"t"});
  admin.close();
  EXPECT_THROW(deleted.all.get(), KafkaException);
  EXPECT_THROW(deleted.values.at("t").get(), KafkaException);
}

protocol::DescribeTopicPartitionsResponse page(const std::string& topic, std::vector<std::int32_t> partitions) {
  protocol::DescribeTopicPartitionsResponse response;
  auto& one = response.topics.emplace_back();
  one.name = topic;
  for (const std::int32_t index : partitions) {
    auto& partition = one.partitions.emplace_back();
    partition.partitionIndex = index;
    partition.leaderId = 1;
    partition.replicaNodes = {1, 9};
  }
  return response;
}

TEST_F(AdminCoreTest, DescribesTopicsPageByPage) {
  Outcomes<std::string, TopicDescription> result;
  core_->describeTopics({"b", "a", "c"}, {}, [&](auto outcomes) { result = std::move(outcomes); });
  giveMetadata();
  auto first = network().take<protocol::DescribeTopicPartitionsRequest>();
  EXPECT_EQ(first.request.topics.size(), 3U);
  auto response = page("a", {0});
  response.topics.push_back(page("b", {0, 1}).topics[0]);
  response.nextCursor = decltype(response.nextCursor)::value_type();
  response.nextCursor->topicName = "b";
  response.nextCursor->partitionIndex = 2;
  first.respond(response);
  auto second = network().take<protocol::DescribeTopicPartitionsRequest>();
  EXPECT_EQ(second.request.topics[0].name, "b");
  EXPECT_EQ(second.request.cursor->partitionIndex, 2);
  auto last = page("b", {2});
  last.topics.emplace_back().name = "c";
  last.topics.back().errorCode = ErrorCode::UnknownTopicOrPartition;
  second.respond(last);
  EXPECT_EQ(result.at("a").value.partitions.size(), 1U);
  EXPECT_EQ(result.at("b").value.partitions.size(), 3U);
  EXPECT_EQ(result.at("b").value.partitions[2].leader->host, "host1");
  EXPECT_EQ(result.at("b").value.partitions[2].replicas[1].id,
            9);  // broker 9 is not in the metadata, so only its id is known
  EXPECT_EQ(shown(result.at("c")), "UNKNOWN_TOPIC_OR_PARTITION");
}

TEST_F(AdminCoreTest, FailsIfCursorDoesNotAdvance) {
  Outcomes<std::string, TopicDescription> result;
  core_->describeTopics({"a"}, {}, [&](auto outcomes) { result = std::move(outcomes); });
  giveMetadata();
  auto response = page("a", {0});
  response.nextCursor = decltype(response.nextCursor)::value_type();
  response.nextCursor->topicName = "a";
  response.nextCursor->partitionIndex = 1;
  network().take<protocol::DescribeTopicPartitionsRequest>().respond(response);
  network().take<protocol::DescribeTopicPartitionsRequest>().respond(response);
  EXPECT_EQ(shown(result.at("a")), "MALFORMED_RESPONSE");
}

TEST_F(AdminCoreTest, DescribeTopicsFallsBackToMetadataOnOldBrokers) {
  Outcomes<std::string, TopicDescription> result;
  core_->describeTopics({"a"}, {}, [&](auto outcomes) { result = std::move(outcomes); });
  giveMetadata();
  network().take<protocol::DescribeTopicPartitionsRequest>().fail(ErrorCode::UnsupportedVersion);
  auto request = network().take<protocol::MetadataRequest>();
  EXPECT_FALSE(request.request.allowAutoTopicCreation);
  protocol::MetadataResponse response;
  auto& topic = response.topics.emplace_back();
  topic.name = "a";
  topic.partitions.emplace_back().leaderId = -1;
  request.respond(response);
  ASSERT_EQ(shown(result.at("a")), "ok");
  EXPECT_EQ(result.at("a").value.partitions[0].leader, std::nullopt);
}

TEST_F(AdminCoreTest, ListGroupsQueriesEveryBrokerAndFailsIfAnyFails) {
  Outcome<std::vector<GroupListing>> result{ErrorCode::UnknownServerError, {}};
  core_->listGroups({.groupStates = {"stable"}}, [&](auto outcome) { result = std::move(outcome); });
  giveMetadata();
  const auto responseOf = [](const std::string& id, const std::string& state) {
    protocol::ListGroupsResponse response;
    auto& group = response.groups.emplace_back();
    group.groupId = id;
    group.groupState = state;
    return response;
  };
  auto one = network().take<protocol::ListGroupsRequest>();
  auto two = network().take<protocol::ListGroupsRequest>();
  EXPECT_EQ(one.node + two.node, 3);
  one.respond(responseOf("g1", "Stable"));
  two.respond(responseOf("g2", "Empty"));
  ASSERT_FALSE(result.error);
  ASSERT_EQ(result.value.size(), 1U);
  EXPECT_EQ(result.value[0].groupId, "g1");
  core_->listGroups({}, [&](auto outcome) { result = std::move(outcome); });
  run();
  client_->loop().advance(Millis(150));
  giveMetadata();
  network().take<protocol::ListGroupsRequest>().respond(responseOf("g1", "Stable"));
  network().take<protocol::ListGroupsRequest>().fail(ErrorCode::ClusterAuthorizationFailed);
  EXPECT_EQ(result.error.code(), ErrorCode::ClusterAuthorizationFailed);
  EXPECT_TRUE(result.value.empty());
}

TEST_F(AdminCoreTest, DescribesClassicGroupAfterCoordinatorMoves) {
  Outcomes<std::string, ConsumerGroupDescription> result;
  core_->describeConsumerGroups({"g"}, {}, [&](auto outcomes) { result = std::move(outcomes); });
  giveCoordinator(1);
  protocol::ConsumerGroupDescribeResponse notHere;
  notHere.groups.emplace_back().errorCode = ErrorCode::GroupIdNotFound;
  network().take<protocol::ConsumerGroupDescribeRequest>().respond(notHere);
  run();
  protocol::DescribeGroupsResponse moved;
  moved.groups.emplace_back().errorCode = ErrorCode::NotCoordinator;
  network().take<protocol::DescribeGroupsRequest>().respond(moved);
  client_->loop().advance(Millis(130));
  giveCoordinator(2);
  auto request = network().take<protocol::DescribeGroupsRequest>();
  EXPECT_EQ(request.node, 2);
  protocol::ConsumerProtocolAssignment assignment;
  auto& topic = assignment.assignedPartitions.emplace_back();
  topic.topic = "t";
  topic.partitions = {4, 1};
  protocol::DescribeGroupsResponse response;
  auto& group = response.groups.emplace_back();
  group.groupId = "g";
  group.groupState = "Stable";
  group.protocolType = "consumer";
  group.protocolData = "range";
  auto& member = group.members.emplace_back();
  member.memberId = "m";
  member.memberAssignment = *protocol::encodeVersioned(assignment, 3);
  auto& odd = group.members.emplace_back();
  odd.memberAssignment = Buffer::copyOf("not an assignment");
  request.respond(response);
  ASSERT_EQ(shown(result.at("g")), "ok");
  const auto& described = result.at("g").value;
  EXPECT_EQ(described.coordinator.id, 2);
  EXPECT_EQ(described.members[0].assignment, (TopicPartitions{{"t", 1}, {"t", 4}}));
  EXPECT_TRUE(described.members[1].assignment.empty());
}

TEST_F(AdminCoreTest, TreatsZeroAsValidOffsetAndEpochAndMinusOneAsAbsent) {
  Outcomes<std::string, OffsetMap> result;
  core_->listConsumerGroupOffsets({{"g", std::nullopt}}, {}, [&](auto outcomes) { result = std::move(outcomes); });
  giveCoordinator(1);
  protocol::OffsetFetchResponse response;
  auto& topic = response.groups.emplace_back().topics.emplace_back();
  topic.name = "t";
  topic.partitions = {{.partitionIndex = 0, .committedOffset = 0, .committedLeaderEpoch = 0},
                      {.partitionIndex = 1, .committedOffset = 1, .committedLeaderEpoch = -1},
                      {.partitionIndex = 2, .committedOffset = -1, .committedLeaderEpoch = -1}};
  network().take<protocol::OffsetFetchRequest>().respond(response);
  EXPECT_EQ(result.at("g").value, (OffsetMap{{{"t", 0}, {.offset = 0, .leaderEpoch = 0}}, {{"t", 1}, {.offset = 1}}}));
}

TEST_F(AdminCoreTest, ListOffsetsRetriesLostMetadataAndListOffsetsResponses) {
  protocol::MetadataResponse leaders;
  leaders.topics.push_back({.name = "t", .partitions = {{.leaderId = 1}}});
  for (const ErrorCode loss : {ErrorCode::NetworkException, ErrorCode::RequestTimedOut}) {
    SCOPED_TRACE(errorName(loss));
    const auto result = std::make_shared<Outcome<ListedOffset>>();
    core_->listOffsets({{{"t", 0}, OffsetSpec::latest()}}, {},
                       [result](auto outcomes) { *result = outcomes.at({"t", 0}); });
    network().take<protocol::MetadataRequest>().fail(loss);
    client_->loop().advance(Millis(130));
    while (auto pending = network().find<protocol::MetadataRequest>()) pending.respond(leaders);
    network().take<protocol::ListOffsetsRequest>().fail(loss);
    ASSERT_EQ(shown(*result), "ok");
    client_->loop().advance(Millis(130));
    while (auto pending = network().find<protocol::MetadataRequest>()) pending.respond(leaders);
    network().take<protocol::ListOffsetsRequest>().respond({.topics = {{.name = "t", .partitions = {{.offset = 42}}}}});
    EXPECT_EQ(result->value.offset, 42);
  }
}

TEST_F(AdminCoreTest, ListOffsetsQueriesLeadersAndFollowsLeaderChange) {
  Outcomes<TopicPartition, ListedOffset> result;
  core_->listOffsets({{{"t", 0}, OffsetSpec::latest()}, {{"t", 1}, OffsetSpec::earliest()}}, {},
                     [&](auto outcomes) { result = std::move(outcomes); });
  const auto leaders = [this](client::NodeId zero, client::NodeId one) {
    protocol::MetadataResponse response;
    response.brokers.emplace_back().nodeId = 1;
    auto& topic = response.topics.emplace_back();
    topic.name = "t";
    topic.partitions.emplace_back().leaderId = zero;
    auto& second = topic.partitions.emplace_back();
    second.partitionIndex = 1;
    second.leaderId = one;
    network().take<protocol::MetadataRequest>().respond(response);
  };
  const auto offset = [](std::int32_t partition, ErrorCode code, std::int64_t value) {
    protocol::ListOffsetsResponse response;
    auto& topic = response.topics.emplace_back();
    topic.name = "t";
    auto& one = topic.partitions.emplace_back();
    one.partitionIndex = partition;
    one.errorCode = code;
    one.offset = value;
    return response;
  };
  leaders(1, 2);
  auto first = network().take<protocol::ListOffsetsRequest>();
  auto second = network().take<protocol::ListOffsetsRequest>();
  EXPECT_EQ(first.node, 1);
  EXPECT_EQ(first.request.topics[0].partitions[0].timestamp, -1);
  EXPECT_EQ(second.request.topics[0].partitions[0].timestamp, -2);
  first.respond(offset(0, ErrorCode::None, 42));
  second.respond(offset(1, ErrorCode::NotLeaderOrFollower, -1));
  EXPECT_TRUE(result.empty());
  client_->loop().advance(Millis(130));
  leaders(1, 1);
  auto third = network().take<protocol::ListOffsetsRequest>();
  EXPECT_EQ(third.node, 1);
  EXPECT_EQ(third.request.topics[0].partitions.size(), 1U);
  third.respond(offset(1, ErrorCode::None, 7));
  EXPECT_EQ(result.at({"t", 0}).value.offset, 42);
  EXPECT_EQ(result.at({"t", 1}).value.offset, 7);
}

}  // namespace
}  // namespace klamm::admin

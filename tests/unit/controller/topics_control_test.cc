#include "controller/topics_control.h"

#include "unit/controller/cluster_fixture.h"

namespace klamm::broker::controller {
namespace {

using CreateRequest = protocol::CreateTopicsRequest;

class TopicsControl : public ClusterTest {
 protected:
  using ClusterTest::ClusterTest;
  static CreateRequest::CreatableTopic topic(std::string name, std::int32_t partitions = 1, std::int16_t replicas = 1) {
    CreateRequest::CreatableTopic topic;
    topic.name = std::move(name);
    topic.numPartitions = partitions;
    topic.replicationFactor = replicas;
    return topic;
  }
  static CreateRequest request(std::vector<CreateRequest::CreatableTopic> topics) {
    CreateRequest request;
    request.topics = std::move(topics);
    return request;
  }
  /// Creates one topic; returns its error.
  ErrorCode create(CreateRequest::CreatableTopic topic) {
    auto outcome = createTopics(context(), request({std::move(topic)}));
    apply(outcome.records);
    last_ = outcome.response.topics.at(0);
    return last_.errorCode;
  }
  protocol::CreateTopicsResponse::CreatableTopicResult last_;
};

class TopicsControlOfThree : public TopicsControl {
 protected:
  TopicsControlOfThree() : TopicsControl(3) {}
};

TEST_F(TopicsControl, CreatesAllPartitionsWithLeaderAndDirectory) {
  ASSERT_EQ(create(topic("orders", 3)), ErrorCode::None);
  EXPECT_EQ(last_.numPartitions, 3);
  EXPECT_EQ(last_.replicationFactor, 1);
  EXPECT_EQ(last_.errorMessage, std::nullopt);
  const image::TopicImage* made = image_->topic("orders");
  ASSERT_NE(made, nullptr);
  EXPECT_EQ(made->id, last_.topicId);
  ASSERT_EQ(made->partitions.size(), 3U);
  EXPECT_EQ(made->partitions[2].leader, 1);
  EXPECT_EQ(made->partitions[2].isr, std::vector<std::int32_t>{1});
  EXPECT_EQ(made->partitions[2].directories, (std::vector<Uuid>{Uuid{5, 1}}));
}

TEST_F(TopicsControl, SpreadsPartitionsOverTheDirectoriesThatAreOnline) {
  BrokerRegistration broker;
  broker.id = 1;
  broker.logDirs = {Uuid{5, 1}, Uuid{5, 2}, Uuid{5, 3}};
  apply(registrationRecords(broker, image_->offset() + 1).value());
  const auto directories = [this](const char* name) {
    std::vector<std::uint64_t> all;
    for (const auto& partition : image_->topic(name)->partitions) all.push_back(partition.directories.at(0).low);
    return all;
  };
  ASSERT_EQ(create(topic("one", 4)), ErrorCode::None);
  EXPECT_EQ(directories("one"), (std::vector<std::uint64_t>{1, 2, 3, 1}));
  offline_ = {Uuid{5, 2}};
  ASSERT_EQ(create(topic("two", 3)), ErrorCode::None);
  EXPECT_EQ(directories("two"), (std::vector<std::uint64_t>{3, 1, 3}));
}

TEST_F(TopicsControl, UsesTheBrokerDefaults) {
  config_.set("num.partitions", "4");
  ASSERT_EQ(create(topic("orders", -1, -1)), ErrorCode::None);
  EXPECT_EQ(last_.numPartitions, 4);
}

TEST_F(TopicsControl, RejectsTheSameNamesAsKafka) {
  for (const char* name : {"", ".", "..", "a/b", "a b", "gr\xc3\xbc\xc3\x9f"})
    EXPECT_EQ(create(topic(name)), ErrorCode::InvalidTopicException) << name;
  EXPECT_EQ(create(topic(std::string(250, 'x'))), ErrorCode::InvalidTopicException);
  EXPECT_EQ(create(topic(std::string("a\0b", 3))), ErrorCode::InvalidTopicException);
  EXPECT_EQ(create(topic("__cluster_metadata")), ErrorCode::InvalidRequest);
  EXPECT_EQ(create(topic(std::string(249, 'x'))), ErrorCode::None);
}

TEST_F(TopicsControl, RejectsANameThatCollidesInMetrics) {
  ASSERT_EQ(create(topic("a.b_c")), ErrorCode::None);
  EXPECT_EQ(create(topic("a_b.c")), ErrorCode::InvalidTopicException);
  EXPECT_EQ(last_.errorMessage, "Topic 'a_b.c' collides with existing topic: a.b_c");
  EXPECT_EQ(create(topic("a-b_c")), ErrorCode::None);
}

TEST_F(TopicsControl, RejectsAnExistingTopic) {
  ASSERT_EQ(create(topic("orders")), ErrorCode::None);
  EXPECT_EQ(create(topic("orders")), ErrorCode::TopicAlreadyExists);
  EXPECT_EQ(last_.errorMessage, "Topic 'orders' already exists.");
}

TEST_F(TopicsControl, RejectsInvalidPartitionCountsAndReplicationFactors) {
  EXPECT_EQ(create(topic("t", 0)), ErrorCode::InvalidPartitions);
  EXPECT_EQ(create(topic("t", -2)), ErrorCode::InvalidPartitions);
  EXPECT_EQ(create(topic("t", 1, 0)), ErrorCode::InvalidReplicationFactor);
  EXPECT_EQ(create(topic("t", 1, 2)), ErrorCode::InvalidReplicationFactor);
  EXPECT_EQ(create(topic("t", 1, 32767)), ErrorCode::InvalidReplicationFactor);
  EXPECT_EQ(create(topic("t", 1'000'000)), ErrorCode::PolicyViolation);
  EXPECT_EQ(create(topic("t", 2147483647)), ErrorCode::PolicyViolation);
  EXPECT_EQ(image_->topics().size(), 0U);
}

TEST_F(TopicsControl, RejectsATopicListedTwiceButCreatesTheOthers) {
  const auto outcome = createTopics(context(), request({topic("a"), topic("b"), topic("a")}));
  ASSERT_EQ(outcome.response.topics.size(), 2U);
  EXPECT_EQ(outcome.response.topics[0].errorCode, ErrorCode::InvalidRequest);
  EXPECT_EQ(outcome.response.topics[1].errorCode, ErrorCode::None);
}

TEST_F(TopicsControl, ValidateOnlyChangesNothing) {
  CreateRequest wanted = request({topic("orders", 2)});
  wanted.validateOnly = true;
  const auto outcome = createTopics(context(), wanted);
  EXPECT_EQ(outcome.response.topics[0].errorCode, ErrorCode::None);
  EXPECT_EQ(outcome.response.topics[0].numPartitions, 2);
  EXPECT_TRUE(outcome.records.empty());
}

TEST_F(TopicsControl, ValidatesTopicConfigs) {
  const auto with = [](const char* key, std::optional<std::string> value) {
    auto wanted = topic("t");
    wanted.configs.push_back({key, std::move(value), {}});
    return wanted;
  };
  EXPECT_EQ(create(with("segment.bytes", "zero")), ErrorCode::InvalidConfig);
  EXPECT_EQ(last_.errorMessage, "Invalid value zero for configuration segment.bytes: Not a number of type INT");
  EXPECT_EQ(create(with("segment.byte", "1048576")), ErrorCode::InvalidConfig);
  EXPECT_EQ(create(with("segment.bytes", std::nullopt)), ErrorCode::InvalidConfig);
  EXPECT_EQ(create(with("segment.bytes", "1048576")), ErrorCode::None);
  EXPECT_TRUE(warnings_.empty());
  bool described = false;
  for (const auto& config : *last_.configs)
    described = described || (config.name == "segment.bytes" && config.value == "1048576" && config.configSource == 1);
  EXPECT_TRUE(described);
}

TEST_F(TopicsControl, WarnsAboutASettingThatHasNoEffectYet) {
  auto wanted = topic("t");
  wanted.configs.push_back({"local.retention.ms", "1000", {}});
  ASSERT_EQ(create(wanted), ErrorCode::None);
  ASSERT_EQ(warnings_.size(), 1U);
  EXPECT_NE(warnings_[0].find("local.retention.ms=1000"), std::string::npos);
}

TEST_F(TopicsControlOfThree, SpreadsPartitionsAndRejectsMoreReplicasThanBrokers) {
  EXPECT_EQ(create(topic("orders", 6, 4)), ErrorCode::InvalidReplicationFactor);
  ASSERT_EQ(create(topic("orders", 6, 2)), ErrorCode::None);
  std::map<std::int32_t, int> leaders;
  for (const auto& partition : image_->topic("orders")->partitions) {
    EXPECT_EQ(partition.isr, (std::vector<std::int32_t>{partition.leader, partition.leader % 3 + 1}));
    ++leaders[partition.leader];
  }
  EXPECT_EQ(leaders, (std::map<std::int32_t, int>{{1, 2}, {2, 2}, {3, 2}}));
}

TEST_F(TopicsControlOfThree, AcceptsAManualReplicaAssignment) {
  auto wanted = topic("orders", -1, -1);
  wanted.assignments.push_back({1, {3}, {}});
  wanted.assignments.push_back({0, {2}, {}});
  ASSERT_EQ(create(wanted), ErrorCode::None);
  EXPECT_EQ(image_->partition("orders", 0)->replicas, std::vector<std::int32_t>{2});
  EXPECT_EQ(image_->partition("orders", 1)->leader, 3);
}

TEST_F(TopicsControlOfThree, RejectsInvalidReplicas) {
  const auto assigned = [&](std::vector<std::pair<std::int32_t, std::vector<std::int32_t>>> partitions,
                            std::int32_t count = -1) {
    auto wanted = topic("t", count, -1);
    for (auto& [index, brokers] : partitions) wanted.assignments.push_back({index, std::move(brokers), {}});
    return create(wanted);
  };
  EXPECT_EQ(assigned({{0, {1}}}, 1), ErrorCode::InvalidRequest);
  EXPECT_EQ(assigned({{1, {1}}}), ErrorCode::InvalidReplicaAssignment);
  EXPECT_EQ(assigned({{0, {}}}), ErrorCode::InvalidReplicaAssignment);
  EXPECT_EQ(assigned({{0, {1, 1}}}), ErrorCode::InvalidReplicaAssignment);
  EXPECT_EQ(assigned({{0, {9}}}), ErrorCode::InvalidReplicaAssignment);
  EXPECT_EQ(assigned({{0, {1}}, {0, {2}}}), ErrorCode::InvalidReplicaAssignment);
  EXPECT_EQ(assigned({{0, {1}}, {1, {1, 2}}}), ErrorCode::InvalidReplicaAssignment);
}

TEST_F(TopicsControl, DeletesByNameAndById) {
  ASSERT_EQ(create(topic("a")), ErrorCode::None);
  ASSERT_EQ(create(topic("b")), ErrorCode::None);
  protocol::DeleteTopicsRequest wanted;
  wanted.topics.resize(4);
  wanted.topics[0].name = "a";
  wanted.topics[1].topicId = last_.topicId;
  wanted.topics[2].name = "missing";
  wanted.topics[3].topicId = Uuid{4, 4};
  for (int i : {1, 3}) wanted.topics[static_cast<std::size_t>(i)].name = std::nullopt;
  const auto outcome = deleteTopics(context(), wanted);
  EXPECT_EQ(outcome.response.responses[0].errorCode, ErrorCode::None);
  EXPECT_EQ(outcome.response.responses[1].name, "b");
  EXPECT_EQ(outcome.response.responses[2].errorCode, ErrorCode::UnknownTopicOrPartition);
  EXPECT_EQ(outcome.response.responses[3].errorCode, ErrorCode::UnknownTopicId);
  apply(outcome.records);
  EXPECT_TRUE(image_->topics().empty());
}

TEST_F(TopicsControl, DeletesNothingWhenTopicDeletionIsDisabled) {
  ASSERT_EQ(create(topic("a")), ErrorCode::None);
  config_.set("delete.topic.enable", "false");
  protocol::DeleteTopicsRequest wanted;
  wanted.topicNames = {"a"};
  const auto outcome = deleteTopics(context(), wanted);
  EXPECT_EQ(outcome.response.responses[0].errorCode, ErrorCode::TopicDeletionDisabled);
  EXPECT_TRUE(outcome.records.empty());
}

TEST_F(TopicsControl, PartitionCountCanOnlyIncrease) {
  ASSERT_EQ(create(topic("a", 2)), ErrorCode::None);
  const auto grow = [&](std::int32_t count) {
    protocol::CreatePartitionsRequest wanted;
    wanted.topics.emplace_back();
    wanted.topics[0].name = "a";
    wanted.topics[0].count = count;
    wanted.topics[0].assignments = std::nullopt;
    const auto outcome = createPartitions(context(), wanted);
    apply(outcome.records);
    return outcome.response.results[0].errorCode;
  };
  EXPECT_EQ(grow(2), ErrorCode::InvalidPartitions);
  EXPECT_EQ(grow(1), ErrorCode::InvalidPartitions);
  EXPECT_EQ(grow(-1), ErrorCode::InvalidPartitions);
  EXPECT_EQ(grow(2147483647), ErrorCode::PolicyViolation);
  EXPECT_EQ(grow(5), ErrorCode::None);
  EXPECT_EQ(image_->topic("a")->partitions.size(), 5U);
}

TEST_F(TopicsControl, RejectsMorePartitionsForAnInternalTopic) {
  for (const char* name : {"__consumer_offsets", "__transaction_state"}) {
    ASSERT_EQ(create(topic(name, 2)), ErrorCode::None);
    protocol::CreatePartitionsRequest request;
    request.topics.emplace_back().name = name;
    request.topics[0].count = 3;
    request.topics[0].assignments = std::nullopt;
    const auto outcome = createPartitions(context(), request);
    EXPECT_EQ(outcome.response.results[0].errorCode, ErrorCode::InvalidRequest);
    EXPECT_TRUE(outcome.records.empty());
  }
}

TEST_F(TopicsControl, ChecksTheAssignmentsOfAddedPartitions) {
  ASSERT_EQ(create(topic("a", 1)), ErrorCode::None);
  const auto growToThree = [&](const std::vector<std::vector<std::int32_t>>& replicas) {
    protocol::CreatePartitionsRequest request;
    request.topics.emplace_back().name = "a";
    request.topics[0].count = 3;
    auto& assignments = request.topics[0].assignments.emplace();
    for (const auto& brokers : replicas) assignments.emplace_back().brokerIds = brokers;
    const auto outcome = createPartitions(context(), request);
    apply(outcome.records);
    return outcome.response.results[0].errorCode;
  };
  EXPECT_EQ(growToThree({{1}, {99}}), ErrorCode::InvalidReplicaAssignment) << "should reject an unknown broker";
  EXPECT_EQ(growToThree({{1}, {}}), ErrorCode::InvalidReplicaAssignment) << "should reject an empty replica list";
  EXPECT_EQ(growToThree({{1}, {1, 1}}), ErrorCode::InvalidReplicaAssignment) << "should reject a duplicate replica";
  EXPECT_EQ(growToThree({{1}}), ErrorCode::InvalidReplicaAssignment) << "should reject too few assignments";
  EXPECT_EQ(growToThree({{1}, {1}, {1}}), ErrorCode::InvalidReplicaAssignment) << "should reject too many assignments";
  EXPECT_EQ(growToThree({{1}, {1}}), ErrorCode::None);
  EXPECT_EQ(image_->topic("a")->partitions.size(), 3U);
}

}  // namespace
}  // namespace klamm::broker::controller

// Requests with thousands of entries are served in slices, so that other requests run in between.

#include <gtest/gtest.h>

#include "handlers/handler.h"
#include "node/node.h"
#include "protocol/00_produce.h"
#include "protocol/01_fetch.h"
#include "protocol/02_list_offsets.h"
#include "protocol/03_metadata.h"
#include "protocol/08_offset_commit.h"
#include "protocol/09_offset_fetch.h"
#include "protocol/10_find_coordinator.h"
#include "protocol/15_describe_groups.h"
#include "protocol/19_create_topics.h"
#include "protocol/20_delete_topics.h"
#include "protocol/21_delete_records.h"
#include "protocol/23_offset_for_leader_epoch.h"
#include "protocol/24_add_partitions_to_txn.h"
#include "protocol/27_write_txn_markers.h"
#include "protocol/28_txn_offset_commit.h"
#include "protocol/32_describe_configs.h"
#include "protocol/33_alter_configs.h"
#include "protocol/35_describe_log_dirs.h"
#include "protocol/37_create_partitions.h"
#include "protocol/44_incremental_alter_configs.h"
#include "protocol/47_offset_delete.h"
#include "protocol/61_describe_producers.h"
#include "protocol/65_describe_transactions.h"
#include "protocol/75_describe_topic_partitions.h"
#include "record/batch_builder.h"
#include "replica/replica_manager.h"
#include "server/standard_authorizer.h"
#include "unit/node/request_fixture.h"

namespace klamm::broker {
namespace {

constexpr int kMany = 2000;

class LargeRequests : public NodeRequests {
 protected:
  [[nodiscard]] std::shared_ptr<const image::TopicImage> topicOf(const std::string& name) {
    for (const auto& topic : node_->context().image->topics())
      if (topic->name == name) return topic;
    return nullptr;
  }
  /// Runs the loop only as long as necessary, so that other sliced requests stay unfinished.
  void recreate(const std::string& name, int partitions) {
    protocol::DeleteTopicsRequest remove;
    remove.topics.push_back({.name = name});
    protocol::CreateTopicsRequest create;
    create.topics.push_back({.name = name, .numPartitions = partitions, .replicationFactor = 1});
    remove.timeoutMs = 60'000;
    create.timeoutMs = 60'000;
    const auto removed = serve(remove, /*version=*/6);
    while (removed->responses == 0 && loop_.runOne()) {
    }
    const auto created = serve(create, /*version=*/7);
    while (created->responses == 0 && loop_.runOne()) {
    }
    ASSERT_EQ(created->responses, 1);
    ASSERT_EQ(created->response.topics.at(0).errorCode, ErrorCode::None);
  }

  /// Checks that the request takes several loop iterations and is answered once.
  template <class Request>
  typename Request::Response expectSlices(const Request& request, std::int16_t version) {
    SCOPED_TRACE(Request::kInfo.name);
    loop_.setTick(std::chrono::microseconds(100));
    const auto kept = serve(request, version);
    EXPECT_EQ(kept->responses, 0) << "the request should yield to others before it completes";
    int rounds = 0;
    while (kept->responses == 0 && loop_.runOne()) ++rounds;
    loop_.runPosted();
    loop_.setTick({});
    EXPECT_GE(rounds, 5);
    EXPECT_EQ(kept->responses, 1) << kept->closed.message();
    return kept->response;
  }
};

std::string nameOf(int i) { return "topic-" + std::to_string(i); }

TEST_F(LargeRequests, SlicesRequestsWithManyPartitions) {
  protocol::ListOffsetsRequest offsets;
  protocol::DeleteRecordsRequest records;
  protocol::OffsetForLeaderEpochRequest epochs;
  offsets.topics.emplace_back().name = "t";
  records.topics.emplace_back().name = "t";
  epochs.topics.emplace_back().topic = "t";
  for (int i = 0; i < kMany; ++i) {
    offsets.topics[0].partitions.emplace_back().partitionIndex = i;
    records.topics[0].partitions.emplace_back().partitionIndex = i;
    epochs.topics[0].partitions.emplace_back().partition = i;
  }
  EXPECT_EQ(expectSlices(offsets, /*version=*/7).topics.at(0).partitions.size(), std::size_t{kMany});
  EXPECT_EQ(expectSlices(records, /*version=*/2).topics.at(0).partitions.size(), std::size_t{kMany});
  EXPECT_EQ(expectSlices(epochs, /*version=*/4).topics.at(0).partitions.size(), std::size_t{kMany});
}

TEST_F(LargeRequests, SlicesProduceAndFetch) {
  createTopic("t", 3);
  protocol::ProduceRequest produce;
  produce.acks = 1;
  produce.topicData.emplace_back().name = "t";
  protocol::FetchRequest fetch;
  fetch.maxWaitMs = 0;
  fetch.maxBytes = 1000;
  fetch.topics.emplace_back().topic = "t";
  for (int i = 0; i < kMany; ++i) {
    produce.topicData[0].partitionData.emplace_back().index = i;
    auto& partition = fetch.topics[0].partitions.emplace_back();
    partition.partition = i;
    partition.partitionMaxBytes = 1000;
  }
  EXPECT_EQ(expectSlices(produce, /*version=*/9).responses.at(0).partitionResponses.size(), std::size_t{kMany});
  const auto fetched = expectSlices(fetch, /*version=*/11);
  ASSERT_EQ(fetched.responses.at(0).partitions.size(), std::size_t{kMany});
  EXPECT_EQ(fetched.responses[0].partitions[2].errorCode, ErrorCode::None);
  EXPECT_EQ(fetched.responses[0].partitions[3].errorCode, ErrorCode::UnknownTopicOrPartition);
}

TEST_F(LargeRequests, SlicesOffsetCommitAndOffsetDelete) {
  createTopic("t", 1);
  protocol::OffsetCommitRequest commit;
  protocol::OffsetDeleteRequest remove;
  commit.groupId = "g";
  remove.groupId = "g";
  for (int i = 0; i < kMany; ++i) {
    const char* topic = i % 2 == 0 ? "t" : "unknown";
    commit.topics.emplace_back().name = topic;
    remove.topics.emplace_back().name = topic;
    commit.topics.back().partitions.emplace_back();
    remove.topics.back().partitions.emplace_back();
  }
  const auto committed = expectSlices(commit, /*version=*/7);
  ASSERT_EQ(committed.topics.size(), std::size_t{kMany});
  for (int i = 0; i < kMany; ++i) {
    const auto& partitions = committed.topics[static_cast<std::size_t>(i)].partitions;
    ASSERT_EQ(partitions.size(), 1U);
    EXPECT_EQ(partitions[0].errorCode == ErrorCode::UnknownTopicOrPartition, i % 2 == 1);
  }
  (void)expectSlices(remove, /*version=*/0);
  protocol::OffsetCommitRequest oneTopic;
  oneTopic.groupId = "g";
  oneTopic.topics.emplace_back().name = "t";
  oneTopic.topics[0].partitions.resize(12'000);
  const auto inBatches = expectSlices(oneTopic, /*version=*/7);
  ASSERT_EQ(inBatches.topics.size(), 1U);
  EXPECT_EQ(inBatches.topics[0].partitions.size(), 12'000U);
}

TEST_F(LargeRequests, SlicesTransactionRequests) {
  protocol::TxnOffsetCommitRequest commit{.transactionalId = "x", .groupId = "g"};
  commit.topics.emplace_back().partitions.resize(kMany);
  protocol::DescribeTransactionsRequest describe;
  std::vector<std::int32_t> indexes;
  for (int i = 0; i < kMany; ++i) {
    indexes.push_back(i);
    describe.transactionalIds.push_back(nameOf(i));
  }
  const protocol::AddPartitionsToTxnRequest add{.v3AndBelowTopics = {{"t", indexes}}};
  const protocol::WriteTxnMarkersRequest mark{.markers = {{.topics = {{"t", indexes}}}}};
  const protocol::DescribeProducersRequest producers{.topics = {{"t", indexes}}};
  EXPECT_EQ(expectSlices(add, /*version=*/3).resultsByTopicV3AndBelow.at(0).resultsByPartition.size(), indexes.size());
  EXPECT_EQ(expectSlices(mark, /*version=*/1).markers.at(0).topics.at(0).partitions.size(), indexes.size());
  EXPECT_EQ(expectSlices(commit, /*version=*/5).topics.at(0).partitions.size(), indexes.size());
  EXPECT_EQ(expectSlices(producers, /*version=*/0).topics.at(0).partitions.size(), indexes.size());
  EXPECT_EQ(expectSlices(describe, /*version=*/0).transactionStates.size(), indexes.size());
}

TEST_F(LargeRequests, SlicesRequestsWithManyTopicsGroupsOrResources) {
  protocol::MetadataRequest metadata;
  metadata.topics.emplace();
  protocol::DescribeTopicPartitionsRequest partitions;
  partitions.responsePartitionLimit = kMany;
  protocol::FindCoordinatorRequest coordinators;
  protocol::DescribeConfigsRequest described;
  protocol::AlterConfigsRequest altered;
  protocol::IncrementalAlterConfigsRequest incremental;
  for (int i = 0; i < kMany; ++i) {
    metadata.topics->emplace_back().name = nameOf(i);
    partitions.topics.emplace_back().name = nameOf(i);
    coordinators.coordinatorKeys.push_back(nameOf(i));
    described.resources.push_back({.resourceType = 2, .resourceName = nameOf(i)});
    altered.resources.push_back({.resourceType = 2, .resourceName = nameOf(i)});
    incremental.resources.push_back({.resourceType = 2, .resourceName = nameOf(i)});
  }
  EXPECT_EQ(expectSlices(metadata, /*version=*/9).topics.size(), std::size_t{kMany});
  EXPECT_EQ(expectSlices(partitions, /*version=*/0).topics.size(), std::size_t{kMany});
  EXPECT_EQ(expectSlices(coordinators, /*version=*/4).coordinators.size(), std::size_t{kMany});
  EXPECT_EQ(expectSlices(described, /*version=*/4).results.size(), std::size_t{kMany});
  EXPECT_EQ(expectSlices(altered, /*version=*/2).responses.size(), std::size_t{kMany});
  EXPECT_EQ(expectSlices(incremental, /*version=*/1).responses.size(), std::size_t{kMany});
}

TEST_F(LargeRequests, SlicesTopicCreationGrowthAndDeletion) {
  protocol::CreateTopicsRequest create;
  protocol::CreatePartitionsRequest grow;
  protocol::DeleteTopicsRequest remove;
  create.timeoutMs = 60'000;
  grow.timeoutMs = 60'000;
  remove.timeoutMs = 60'000;
  for (int i = 0; i < 500; ++i) {
    create.topics.push_back({.name = nameOf(i), .numPartitions = 1, .replicationFactor = 1});
    grow.topics.push_back({.name = nameOf(i), .count = 2, .assignments = std::nullopt});
    remove.topics.push_back({.name = nameOf(i)});
  }
  const auto created = expectSlices(create, /*version=*/7);
  ASSERT_EQ(created.topics.size(), 500U);
  EXPECT_EQ(created.topics[499].errorCode, ErrorCode::None);
  EXPECT_EQ(expectSlices(grow, /*version=*/3).results.at(499).errorCode, ErrorCode::None);
  (void)expectSlices(protocol::DescribeLogDirsRequest{.topics = std::nullopt}, /*version=*/4);
  protocol::IncrementalAlterConfigsRequest forAll;  // a broker setting affects every topic
  forAll.resources.push_back({.resourceType = 4, .configs = {{.name = "message.max.bytes", .value = "5000"}}});
  EXPECT_EQ(expectSlices(forAll, /*version=*/1).responses.at(0).errorCode, ErrorCode::None);
  EXPECT_EQ(node_->context().replicas.find(TopicPartition{nameOf(499), 1})->log().config().maxMessageBytes, 5000);
  EXPECT_EQ(expectSlices(remove, /*version=*/6).responses.at(499).errorCode, ErrorCode::None);
  EXPECT_TRUE(node_->context().image->topics().empty());
}

class DeniedRequests : public LargeRequests {
 protected:
  DeniedRequests() {
    authorizer_.load(node_->context().image);
    request_.authorizer = &authorizer_;
  }
  server::StandardAuthorizer authorizer_{{}, {}};
};

TEST_F(DeniedRequests, SlicesThePermissionChecksOfChanges) {
  protocol::CreateTopicsRequest create;
  protocol::CreatePartitionsRequest grow;
  protocol::DeleteTopicsRequest remove;
  protocol::IncrementalAlterConfigsRequest alter;
  for (int i = 0; i < kMany; ++i) {
    create.topics.push_back({.name = nameOf(i)});
    grow.topics.push_back({.name = nameOf(i)});
    remove.topics.push_back({.name = nameOf(i)});
    alter.resources.push_back({.resourceType = 2, .resourceName = nameOf(i)});
  }
  EXPECT_EQ(expectSlices(create, /*version=*/7).topics.at(kMany - 1).errorCode, ErrorCode::TopicAuthorizationFailed);
  EXPECT_EQ(expectSlices(grow, /*version=*/3).results.at(kMany - 1).errorCode, ErrorCode::TopicAuthorizationFailed);
  EXPECT_EQ(expectSlices(remove, /*version=*/6).responses.at(kMany - 1).errorCode, ErrorCode::TopicAuthorizationFailed);
  EXPECT_EQ(expectSlices(alter, /*version=*/1).responses.at(kMany - 1).errorCode, ErrorCode::TopicAuthorizationFailed);
}

TEST_F(DeniedRequests, ARepeatedTopicIsReportedOnceAsADuplicate) {
  protocol::CreateTopicsRequest create;
  protocol::CreatePartitionsRequest grow;
  for (const char* name : {"once", "twice", "twice"}) {
    create.topics.push_back({.name = name});
    grow.topics.push_back({.name = name});
  }
  const auto check = [](const auto& results) {
    ASSERT_EQ(results.size(), 2U);
    EXPECT_EQ(results[0].errorCode, ErrorCode::TopicAuthorizationFailed);
    EXPECT_EQ(results[1].errorCode, ErrorCode::InvalidRequest);
  };
  check(responseTo(create, /*version=*/7).topics);
  check(responseTo(grow, /*version=*/3).results);
}

/// The topic is deleted and recreated while the request is being served in slices.
TEST_F(LargeRequests, ATopicMayBeDeletedDuringAnOffsetCommit) {
  createTopic("__consumer_offsets", 1);
  createTopic("t", 2);
  protocol::OffsetCommitRequest commit;
  commit.groupId = "g";
  commit.topics.emplace_back().name = "t";
  commit.topics[0].partitions.resize(4'000);
  for (auto& partition : commit.topics[0].partitions) partition.partitionIndex = 1;
  const std::weak_ptr<const image::TopicImage> topic = topicOf("t");
  loop_.setTick(std::chrono::microseconds(100));
  const auto kept = serve(commit, /*version=*/7);
  recreate("t", 1);
  ASSERT_EQ(kept->responses, 0);
  EXPECT_FALSE(topic.expired()) << "the request is still iterating over the topic's partitions";
  loop_.runPosted();
  ASSERT_EQ(kept->responses, 1);
  ASSERT_EQ(kept->response.topics.at(0).partitions.size(), 4'000U);
  for (const auto& partition : kept->response.topics[0].partitions) ASSERT_EQ(partition.errorCode, ErrorCode::None);
}

TEST_F(LargeRequests, RecordsForADeletedTopicAreNotAppendedToTheRecreatedTopic) {
  createTopic("t", 1);
  record::BatchBuilder builder;
  ASSERT_TRUE(builder.append(1, std::nullopt, asBytes("value")));
  const Buffer batch = builder.close({}).value();
  protocol::ProduceRequest produce;
  produce.acks = 1;
  produce.topicData.emplace_back().topicId = topicOf("t")->id;
  produce.topicData[0].partitionData.resize(4'000);
  for (auto& partition : produce.topicData[0].partitionData) partition.records = BufferChain(batch);
  loop_.setTick(std::chrono::microseconds(100));
  const auto kept = serve(produce, /*version=*/13);
  recreate("t", 1);
  ASSERT_EQ(kept->responses, 0);
  loop_.runPosted();
  ASSERT_EQ(kept->responses, 1);
  const auto& partitions = kept->response.responses.at(0).partitionResponses;
  EXPECT_EQ(partitions.front().errorCode, ErrorCode::None);
  EXPECT_EQ(partitions.back().errorCode, ErrorCode::UnknownTopicId);
  EXPECT_EQ(node_->context().replicas.find(TopicPartition{"t", 0})->logEndOffset(), 0);
}

/// A small request that repeats one name must not produce a response of gigabytes.
TEST_F(LargeRequests, DuplicateEntriesAreReportedOnce) {
  createTopic("__consumer_offsets", 1);
  createTopic("t", 3);
  protocol::OffsetCommitRequest commit;
  commit.groupId = "g";
  commit.topics.emplace_back().name = "t";
  commit.topics[0].partitions.emplace_back().committedMetadata = std::string(4'000, 'm');
  ASSERT_EQ(responseTo(commit, /*version=*/7).topics.at(0).partitions.at(0).errorCode, ErrorCode::None);

  protocol::MetadataRequest metadata;
  metadata.topics.emplace();
  protocol::DescribeConfigsRequest configs;
  protocol::DescribeGroupsRequest groups;
  protocol::OffsetFetchRequest offsets;
  for (int i = 0; i < 100; ++i) {
    metadata.topics->emplace_back().name = "t";
    configs.resources.push_back({.resourceType = 4, .resourceName = "1"});
    groups.groups.emplace_back("g");
    auto& group = offsets.groups.emplace_back();
    group.groupId = "g";
    group.topics.emplace();
    for (int j = 0; j < 10; ++j) {
      group.topics->emplace_back().name = "t";
      group.topics->back().partitionIndexes = {0, 0, 0};
    }
  }
  EXPECT_EQ(responseTo(metadata, /*version=*/9).topics.size(), 1U);
  EXPECT_EQ(responseTo(configs, /*version=*/4).results.size(), 1U);
  EXPECT_EQ(responseTo(groups, /*version=*/5).groups.size(), 1U);
  const auto fetched = responseTo(offsets, /*version=*/8);
  ASSERT_EQ(fetched.groups.size(), 1U);
  std::size_t reported = 0;
  for (const auto& topic : fetched.groups[0].topics) reported += topic.partitions.size();
  EXPECT_EQ(reported, 1U);
  const protocol::OffsetFetchRequest inParts{.groupId = "g", .topics = {{{"t", std::vector<std::int32_t>(12'000)}}}};
  EXPECT_EQ(responseTo(inParts, /*version=*/7).topics.at(0).partitions.size(), 1U);
}

TEST_F(LargeRequests, EveryBatchForARepeatedPartitionIsAppended) {
  createTopic("t", 1);
  record::BatchBuilder builder;
  ASSERT_TRUE(builder.append(1, std::nullopt, asBytes("value")));
  protocol::ProduceRequest produce{.acks = 1, .topicData = {{.name = "t"}}};
  produce.topicData[0].partitionData.assign(20, {.records = BufferChain(builder.close({}).value())});
  produce.topicData.push_back(produce.topicData[0]);
  EXPECT_EQ(responseTo(produce, /*version=*/9).responses.at(1).partitionResponses.at(19).baseOffset, 39);
}

TEST_F(LargeRequests, ACursorPastTheLastPartitionEndsPagination) {
  createTopic("t", 3);
  protocol::DescribeTopicPartitionsRequest request;
  request.topics.emplace_back().name = "t";
  request.responsePartitionLimit = 2000;
  request.cursor = {.topicName = "t", .partitionIndex = INT32_MAX};
  const auto response = responseTo(request, /*version=*/0);
  EXPECT_FALSE(response.nextCursor) << "returning a cursor would make the client repeat the same page";
}

TEST_F(LargeRequests, PagesOfAnySizeListEveryPartitionOnce) {
  createTopic("a", 3);
  createTopic("b", 2);
  createTopic("c", 1);
  for (const bool namesThem : {false, true}) {
    for (int limit = 1; limit <= 7; ++limit) {
      protocol::DescribeTopicPartitionsRequest request;
      if (namesThem)
        for (const char* name : {"a", "b", "c"}) request.topics.emplace_back().name = name;
      request.responsePartitionLimit = limit;
      std::string reported;
      for (int pages = 0; pages < 10; ++pages) {
        const auto response = responseTo(request, /*version=*/0);
        for (const auto& topic : response.topics)
          for (const auto& partition : topic.partitions)
            reported += topic.name.value() + std::to_string(partition.partitionIndex) + " ";
        if (!response.nextCursor) break;
        request.cursor = {.topicName = response.nextCursor->topicName,
                          .partitionIndex = response.nextCursor->partitionIndex};
      }
      EXPECT_EQ(reported, "a0 a1 a2 b0 b1 c0 ") << limit << " at a time";
    }
  }
}

TEST_F(LargeRequests, MetadataListsEveryPartitionOfALargeTopic) {
  for (const int partitions : {1, 199, 200, 201, 400, 401}) {
    const std::string name = nameOf(partitions);
    createTopic(name, partitions);
    protocol::MetadataRequest metadata;
    metadata.topics.emplace().emplace_back().name = name;
    EXPECT_EQ(responseTo(metadata, /*version=*/9).topics.at(0).partitions.size(), static_cast<std::size_t>(partitions));
  }
}

TEST_F(LargeRequests, AutoCreationHasTheSamePartitionLimitAsCreateTopics) {
  node_->close();
  ASSERT_TRUE(node_->closeLogs());
  node_.reset();
  config_ = config::BrokerConfig::make({{"log.dirs", "/data"}, {"num.partitions", "10000"}}).value();
  start();
  protocol::MetadataRequest metadata;
  metadata.topics.emplace();
  for (int i = 0; i < 3; ++i) metadata.topics->emplace_back().name = nameOf(i);
  const auto response = responseTo(metadata, /*version=*/9);
  EXPECT_EQ(response.topics.at(0).errorCode, ErrorCode::None);
  EXPECT_EQ(response.topics.at(1).errorCode, ErrorCode::UnknownTopicOrPartition);
  EXPECT_EQ(node_->context().image->topics().size(), 1U);
}

TEST_F(LargeRequests, ALongPollCompletesWhenItsClientHalfCloses) {
  createTopic("t", 1);
  protocol::FetchRequest fetch;
  fetch.maxWaitMs = INT32_MAX;
  fetch.minBytes = 1;
  fetch.maxBytes = 1000;
  fetch.topics.emplace_back().topic = "t";
  fetch.topics[0].partitions.emplace_back().partitionMaxBytes = 1000;
  const auto kept = serve(fetch, /*version=*/11);
  loop_.runPosted();
  EXPECT_EQ(kept->responses, 0);
  ASSERT_TRUE(kept->ended);
  kept->ended();
  EXPECT_EQ(kept->responses, 1) << "a client that has only stopped sending should still get its response";
}

TEST_F(LargeRequests, ALeaderHintNamesTheAddressThatTheClientConnectedTo) {
  createTopic("t", 1);
  node_->close();
  ASSERT_TRUE(node_->closeLogs());
  node_.reset();
  start();  // restarting begins a new leader epoch
  protocol::FetchRequest fetch;
  fetch.maxBytes = 1000;
  fetch.topics.emplace_back().topicId = node_->context().image->topic("t")->id;
  fetch.topics[0].partitions.emplace_back().currentLeaderEpoch = 0;
  const auto response = responseTo(fetch, /*version=*/16);
  ASSERT_EQ(response.responses.at(0).partitions.at(0).errorCode, ErrorCode::FencedLeaderEpoch);
  ASSERT_EQ(response.nodeEndpoints.size(), 1U);
  EXPECT_EQ(response.nodeEndpoints[0].host, "10.0.0.7") << "no advertised address is configured";
  EXPECT_EQ(response.nodeEndpoints[0].port, 9092);
}

TEST_F(LargeRequests, ASessionThatContinuesInAnOlderVersionGetsNoDivergingEpoch) {
  createTopic("t", 1);
  protocol::FetchRequest fetch;
  auto& partition =
      fetch.topics.emplace_back(protocol::FetchRequest::FetchTopic{.topic = "t"}).partitions.emplace_back();
  partition.fetchOffset = 5;
  partition.lastFetchedEpoch = 0;
  partition.partitionMaxBytes = 1000;
  fetch.maxBytes = 1000;
  fetch.sessionEpoch = 0;
  const auto first = responseTo(fetch, /*version=*/12);
  EXPECT_EQ(first.responses.at(0).partitions.at(0).divergingEpoch.endOffset, 0);
  fetch.sessionId = first.sessionId;
  fetch.sessionEpoch = 1;
  fetch.topics.clear();
  const auto next = responseTo(fetch, /*version=*/11);
  EXPECT_EQ(next.responses.at(0).partitions.at(0).errorCode, ErrorCode::OffsetOutOfRange);
  EXPECT_TRUE(protocol::encodeToBuffer(next, /*version=*/11))
      << "the response must encode, or the connection would be closed";
}

}  // namespace
}  // namespace klamm::broker

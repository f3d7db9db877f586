// A request costs memory in proportion to its size: a name plus its elements, never a name times its elements.

#include <gtest/gtest.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <functional>
#include <iostream>
#include <stdexcept>
#include <thread>

#include "broker.h"
#include "fuzz/hostile/long_names.h"
#include "protocol/00_produce.h"
#include "protocol/01_fetch.h"
#include "protocol/08_offset_commit.h"
#include "protocol/09_offset_fetch.h"
#include "protocol/10_find_coordinator.h"
#include "protocol/13_leave_group.h"
#include "protocol/18_api_versions.h"
#include "protocol/19_create_topics.h"
#include "protocol/20_delete_topics.h"
#include "protocol/22_init_producer_id.h"
#include "protocol/28_txn_offset_commit.h"
#include "protocol/30_create_acls.h"
#include "protocol/32_describe_configs.h"
#include "protocol/42_delete_groups.h"
#include "protocol/44_incremental_alter_configs.h"
#include "protocol/68_consumer_group_heartbeat.h"
#include "protocol/78_share_fetch.h"
#include "protocol/91_alter_share_group_offsets.h"
#include "protocol/frame.h"
#include "record/batch_builder.h"
#include "support/fixtures/random_message.h"
#include "support/net/socket.h"
#include "support/process/allocations.h"

namespace klamm::hostile {
namespace {

using namespace protocol;
using namespace std::chrono_literals;
using klamm::test::MemoryWatch;
using klamm::test::Socket;
using protocol::test::AnyMessage;
using protocol::test::joined;

constexpr std::int8_t kTopicType = 2, kBrokerType = 4, kGroupType = 32;
constexpr std::int32_t kPartitions = kElements;
/// A name for each element would take 12 MB. A description of a resource takes most per element.
constexpr std::size_t kPeakPerByte = 16, kPeakFloor = 4'000'000;
constexpr std::size_t kHeldPerByte = 8, kHeldFloor = 1'000'000;

class RequestMemory : public testing::Test {
 protected:
  ~RequestMemory() override {
    node_.reset();
    std::filesystem::remove_all(directory_);
  }

  void start(const std::string& superUser = "User:ANONYMOUS") {
    const broker::config::BrokerConfig::Entries entries{
        {"listeners", "PLAINTEXT://localhost:0,CONTROLLER://localhost:0"},
        {"controller.listener.names", "CONTROLLER"},
        {"log.dirs", directory_},
        {"authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"},
        {"super.users", superUser},
        {"auto.create.topics.enable", "false"},  // new partitions rightly take memory
        {"offsets.topic.num.partitions", "1"},
        {"offsets.topic.replication.factor", "1"},
        {"transaction.state.log.replication.factor", "1"},
        {"transaction.state.log.num.partitions", "1"},
        {"share.coordinator.state.topic.replication.factor", "1"},
        {"share.coordinator.state.topic.num.partitions", "1"},
        {"group.initial.rebalance.delay.ms", "0"}};
    const LogSink format = [](LogLevel, std::string_view) {};
    node_ = broker::Broker::start(
                {.config = broker::config::BrokerConfig::make(entries).value(), .log = Log(format), .durable = false})
                .value();
  }

  template <class Request>
  typename Request::Response call(const Request& request, std::int16_t version, std::uint16_t port = 0) {
    Socket socket = Socket::connect(port != 0 ? port : node_->address().port);
    socket.send(joined(encodeRequest(request, version, 1, "test").value()));
    const Buffer frame = socket.receive(60s).frame;
    return decode<typename Request::Response>(parseResponse(frame, Request::kApiKey, version).value().body, version)
        .value();
  }

  /// Sends a request with a long client id.
  void expectProportional(ApiKey api, ConstMessage request, std::int16_t version, std::uint16_t port) {
    const Buffer frame = joined(encodeRequestFrame(api, request, version, 1, kLongName).value());
    const MemoryWatch watch;
    {
      Socket socket = Socket::connect(port);
      socket.send(frame);
      EXPECT_NE(socket.receive(60s).frame.size(), 0U) << "the request should reach its handler";
    }
    const std::size_t mayHold = kHeldFloor + kHeldPerByte * frame.size();
    for (int i = 0; i < 2000 && watch.held() > mayHold; ++i) std::this_thread::sleep_for(1ms);  // workers free it
    EXPECT_LE(watch.held(), mayHold) << "for " << frame.size() << " bytes";
    EXPECT_LE(watch.grown(), kPeakFloor + kPeakPerByte * frame.size()) << "for " << frame.size() << " bytes";
    ++sent_;
  }
  template <class Request>
  void expectProportional(const Request& request, std::int16_t version) {
    SCOPED_TRACE(apiInfo(Request::kApiKey).name);
    expectProportional(Request::kApiKey, asMessage(request), version, node_->address().port);
  }

  /// Returns false if the request has no list with that number.
  bool sendShape(const ApiInfo& api, std::int16_t version, RequestShape shape, std::uint16_t port) {
    for (const std::int8_t type : {kTopicType, kBrokerType, kGroupType}) {
      shape.type = type;
      AnyMessage request(*api.request);
      LongNames names(version, shape, subjects_);
      names.fill({request.get().object, api.request->ops});
      if (names.listName().empty()) return false;
      SCOPED_TRACE(testing::Message() << api.name << " v" << version << ", many " << names.listName() << ", repeats "
                                      << shape.repeats << ", valid " << shape.isValid << ", type " << int{type});
      expectProportional(api.key, std::as_const(request).get(), version, port);
      if (!names.usesType()) break;
    }
    return true;
  }

  /// The short form sends the oldest and the newest version.
  void sendEveryShape(const std::vector<RequestShape>& shapes) {
    const bool isLongForm = std::getenv("KLAMM_HOSTILE_ALL") != nullptr;
    for (const std::uint16_t port : {node_->address().port, node_->controllerAddress().port}) {
      for (const auto& served : call(ApiVersionsRequest{}, /*version=*/0, port).apiKeys) {
        const ApiInfo& api = *findApi(served.apiKey);
        const Versions versions = api.stableVersions;
        for (std::int16_t version = versions.first; version <= versions.last; ++version) {
          if (!isLongForm && version != versions.first && version != versions.last) continue;
          for (RequestShape shape : shapes)
            while (sendShape(api, version, shape, port)) ++shape.list;
        }
        if (api.key == ApiKey::DeleteTopics && subjects_.topicId != Uuid()) storeNames();
      }
    }
    std::cout << sent_ << " requests\n";
    EXPECT_GT(sent_, 200);
  }

  /// Commits offsets 25 at a time, because more records with that group id would exceed a batch.
  template <class Request, class Send>
  static void commitAll(Request request, const std::string& topic, Send send) {
    request.groupId = kLongName;
    auto& offsets = request.topics.emplace_back();
    offsets.name = topic;
    for (std::int32_t partition = 0; partition < kPartitions; ++partition) {
      offsets.partitions.emplace_back().partitionIndex = partition;
      if (offsets.partitions.size() < 25) continue;
      send(request);
      offsets.partitions.clear();
    }
  }
  void commitOffsets() {
    commitAll(OffsetCommitRequest(), subjects_.topic, [&](const auto& request) {
      retry([&] { return call(request, 8).topics.at(0).partitions.at(0).errorCode; });
    });
  }
  void commitOffsetsInTransaction() {
    const TxnOffsetCommitRequest commit{
        .transactionalId = kLongName, .producerId = subjects_.producerId, .producerEpoch = subjects_.producerEpoch};
    commitAll(commit, subjects_.topic, [&](const auto& request) {
      EXPECT_EQ(call(request, 5).topics.at(0).partitions.at(0).errorCode, ErrorCode::None);
    });
  }

  /// Creates a topic with many partitions, and gives the long name to a group, a transaction, an ACL and a setting.
  void storeNames() {
    subjects_.topic += "t";
    subjects_.topicId =
        call(CreateTopicsRequest{.topics = {{subjects_.topic, kPartitions, 1}}}, /*version=*/7).topics.at(0).topicId;
    for (const std::int8_t type : {std::int8_t{0}, std::int8_t{1}})
      retry([&] { return call(FindCoordinatorRequest{.key = "k", .keyType = type}, /*version=*/3).errorCode; });
    commitOffsets();
    InitProducerIdResponse producer;
    const InitProducerIdRequest init{.transactionalId = kLongName, .transactionTimeoutMs = 600'000};
    retry([&] {
      producer = call(init, /*version=*/4);
      return producer.errorCode;
    });
    subjects_.producerId = producer.producerId;
    subjects_.producerEpoch = producer.producerEpoch;
    record::BatchBuilder builder;
    ASSERT_TRUE(builder.append(0, std::nullopt, std::nullopt));
    subjects_.batch = builder
                          .close({.producerId = producer.producerId,
                                  .producerEpoch = subjects_.producerEpoch,
                                  .baseSequence = 0,
                                  .transactional = true})
                          .value();
    const CreateAclsRequest acl{.creations = {{.resourceType = kTopicType,
                                               .resourceName = kLongName,
                                               .resourcePatternType = 3,
                                               .principal = "User:alice",
                                               .host = "*",
                                               .operation = 3,
                                               .permissionType = 3}}};
    ASSERT_EQ(call(acl, /*version=*/3).results.at(0).errorCode, ErrorCode::None);
  }

  /// Repeats a call while its coordinator is starting.
  static void retry(const std::function<ErrorCode()>& attempt) {
    const auto deadline = std::chrono::steady_clock::now() + 30s;
    for (ErrorCode error = attempt(); error != ErrorCode::None; error = attempt()) {
      if (std::chrono::steady_clock::now() > deadline) throw std::runtime_error(Error(error).message());
      std::this_thread::sleep_for(5ms);
    }
  }

  std::string directory_ = std::filesystem::temp_directory_path() / ("klamm-memory-" + std::to_string(::getpid()));
  std::unique_ptr<broker::Broker> node_;
  ExistingResources subjects_;
  int sent_ = 0;
};

TEST_F(RequestMemory, IsProportionalForEveryApi) {
  start();
  storeNames();
  sendEveryShape({{.repeats = true, .isValid = true}, {.isValid = true}, {}});
}

TEST_F(RequestMemory, IsProportionalForEveryApiThatIsDenied) {
  start("User:nobody");
  sendEveryShape({RequestShape()});
}

TEST_F(RequestMemory, IsProportionalWhenStoredOffsetsShareALongGroupId) {
  start();
  storeNames();
  expectProportional(DeleteGroupsRequest{.groupsNames = {kLongName}}, /*version=*/2);
  commitOffsets();
  const MemoryWatch watch;
  commitOffsetsInTransaction();
  EXPECT_LE(watch.grown(), 2 * kPeakFloor) << "the pending offsets should share the group id";
}

TEST_F(RequestMemory, IsProportionalWhenARestartLoadsPendingOffsets) {
  start();
  storeNames();
  commitOffsetsInTransaction();
  const MemoryWatch watch;
  node_.reset();
  start();
  retry([&] { return call(OffsetFetchRequest{.groupId = "another"}, /*version=*/7).errorCode; });
  EXPECT_LE(watch.held(), kPeakFloor) << "the new node should hold no more than the old one";
}

TEST_F(RequestMemory, IsProportionalWhenCompressedBatchesAreFullOfInvalidRecords) {
  start();
  storeNames();
  record::BatchBuilder builder;
  for (int i = 0; i < 1000; ++i) ASSERT_TRUE(builder.append(INT64_MAX / 2, std::nullopt, std::nullopt));
  ProduceRequest produce{.acks = 1, .topicData = {{.name = subjects_.topic}}};
  const Buffer batch = builder.close({.compression = {record::CompressionType::Gzip}}).value();
  produce.topicData[0].partitionData.assign(100, {.records = BufferChain(batch)});
  const auto results = call(produce, /*version=*/9).responses.at(0).partitionResponses;
  EXPECT_EQ(results.front().recordErrors.size(), 1000U);
  EXPECT_EQ(results.back().recordErrors.size(), 1U);
  expectProportional(produce, /*version=*/9);
}

TEST_F(RequestMemory, IsProportionalWhenMembersShareALongGroupId) {
  start();
  storeNames();
  LeaveGroupRequest leave{.groupId = kLongName};
  for (int i = 0; i < 130; ++i) {  // each has three records
    ConsumerGroupHeartbeatRequest join{.groupId = kLongName, .memberId = std::to_string(i), .rebalanceTimeoutMs = 1};
    join.subscribedTopicNames.emplace();
    join.topicPartitions.emplace();
    ASSERT_EQ(call(join, /*version=*/1).errorCode, ErrorCode::None);
    leave.members.push_back({.memberId = join.memberId});
  }
  expectProportional(leave, /*version=*/5);
}

TEST_F(RequestMemory, IsProportionalWhenSharePartitionsHaveALongGroupId) {
  start();
  storeNames();
  const std::string group = kLongName + "s";
  AlterShareGroupOffsetsRequest reset{group, {{subjects_.topic}}};
  ShareFetchRequest fetch{.groupId = group, .memberId = "m", .maxRecords = 1, .topics = {{subjects_.topicId}}};
  for (std::int32_t partition = 0; partition < kPartitions; ++partition) {
    reset.topics[0].partitions.push_back({partition, -1});
    fetch.topics[0].partitions.push_back({partition});
  }
  expectProportional(reset, /*version=*/0);
  expectProportional(fetch, /*version=*/2);
  reset.topics[0].partitions.resize(1);
  const MemoryWatch watch;
  node_.reset();
  start();
  retry([&] { return call(reset, /*version=*/0).errorCode; });
  EXPECT_LE(watch.held(), kPeakFloor) << "the loaded state should share the group id";
  expectProportional(DeleteGroupsRequest{.groupsNames = {group}}, /*version=*/2);
}

TEST_F(RequestMemory, IsProportionalWhenALongSettingIsRequestedRepeatedly) {
  start();
  const std::string key = "metric.reporters";
  const IncrementalAlterConfigsRequest set{.resources = {{kBrokerType, "1", {{key, 0, kLongName}}}}};
  ASSERT_EQ(call(set, /*version=*/1).responses.at(0).errorCode, ErrorCode::None);
  DescribeConfigsRequest describe;
  describe.resources.assign(kElements, {kBrokerType, "1", {{key}}});
  expectProportional(describe, /*version=*/4);
  describe.resources.push_back({kBrokerType, "1", {{"node.id"}}});
  const auto merged = call(describe, /*version=*/4).results;
  ASSERT_EQ(merged.size(), 1U);
  EXPECT_EQ(merged[0].configs.size(), 2U);
}

TEST_F(RequestMemory, AFetchDoesNotCopyAnOverlongNameForEachForgottenPartition) {
  start();
  FetchRequest fetch{.sessionEpoch = 0, .topics = {{.topic = "t", .partitions = {{}}}}};
  fetch.sessionId = call(fetch, /*version=*/12).sessionId;
  fetch.sessionEpoch = 1;
  fetch.forgottenTopicsData = {{.topic = kLongName, .partitions = std::vector<std::int32_t>(40'000)}};
  const std::size_t before = klamm::test::allocationCount();
  EXPECT_EQ(call(fetch, /*version=*/12).errorCode, ErrorCode::None);
  EXPECT_LT(klamm::test::allocationCount() - before, 40'000U);
}

TEST_F(RequestMemory, DescribingTooManyGroupsClosesTheConnection) {
  start("User:nobody");
  DescribeConfigsRequest describe;
  for (int i = 0; i < 10'000; ++i) describe.resources.push_back({kGroupType, std::to_string(i), std::nullopt});
  EXPECT_EQ(call(describe, /*version=*/4).results.size(), describe.resources.size());
  describe.resources.push_back({kGroupType, "one more", std::nullopt});
  Socket socket = Socket::connect(node_->address().port);
  socket.send(joined(encodeRequest(describe, /*version=*/4, 1, "test").value()));
  EXPECT_EQ(socket.receive(60s).end, Socket::End::Closed);
}

TEST_F(RequestMemory, AFetchStillRejectsEachPartitionOfAnOverlongTopicName) {
  for (const auto& [user, error] : {std::pair{"User:ANONYMOUS", ErrorCode::UnknownTopicOrPartition},
                                    std::pair{"User:nobody", ErrorCode::TopicAuthorizationFailed}}) {
    node_.reset();
    start(user);
    FetchRequest fetch{.maxWaitMs = 600'000, .minBytes = 1, .sessionEpoch = 0};
    fetch.topics = {{.topic = kLongName, .partitions = {{.partition = 3}, {.partition = 5}}}};
    const auto topics = call(fetch, /*version=*/12).responses;
    ASSERT_EQ(topics.size(), 1U);
    EXPECT_EQ(topics[0].topic, kLongName);
    ASSERT_EQ(topics[0].partitions.size(), 2U);
    EXPECT_EQ(topics[0].partitions[1].partitionIndex, 5);
    EXPECT_EQ(topics[0].partitions[1].errorCode, error);
    EXPECT_EQ(topics[0].partitions[1].highWatermark, -1);
  }
}

}  // namespace
}  // namespace klamm::hostile

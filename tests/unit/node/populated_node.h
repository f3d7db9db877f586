#pragma once
// A node that stores a chosen amount of everything, and measures the cost of requests.

#include <ctime>

#include "base/format.h"
#include "image/features.h"
#include "protocol/00_produce.h"
#include "protocol/01_fetch.h"
#include "protocol/08_offset_commit.h"
#include "protocol/11_join_group.h"
#include "protocol/14_sync_group.h"
#include "protocol/22_init_producer_id.h"
#include "protocol/24_add_partitions_to_txn.h"
#include "protocol/28_txn_offset_commit.h"
#include "protocol/30_create_acls.h"
#include "protocol/44_incremental_alter_configs.h"
#include "protocol/49_alter_client_quotas.h"
#include "protocol/51_alter_user_scram_credentials.h"
#include "protocol/57_update_features.h"
#include "protocol/62_broker_registration.h"
#include "protocol/68_consumer_group_heartbeat.h"
#include "protocol/76_share_group_heartbeat.h"
#include "protocol/83_initialize_share_group_state.h"
#include "protocol/85_write_share_group_state.h"
#include "protocol/91_alter_share_group_offsets.h"
#include "raft/quorum_core.h"
#include "raft/quorum_wire.h"
#include "raft/raft_driver.h"
#include "server/standard_authorizer.h"
#include "support/fixtures/log_fixture.h"
#include "support/fixtures/message_values.h"
#include "unit/node/request_fixture.h"

namespace klamm::broker {

inline constexpr std::int8_t kTopicResource = 2;
inline constexpr std::int32_t kLongTimeoutMs = 600'000;

/// The constructor stores what requests only read. The methods that begin with `new` store something for one request to
/// change. Both store an amount that grows with `size`. Threading: the test's thread.
class PopulatedNode : private ServingNode {
 public:
  struct Cost {
    Duration cpu = {};  ///< includes the workers' jobs, which run on this thread
    Buffer response = {};
  };

  explicit PopulatedNode(int size)
      : ServingNode(
            {{"group.initial.rebalance.delay.ms", "1"}, {"transaction.partition.verification.enable", "false"}}),
        size_(size) {
    authorizer_.load(node_->context().image);
    request_.authorizer = &authorizer_;
    request_.whenClosed = connection_;
    for (const char* name : {"__consumer_offsets", "__transaction_state", "__share_group_state"}) createTopic(name, 1);
    createTopic("t", size);
    storeTopics();
    storeBatches();
    storeAcls("User:a", 2 * size);
    storeUsers();
    commitOffsets("offsets");
    commitPendingOffsets();
    storeGroupsAndTransactions();
    startWaitingFetches();
    addObservers();
    call(protocol::UpdateFeaturesRequest{.featureUpdates = {{std::string(image::kElrVersion), 1}}}, /*version=*/2);
  }

  /// Serves a request. Advances the time if the response waits for a timer.
  Cost measure(const server::HandlerEntry& handler, std::int16_t version, const Buffer& body) {
    const Duration begin = cpuTime();
    const auto target = beginServing(handler, version, body);
    for (int i = 0; i < 100 && !target->isDone; ++i) loop_.advance(Millis(10));
    EXPECT_TRUE(target->isDone) << "the request has no response";
    return {.cpu = cpuTime() - begin, .response = target->response};
  }

  /// Prefers the handler of broker listeners.
  [[nodiscard]] static const server::HandlerEntry& handlerOf(protocol::ApiKey api) {
    const server::HandlerEntry* handler = handlers::handlerTable().find(api);
    return handler != nullptr ? *handler : controllerHandlerOf(api);
  }
  [[nodiscard]] static const server::HandlerEntry& controllerHandlerOf(protocol::ApiKey api) {
    return *handlers::controllerTable().find(api);
  }

  /// Serves a request that must succeed.
  template <class Request>
  typename Request::Response call(const Request& request, std::int16_t version) {
    const Buffer body = protocol::encodeToBuffer(request, version).value();
    const Cost cost = measure(handlerOf(Request::kApiKey), version, body);
    auto response = protocol::decode<typename Request::Response>(cost.response, version).value();
    const protocol::test::MessageValues values(protocol::asMessage(response), version);
    for (const ErrorCode error : values.errors())
      ADD_FAILURE() << Request::kInfo.name << " failed: " << Error(error).message();
    return response;
  }

  [[nodiscard]] int size() const noexcept { return size_; }
  [[nodiscard]] BrokerContext& context() { return node_->context(); }
  [[nodiscard]] Uuid topicId() { return context().image->topic("t")->id; }
  [[nodiscard]] std::string newName() {
    ++names_;
    return "name-" + std::to_string(names_);
  }
  /// Finding a group's coordinator takes time in proportion to the length of its id.
  [[nodiscard]] std::string newLongGroupId() {
    return newName() + std::string(static_cast<std::size_t>(10 * size_), 'g');
  }

  void storeAcls(const std::string& principal, int count) {
    protocol::CreateAclsRequest create;
    for (int i = 0; i < count; ++i)
      create.creations.push_back({.resourceType = kTopicResource,
                                  .resourceName = newName(),
                                  .resourcePatternType = 3,
                                  .principal = principal,
                                  .host = "*",
                                  .operation = 3,
                                  .permissionType = 3});
    call(create, /*version=*/3);
  }

  std::string newTopic(int partitions) {
    std::string name = newName();
    createTopic(name, partitions);
    return name;
  }

  std::string newGroupWithOffsets() {
    std::string group = newName();
    commitOffsets(group);
    return group;
  }

  /// Returns the JoinGroup with which the group's members wait for its first generation.
  protocol::JoinGroupRequest newFormingGroup() {
    protocol::JoinGroupRequest join{.groupId = newName(),
                                    .sessionTimeoutMs = kLongTimeoutMs,
                                    .rebalanceTimeoutMs = kLongTimeoutMs,
                                    .protocolType = "test",
                                    .protocols = {{.name = "range"}}};
    for (int i = 0; i < members(); ++i) send(join, /*version=*/3);
    return join;
  }

  /// Returns the SyncGroup with which the leader of a classic group assigns itself nothing.
  protocol::SyncGroupRequest newClassicGroup() {
    const protocol::JoinGroupRequest join = newFormingGroup();
    const protocol::JoinGroupResponse joined = call(join, /*version=*/3);
    return {.groupId = join.groupId,
            .generationId = joined.generationId,
            .memberId = joined.leader,
            .assignments = {{.memberId = joined.leader}}};
  }

  /// Returns the next heartbeat of the group's last member.
  protocol::ConsumerGroupHeartbeatRequest newConsumerGroup() {
    protocol::ConsumerGroupHeartbeatRequest heartbeat{.groupId = newName(), .rebalanceTimeoutMs = kLongTimeoutMs};
    heartbeat.topicPartitions.emplace();
    return withMembers(heartbeat);
  }
  protocol::ShareGroupHeartbeatRequest newShareGroup() {
    return withMembers(protocol::ShareGroupHeartbeatRequest{.groupId = newName()});
  }

  /// Returns a share group without members that starts at offset 0 in the first `partitions` of the topic.
  std::string newGroupWithShareOffsets(int partitions) {
    protocol::AlterShareGroupOffsetsRequest reset{.groupId = newName(), .topics = {{.topicName = "t"}}};
    for (int index = 0; index < partitions; ++index) reset.topics[0].partitions.push_back({.partitionIndex = index});
    call(reset, /*version=*/0);
    return reset.groupId;
  }

  /// Returns a group with a long id, for which the share coordinator stores separate batches in partition 0.
  std::string newGroupWithShareState() {
    std::string group = newLongGroupId();
    call(protocol::InitializeShareGroupStateRequest{.groupId = group, .topics = {{topicId(), {{.partition = 0}}}}},
         /*version=*/0);
    protocol::WriteShareGroupStateRequest::PartitionData state;
    for (int i = 0; i <= size_ / 2; ++i)
      state.stateBatches.push_back({.firstOffset = 2 * i, .lastOffset = 2 * i, .deliveryCount = 1});
    call(protocol::WriteShareGroupStateRequest{.groupId = group, .topics = {{topicId(), {state}}}}, /*version=*/1);
    return group;
  }

  /// Returns the entry that has added all partitions of the topic to a transaction, reduced to partition 0.
  protocol::AddPartitionsToTxnRequest::AddPartitionsToTxnTransaction newTransaction() {
    const protocol::InitProducerIdRequest init{.transactionalId = newName(), .transactionTimeoutMs = kLongTimeoutMs};
    const protocol::InitProducerIdResponse producer = call(init, /*version=*/4);
    protocol::AddPartitionsToTxnRequest::AddPartitionsToTxnTransaction transaction{
        .transactionalId = *init.transactionalId,
        .producerId = producer.producerId,
        .producerEpoch = producer.producerEpoch,
        .topics = {{.name = "t"}}};
    for (int index = 0; index < size_; ++index) transaction.topics[0].partitions.push_back(index);
    call(protocol::AddPartitionsToTxnRequest{.transactions = {transaction}}, /*version=*/5);
    transaction.topics[0].partitions = {0};
    return transaction;
  }

  /// Registers a broker with many listeners and log directories. Returns its request, reduced to the last of each.
  protocol::BrokerRegistrationRequest newBroker() {
    ++names_;
    protocol::BrokerRegistrationRequest broker{
        .brokerId = 100 + names_, .clusterId = context().clusterId, .incarnationId = Uuid::random(*random_)};
    image::addSupportedFeatures(broker.features);
    for (int i = 0; i < 2 * size_; ++i) {
      broker.listeners.push_back({.name = formatted("L{:05}", i), .host = "host"});
      broker.logDirs.push_back(Uuid::random(*random_));
    }
    call(broker, /*version=*/4);
    broker.listeners = {broker.listeners.back()};
    broker.logDirs = {broker.logDirs.back()};
    return broker;
  }

  /// Returns the fetch with which an observer reads the end of the metadata log.
  [[nodiscard]] protocol::FetchRequest metadataFetch(std::int32_t replicaId) {
    const std::int32_t epoch = context().raft.core().leadership().epoch;
    return {.replicaId = replicaId,
            .maxBytes = 1,
            .topics = {{.topic = "__cluster_metadata", .partitions = {{.currentLeaderEpoch = epoch}}}}};
  }

 private:
  struct Target final : server::ResponseTarget {
    void respond(protocol::ConstMessage body, std::int16_t version) override {
      response = protocol::test::encodeAny(body, version).value();
      isDone = true;
    }
    void skipResponse() override {}
    void close(Error) override {}

    server::RequestContext request;
    Buffer response;
    bool isDone = false;
  };

  [[nodiscard]] static Duration cpuTime() {
    timespec spent{};
    ::clock_gettime(CLOCK_THREAD_CPUTIME_ID, &spent);
    return std::chrono::seconds(spent.tv_sec) + std::chrono::nanoseconds(spent.tv_nsec);
  }
  [[nodiscard]] int members() const noexcept { return 1 + size_ / 40; }

  /// Serves a request until it responds or waits.
  std::shared_ptr<Target> beginServing(const server::HandlerEntry& handler, std::int16_t version, const Buffer& body) {
    const auto target = std::make_shared<Target>();
    target->request = request_;
    target->request.api = handler.api;
    target->request.apiVersion = version;
    const bool isForBroker = handlers::handlerTable().find(handler.api) == &handler;
    server::ResponseSlot slot(target);
    const Status served =
        handler.serve(isForBroker ? context() : *context().controllerContext, target->request, body, slot);
    EXPECT_TRUE(served) << served.error().message();
    loop_.runPosted();
    return target;
  }
  /// Does not wait for the response.
  template <class Request>
  void send(const Request& request, std::int16_t version) {
    beginServing(handlerOf(Request::kApiKey), version, protocol::encodeToBuffer(request, version).value());
  }

  template <class Heartbeat>
  Heartbeat withMembers(Heartbeat heartbeat) {
    heartbeat.subscribedTopicNames = {{"t"}};
    std::int32_t epoch = 0;
    for (int i = 0; i < members(); ++i) {
      heartbeat.memberId = newName();
      epoch = call(heartbeat, 1).memberEpoch;
    }
    heartbeat.memberEpoch = epoch;
    return heartbeat;
  }

  void storeTopics() {
    protocol::CreateTopicsRequest create;
    for (int i = 0; i <= size_ / 4; ++i)
      create.topics.push_back({.name = newName(), .numPartitions = 1, .replicationFactor = 1});
    call(create, /*version=*/7);
  }

  void storeGroupsAndTransactions() {
    for (int i = 0; i < size_ / 4; ++i) {
      call(protocol::OffsetCommitRequest{.groupId = newName(), .topics = {{.name = "t", .partitions = {{}}}}},
           /*version=*/8);
      call(protocol::InitProducerIdRequest{.transactionalId = newName(), .transactionTimeoutMs = kLongTimeoutMs},
           /*version=*/4);
    }
  }

  /// Appends batches to partition 0, each with one record and from another producer.
  void storeBatches() {
    protocol::ProduceRequest produce{.acks = 1, .topicData = {{.name = "t"}}};
    for (int producer = 0; producer < size_; ++producer) {
      const Buffer batch =
          log::test::batchOf({.timestamp = producer, .producerId = producer, .epoch = 0, .sequence = 0});
      produce.topicData[0].partitionData.push_back({.records = BufferChain(batch)});
    }
    call(produce, /*version=*/9);
  }

  void storeUsers() {
    protocol::AlterClientQuotasRequest quotas;
    protocol::AlterUserScramCredentialsRequest credentials;
    for (int i = 0; i < size_ / 4 + 1; ++i) {
      const std::string user = "user-" + std::to_string(i);
      quotas.entries.push_back({.entity = {{"user", user}}, .ops = {{"producer_byte_rate", 1e9}}});
      credentials.upsertions.push_back(
          {.name = user, .mechanism = 1, .iterations = 4096, .saltedPassword = Buffer::copyOf(asBytes(user))});
    }
    call(quotas, /*version=*/1);
    call(credentials, /*version=*/0);
  }

  void commitOffsets(const std::string& group) {
    protocol::OffsetCommitRequest commit{.groupId = group, .topics = {{.name = "t"}}};
    for (int index = 0; index < size_; ++index) commit.topics[0].partitions.push_back({.partitionIndex = index});
    call(commit, /*version=*/8);
  }

  /// Leaves an offset for partition 0 in many open transactions.
  void commitPendingOffsets() {
    protocol::TxnOffsetCommitRequest commit{
        .transactionalId = "pending", .groupId = "offsets", .topics = {{.name = "t", .partitions = {{}}}}};
    for (; commit.producerId < 3 * size_; ++commit.producerId) send(commit, /*version=*/3);
  }

  /// These fetches wait for more records than partition 0 will ever have.
  void startWaitingFetches() {
    const protocol::FetchRequest fetch{
        .maxWaitMs = INT32_MAX,
        .minBytes = INT32_MAX,
        .topics = {{.topic = "t", .partitions = {{.fetchOffset = size_, .partitionMaxBytes = INT32_MAX}}}}};
    for (int i = 0; i < members(); ++i) send(fetch, /*version=*/12);
  }

  void addObservers() {
    for (int i = 0; i < size_ / 4; ++i) {
      const Buffer fetch = protocol::encodeToBuffer(metadataFetch(10'000 + i), /*version=*/12).value();
      beginServing(controllerHandlerOf(protocol::ApiKey::Fetch), /*version=*/12, fetch);
    }
  }

  int size_;
  int names_ = 0;
  server::StandardAuthorizer authorizer_{{.superUsers = {"User:ANONYMOUS"}}, {}};
  std::shared_ptr<std::function<void()>> connection_ = std::make_shared<std::function<void()>>();
};

}  // namespace klamm::broker

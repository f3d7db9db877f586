// Naming one thing many times does not multiply a request's work. With N repetitions and M things in the node's state,
// a request may cost N + M, but not N x M or N x N.
//
// Each row of the table builds a request for a PopulatedNode. The test repeats the entries of each list in that request
// in turn. It compares the CPU time and the response size on a large node with two baselines: the same request without
// repetitions, and the same request on a small node. On the small node, it also compares N repetitions with 4 N.
//
// The node has no peers, so nothing waits for a follower or a remote coordinator. tests/unit/replica covers those
// waits.

#include <gtest/gtest.h>

#include <functional>

#include "protocol/00_produce.h"
#include "protocol/01_fetch.h"
#include "protocol/02_list_offsets.h"
#include "protocol/03_metadata.h"
#include "protocol/08_offset_commit.h"
#include "protocol/09_offset_fetch.h"
#include "protocol/10_find_coordinator.h"
#include "protocol/11_join_group.h"
#include "protocol/13_leave_group.h"
#include "protocol/14_sync_group.h"
#include "protocol/15_describe_groups.h"
#include "protocol/16_list_groups.h"
#include "protocol/19_create_topics.h"
#include "protocol/20_delete_topics.h"
#include "protocol/21_delete_records.h"
#include "protocol/23_offset_for_leader_epoch.h"
#include "protocol/24_add_partitions_to_txn.h"
#include "protocol/27_write_txn_markers.h"
#include "protocol/28_txn_offset_commit.h"
#include "protocol/30_create_acls.h"
#include "protocol/31_delete_acls.h"
#include "protocol/32_describe_configs.h"
#include "protocol/33_alter_configs.h"
#include "protocol/34_alter_replica_log_dirs.h"
#include "protocol/35_describe_log_dirs.h"
#include "protocol/37_create_partitions.h"
#include "protocol/42_delete_groups.h"
#include "protocol/43_elect_leaders.h"
#include "protocol/44_incremental_alter_configs.h"
#include "protocol/45_alter_partition_reassignments.h"
#include "protocol/46_list_partition_reassignments.h"
#include "protocol/47_offset_delete.h"
#include "protocol/48_describe_client_quotas.h"
#include "protocol/49_alter_client_quotas.h"
#include "protocol/50_describe_user_scram_credentials.h"
#include "protocol/51_alter_user_scram_credentials.h"
#include "protocol/52_vote.h"
#include "protocol/53_begin_quorum_epoch.h"
#include "protocol/54_end_quorum_epoch.h"
#include "protocol/55_describe_quorum.h"
#include "protocol/56_alter_partition.h"
#include "protocol/57_update_features.h"
#include "protocol/59_fetch_snapshot.h"
#include "protocol/61_describe_producers.h"
#include "protocol/62_broker_registration.h"
#include "protocol/63_broker_heartbeat.h"
#include "protocol/65_describe_transactions.h"
#include "protocol/66_list_transactions.h"
#include "protocol/68_consumer_group_heartbeat.h"
#include "protocol/69_consumer_group_describe.h"
#include "protocol/70_controller_registration.h"
#include "protocol/73_assign_replicas_to_dirs.h"
#include "protocol/74_list_config_resources.h"
#include "protocol/75_describe_topic_partitions.h"
#include "protocol/76_share_group_heartbeat.h"
#include "protocol/77_share_group_describe.h"
#include "protocol/78_share_fetch.h"
#include "protocol/79_share_acknowledge.h"
#include "protocol/80_add_raft_voter.h"
#include "protocol/82_update_raft_voter.h"
#include "protocol/83_initialize_share_group_state.h"
#include "protocol/84_read_share_group_state.h"
#include "protocol/85_write_share_group_state.h"
#include "protocol/86_delete_share_group_state.h"
#include "protocol/87_read_share_group_state_summary.h"
#include "protocol/90_describe_share_group_offsets.h"
#include "protocol/91_alter_share_group_offsets.h"
#include "protocol/92_delete_share_group_offsets.h"
#include "unit/node/populated_node.h"

namespace klamm::broker::repeated_entries {
namespace {

using namespace protocol;
using protocol::test::AnyMessage;
using protocol::test::MessageValues;

constexpr int kRepetitions = 250;  ///< four times as many must stay within the limit of 1,000 protocols
constexpr int kLargeSize = 1000;
/// A busy machine or a timer of the node can distort one attempt. A fault shows in all of them.
constexpr int kAttempts = 5;

struct Expected {
  ErrorCode once = ErrorCode::None;     ///< the error of the request without repetitions
  std::set<ErrorCode> ifRepeated = {};  ///< further errors that repetitions may cause
  int servedInFull = 1;                 ///< how many of the repetitions may each cost M
};

struct Row {
  const server::HandlerEntry* handler = nullptr;
  std::int16_t version = 0;
  /// Builds the request with the entries of `list` repeated.
  std::function<MessageValues(PopulatedNode&, const std::string& list, int times)> build = {};
  Expected expected = {};
  std::string onlyList = {};  ///< if empty, the test repeats every list that has entries
};

/// `build(node)` returns a request.
template <class Build>
Row row(std::int16_t version, Build build, Expected expected = {}) {
  using Request = std::invoke_result_t<Build, PopulatedNode&>;
  const auto repeat = [version, build](PopulatedNode& node, const std::string& list, int times) {
    return MessageValues(asMessage(build(node)), version, list, static_cast<std::size_t>(times));
  };
  return {&PopulatedNode::handlerOf(Request::kApiKey), version, repeat, std::move(expected)};
}

/// A row for a request that does not depend on the node.
template <class Request>
Row fixedRow(std::int16_t version, Request request, Expected expected = {}) {
  return row(version, [request](PopulatedNode&) { return request; }, std::move(expected));
}

/// A row whose entries name the same thing, but differ otherwise. `build(node, times)` puts them into `list`.
template <class Build>
Row varyingRow(std::int16_t version, const std::string& list, Build build, Expected expected = {}) {
  using Request = std::invoke_result_t<Build, PopulatedNode&, int>;
  const auto repeat = [version, build](PopulatedNode& node, const std::string&, int times) {
    return MessageValues(asMessage(build(node, times)), version);
  };
  return {&PopulatedNode::handlerOf(Request::kApiKey), version, repeat, std::move(expected), list};
}

Row onlyFor(const std::string& list, Row row) {
  row.onlyList = list;
  return row;
}

Row onController(Row row) {
  row.handler = &PopulatedNode::controllerHandlerOf(row.handler->api);
  return row;
}

const Expected kRejectsDuplicates{.ifRepeated = {ErrorCode::InvalidRequest}};

// --- the table -------------------------------------------------------------------------------------------------------

std::vector<Row> recordRows() {
  const BufferChain batch(log::test::batchOf({}));
  const FetchRequest::FetchTopic fetched{.topic = "t", .partitions = {{.partitionMaxBytes = INT32_MAX}}};
  return {
      fixedRow(/*version=*/9,
               ProduceRequest{.acks = -1, .topicData = {{.name = "t", .partitionData = {{.records = batch}}}}}),
      fixedRow(/*version=*/12, FetchRequest{.topics = {fetched}}),
      row(/*version=*/12,
          [fetched](PopulatedNode& node) {
            const auto opened = node.call(FetchRequest{.sessionEpoch = 0, .topics = {fetched}}, /*version=*/12);
            return FetchRequest{.sessionId = opened.sessionId,
                                .sessionEpoch = 1,
                                .topics = {fetched},
                                .forgottenTopicsData = {{.topic = "t", .partitions = {1}}}};
          }),
      fixedRow(/*version=*/7, ListOffsetsRequest{.replicaId = -1, .topics = {{"t", {{.timestamp = kLargeSize - 1}}}}},
               kRejectsDuplicates),
      fixedRow(/*version=*/2, DeleteRecordsRequest{.topics = {{"t", {{.offset = 0}}}}}),
      fixedRow(/*version=*/4, OffsetForLeaderEpochRequest{.topics = {{"t", {{.leaderEpoch = 0}}}}}),
      fixedRow(/*version=*/0, DescribeProducersRequest{.topics = {{"t", {0}}}}),
      fixedRow(/*version=*/2, AlterReplicaLogDirsRequest{.dirs = {{"/data", {{"t", {0}}}}}}),
      fixedRow(/*version=*/4, DescribeLogDirsRequest{.topics = {{{"t", {0}}}}}),
  };
}

std::vector<Row> topicRows() {
  const CreateTopicsRequest::CreatableTopic created{.name = "new",
                                                    .numPartitions = -1,
                                                    .replicationFactor = -1,
                                                    .assignments = {{.brokerIds = {1}}},
                                                    .configs = {{"retention.ms", "1"}}};
  const Expected rejectsAssignment{.ifRepeated = {ErrorCode::InvalidRequest, ErrorCode::InvalidReplicaAssignment}};
  return {
      fixedRow(/*version=*/12, MetadataRequest{.topics = {{{.name = "t"}}}}),
      fixedRow(/*version=*/0, DescribeTopicPartitionsRequest{.topics = {{"t"}}}),
      fixedRow(/*version=*/7, CreateTopicsRequest{.topics = {created}, .validateOnly = true}, rejectsAssignment),
      row(
          /*version=*/3,
          [](PopulatedNode& node) {
            const CreatePartitionsRequest::CreatePartitionsAssignment assignment{.brokerIds = {1}};
            return CreatePartitionsRequest{.topics = {{"t", node.size() + 1, {{assignment}}}}, .validateOnly = true};
          },
          rejectsAssignment),
      row(
          /*version=*/5,
          [](PopulatedNode& node) { return DeleteTopicsRequest{.topicNames = {node.newTopic(1 + node.size() / 200)}}; },
          kRejectsDuplicates),
      row(
          /*version=*/6,
          [](PopulatedNode& node) { return DeleteTopicsRequest{.topics = {{node.newTopic(1 + node.size() / 200)}}}; },
          kRejectsDuplicates),
      fixedRow(/*version=*/2, ElectLeadersRequest{.topicPartitions = {{{"t", {0}}}}},
               {.once = ErrorCode::ElectionNotNeeded}),
      fixedRow(/*version=*/1, AlterPartitionReassignmentsRequest{.topics = {{"t", {{.replicas = std::vector{1}}}}}},
               rejectsAssignment),
      fixedRow(/*version=*/0, ListPartitionReassignmentsRequest{.topics = {{{"t", {0}}}}}),
  };
}

std::vector<Row> settingRows() {
  const Buffer password = Buffer::copyOf(asBytes("password"));
  const Expected rejectsUser{.ifRepeated = {ErrorCode::DuplicateResource}};
  const auto aclOf = [](const std::string& topic) {
    return CreateAclsRequest{.creations = {{.resourceType = kTopicResource,
                                            .resourceName = topic,
                                            .resourcePatternType = 3,
                                            .principal = "User:a",
                                            .host = "*",
                                            .operation = 3,
                                            .permissionType = 3}}};
  };
  const auto filterOf = [](const std::string& principal) {
    return DeleteAclsRequest{.filters = {{.resourceTypeFilter = kTopicResource,
                                          .resourceNameFilter = std::nullopt,
                                          .patternTypeFilter = 3,
                                          .principalFilter = principal,
                                          .hostFilter = std::nullopt,
                                          .operation = 1,
                                          .permissionType = 1}}};
  };
  return {
      fixedRow(/*version=*/4, DescribeConfigsRequest{.resources = {{kTopicResource, "t", {{"retention.ms"}}}}}),
      fixedRow(/*version=*/2, AlterConfigsRequest{.resources = {{kTopicResource, "t", {{"retention.ms", "-1"}}}}},
               kRejectsDuplicates),
      fixedRow(/*version=*/1,
               IncrementalAlterConfigsRequest{.resources = {{kTopicResource, "t", {{"retention.ms", 0, "-1"}}}}},
               kRejectsDuplicates),
      fixedRow(/*version=*/1, ListConfigResourcesRequest{.resourceTypes = {kTopicResource}}),
      fixedRow(/*version=*/3, aclOf("t")),
      fixedRow(/*version=*/3, filterOf("User:nobody")),
      row(/*version=*/3,
          [filterOf](PopulatedNode& node) {
            node.storeAcls("User:deleted", 1 + node.size() / 5);
            return filterOf("User:deleted");
          },
          {.servedInFull = 25}),
      fixedRow(/*version=*/1, DescribeClientQuotasRequest{.components = {{"user", 2, std::nullopt}}},
               kRejectsDuplicates),
      fixedRow(/*version=*/1,
               AlterClientQuotasRequest{.entries = {{{{"user", "user-0"}}, {{"producer_byte_rate", 1e9}}}}},
               kRejectsDuplicates),
      fixedRow(/*version=*/0, DescribeUserScramCredentialsRequest{.users = {{{"user-0"}}}}, rejectsUser),
      fixedRow(/*version=*/0,
               AlterUserScramCredentialsRequest{.upsertions = {{.name = "user-0",
                                                                .mechanism = 1,
                                                                .iterations = 4096,
                                                                .salt = password,
                                                                .saltedPassword = password}}},
               rejectsUser),
      fixedRow(/*version=*/0, AlterUserScramCredentialsRequest{.deletions = {{"nobody", 1}}},
               {.once = ErrorCode::ResourceNotFound}),
      fixedRow(/*version=*/1,
               UpdateFeaturesRequest{.featureUpdates = {{.feature = std::string(image::kElrVersion), .upgradeType = 2}},
                                     .validateOnly = true}),
  };
}

std::vector<Row> groupRows() {
  return {
      fixedRow(/*version=*/6, FindCoordinatorRequest{.coordinatorKeys = {"offsets"}}),
      fixedRow(/*version=*/8, OffsetCommitRequest{.groupId = "offsets", .topics = {{.name = "t", .partitions = {{}}}}}),
      fixedRow(/*version=*/7, OffsetFetchRequest{.groupId = "offsets", .topics = {{{"t", {0}}}}}),
      fixedRow(/*version=*/8, OffsetFetchRequest{.groups = {{.groupId = "offsets", .topics = {{{"t", {}, {0}}}}}}}),
      fixedRow(/*version=*/8, OffsetFetchRequest{.groups = {{.groupId = "offsets", .topics = std::nullopt}}}),
      row(/*version=*/0,
          [](PopulatedNode& node) {
            return OffsetDeleteRequest{.groupId = node.newGroupWithOffsets(), .topics = {{"t", {{0}}}}};
          }),
      row(/*version=*/2,
          [](PopulatedNode& node) { return DeleteGroupsRequest{.groupsNames = {node.newGroupWithOffsets()}}; }),
      row(/*version=*/3, [](PopulatedNode& node) { return node.newFormingGroup(); }),
      row(/*version=*/3, [](PopulatedNode& node) { return node.newClassicGroup(); }),
      row(/*version=*/5,
          [](PopulatedNode& node) {
            const SyncGroupRequest leader = node.newClassicGroup();
            return LeaveGroupRequest{.groupId = leader.groupId, .members = {{.memberId = leader.memberId}}};
          },
          {.ifRepeated = {ErrorCode::UnknownMemberId}}),
      row(/*version=*/6,
          [](PopulatedNode& node) { return DescribeGroupsRequest{.groups = {node.newClassicGroup().groupId}}; }),
      fixedRow(/*version=*/5, ListGroupsRequest{.statesFilter = {"Empty"}, .typesFilter = {"classic"}}),
      row(/*version=*/1,
          [](PopulatedNode& node) {
            ConsumerGroupHeartbeatRequest heartbeat = node.newConsumerGroup();
            heartbeat.topicPartitions->push_back({.topicId = node.topicId(), .partitions = {0}});
            return heartbeat;
          }),
      row(/*version=*/1,
          [](PopulatedNode& node) {
            return ConsumerGroupDescribeRequest{.groupIds = {node.newConsumerGroup().groupId}};
          }),
  };
}

std::vector<Row> transactionRows() {
  return {
      row(/*version=*/5,
          [](PopulatedNode& node) { return AddPartitionsToTxnRequest{.transactions = {node.newTransaction()}}; }),
      row(/*version=*/3,
          [](PopulatedNode& node) {
            const auto transaction = node.newTransaction();
            return AddPartitionsToTxnRequest{.v3AndBelowTransactionalId = transaction.transactionalId,
                                             .v3AndBelowProducerId = transaction.producerId,
                                             .v3AndBelowProducerEpoch = transaction.producerEpoch,
                                             .v3AndBelowTopics = transaction.topics};
          }),
      varyingRow(/*version=*/5, "transactions",
                 [](PopulatedNode& node, int times) {
                   const int partitions = 1 + times / 4;
                   const std::string topic = node.newTopic(partitions);
                   auto transaction = node.newTransaction();
                   AddPartitionsToTxnRequest request;
                   for (int index = 0; index < partitions; ++index) {
                     transaction.topics = {{.name = topic, .partitions = {index}}};
                     request.transactions.push_back(transaction);
                   }
                   return request;
                 }),
      fixedRow(/*version=*/1, WriteTxnMarkersRequest{.markers = {{.producerId = 0, .topics = {{"t", {0}}}}}}),
      fixedRow(/*version=*/3,
               TxnOffsetCommitRequest{
                   .transactionalId = "pending", .groupId = "offsets", .topics = {{.name = "t", .partitions = {{}}}}}),
      row(/*version=*/0,
          [](PopulatedNode& node) {
            return DescribeTransactionsRequest{.transactionalIds = {node.newTransaction().transactionalId}};
          }),
      fixedRow(/*version=*/2, ListTransactionsRequest{.stateFilters = {"Ongoing"}, .producerIdFilters = {0}}),
  };
}

std::vector<Row> shareGroupRows() {
  const auto describeLongId = [](PopulatedNode& node) {
    return DescribeShareGroupOffsetsRequest{.groups = {{.groupId = node.newLongGroupId(), .topics = {{{"t", {0}}}}}}};
  };
  const auto deleteWithLongId = [](PopulatedNode& node) {
    const std::string group = node.newLongGroupId();
    node.call(AlterShareGroupOffsetsRequest{.groupId = group, .topics = {{"t", {{}}}}}, /*version=*/0);
    return DeleteShareGroupOffsetsRequest{.groupId = group, .topics = {{"__consumer_offsets"}}};
  };
  return {
      row(/*version=*/1, [](PopulatedNode& node) { return node.newShareGroup(); }),
      row(/*version=*/1,
          [](PopulatedNode& node) { return ShareGroupDescribeRequest{.groupIds = {node.newShareGroup().groupId}}; }),
      onlyFor("groups.topics", row(/*version=*/1, describeLongId)),
      onlyFor("groups.topics.partitions", row(/*version=*/1, describeLongId)),
      row(/*version=*/0, deleteWithLongId, {.once = ErrorCode::UnknownTopicOrPartition}),
      row(/*version=*/1,
          [](PopulatedNode& node) {
            const std::string group = node.newGroupWithShareOffsets(1 + node.size() / 10);
            return DescribeShareGroupOffsetsRequest{.groups = {{.groupId = group, .topics = std::nullopt}}};
          }),
      row(/*version=*/0,
          [](PopulatedNode& node) {
            return AlterShareGroupOffsetsRequest{.groupId = node.newGroupWithShareOffsets(1 + node.size() / 10),
                                                 .topics = {{"t", {{.startOffset = 1}}}}};
          }),
      row(/*version=*/0,
          [](PopulatedNode& node) {
            return DeleteShareGroupOffsetsRequest{.groupId = node.newGroupWithShareOffsets(1), .topics = {{"t"}}};
          }),
  };
}

/// Lets a member acquire all records of partition 0, and renew each one separately. Returns its next request, which
/// renews them all as one range.
template <class Request>
Request renewalOfManyRanges(PopulatedNode& node) {
  constexpr std::int8_t kRenew = 4;
  const std::string group = node.newGroupWithShareOffsets(1);
  const ShareFetchRequest fetch{.groupId = group,
                                .memberId = "member",
                                .maxWaitMs = 1000,
                                .minBytes = 1,
                                .maxRecords = node.size(),
                                .batchSize = node.size(),
                                .topics = {{.topicId = node.topicId(), .partitions = {{.partitionIndex = 0}}}}};
  node.call(fetch, /*version=*/2);

  Request renewal{.groupId = group, .memberId = "member", .shareSessionEpoch = 1, .isRenewAck = true};
  if constexpr (std::is_same_v<Request, ShareFetchRequest>) renewal.maxBytes = 0;
  renewal.topics = {{.topicId = node.topicId(), .partitions = {{.partitionIndex = 0}}}};
  auto& ranges = renewal.topics[0].partitions[0].acknowledgementBatches;
  for (int offset = 0; offset < node.size(); ++offset)
    ranges.push_back({.firstOffset = offset, .lastOffset = offset, .acknowledgeTypes = {kRenew}});
  node.call(renewal, 2);

  renewal.shareSessionEpoch = 2;
  ranges = {{.firstOffset = 0, .lastOffset = node.size() - 1, .acknowledgeTypes = {kRenew}}};
  return renewal;
}

std::vector<Row> shareSessionRows() {
  // As in Kafka, the ranges of one entry must not overlap, and the types must fit their range.
  const Expected rejectsOverlaps{.ifRepeated = {ErrorCode::InvalidRequest}};
  const auto fetch = [](PopulatedNode& node) {
    auto request = renewalOfManyRanges<ShareFetchRequest>(node);
    request.forgottenTopicsData = {{.topicId = node.topicId(), .partitions = {1}}};
    return request;
  };
  return {row(/*version=*/2, fetch, rejectsOverlaps),
          row(/*version=*/2, &renewalOfManyRanges<ShareAcknowledgeRequest>, rejectsOverlaps)};
}

/// A row for a request to the share coordinator about one partition.
template <class Request>
Row stateRow(std::int16_t version, typename Request::PartitionData data = {}, Expected expected = {}) {
  const auto build = [data](PopulatedNode& node) {
    return Request{.groupId = node.newGroupWithShareState(), .topics = {{node.topicId(), {data}}}};
  };
  return row(version, build, std::move(expected));
}

/// Like stateRow(), but each entry has a higher epoch.
template <class Request>
Row risingEpochsRow(std::int16_t version, std::int32_t Request::PartitionData::* epoch, Expected expected = {}) {
  const auto build = [epoch](PopulatedNode& node, int times) {
    Request request{.groupId = node.newGroupWithShareState(), .topics = {{node.topicId()}}};
    for (int i = 1; i <= times; ++i) request.topics[0].partitions.emplace_back().*epoch = i;
    return request;
  };
  return varyingRow(version, "topics.partitions", build, std::move(expected));
}

std::vector<Row> shareStateRows() {
  using Initialize = InitializeShareGroupStateRequest;
  using Read = ReadShareGroupStateRequest;
  using Write = WriteShareGroupStateRequest;
  const Expected returnsAFewStates{.servedInFull = 11};
  return {
      stateRow<Initialize>(/*version=*/0),
      risingEpochsRow<Initialize>(/*version=*/0, &Initialize::PartitionData::stateEpoch),
      stateRow<Read>(/*version=*/0, {}, returnsAFewStates),
      risingEpochsRow<Read>(/*version=*/0, &Read::PartitionData::leaderEpoch, returnsAFewStates),
      stateRow<Write>(/*version=*/1, {.stateBatches = {{.firstOffset = 1, .lastOffset = 1}}}),
      stateRow<Write>(/*version=*/1, {.leaderEpoch = -1}, {.once = ErrorCode::InvalidRequest}),
      risingEpochsRow<Write>(/*version=*/1, &Write::PartitionData::leaderEpoch),
      stateRow<DeleteShareGroupStateRequest>(/*version=*/0),
      stateRow<ReadShareGroupStateSummaryRequest>(/*version=*/1),
  };
}

/// A row for the leader's proposal to keep the ISR of partition 0.
Row isrRow(std::int16_t version, const AlterPartitionRequest::PartitionData& proposal) {
  const auto build = [proposal](PopulatedNode& node) {
    AlterPartitionRequest request{1, node.context().image->broker(1)->epoch, {{node.topicId(), {proposal}}}};
    const image::PartitionImage* partition = node.context().image->partition("t", 0);
    request.topics[0].partitions[0].leaderEpoch = partition->leaderEpoch;
    request.topics[0].partitions[0].partitionEpoch = partition->partitionEpoch;
    return request;
  };
  return row(version, build, kRejectsDuplicates);
}

std::vector<Row> brokerRows() {
  return {
      isrRow(/*version=*/2, {.newIsr = {1}}),
      isrRow(/*version=*/3, {.newIsrWithEpochs = {{.brokerId = 1}}}),
      row(
          /*version=*/0,
          [](PopulatedNode& node) {
            const image::BrokerImage* broker = node.context().image->broker(1);
            return AssignReplicasToDirsRequest{1, broker->epoch, {{broker->logDirs[0], {{node.topicId(), {{0}}}}}}};
          },
          kRejectsDuplicates),
      row(/*version=*/4,
          [](PopulatedNode& node) {
            BrokerRegistrationRequest restart = node.newBroker();
            ++restart.incarnationId.low;
            restart.listeners[0].host = "elsewhere";
            return restart;
          },
          {.once = ErrorCode::DuplicateBrokerRegistration}),
      row(/*version=*/2,
          [](PopulatedNode& node) {
            const std::int32_t id = node.newBroker().brokerId;
            const std::vector<Uuid> unknown{{.high = 7, .low = 7}};
            return BrokerHeartbeatRequest{.brokerId = id,
                                          .brokerEpoch = node.context().image->broker(id)->epoch,
                                          .offlineLogDirs = unknown,
                                          .cordonedLogDirs = unknown};
          }),
      fixedRow(/*version=*/0,
               ControllerRegistrationRequest{.controllerId = 2, .listeners = {{"C", "host"}}, .features = {{"f"}}}),
  };
}

/// The node is the only voter, and its quorum is static. Most of these requests therefore fail even without
/// repetitions.
std::vector<Row> quorumRows() {
  const std::string topic = "__cluster_metadata";
  const auto failsWith = [](ErrorCode error) { return Expected{error, {ErrorCode::InvalidRequest}}; };
  const EndQuorumEpochRequest::PartitionData oldResignation{.leaderId = 2, .preferredSuccessors = {1}};
  const EndQuorumEpochRequest::PartitionData resignation{.leaderId = 2, .preferredCandidates = {{.candidateId = 1}}};
  return {
      fixedRow(/*version=*/2, DescribeQuorumRequest{.topics = {{topic, {{0}}}}},
               {.ifRepeated = {ErrorCode::UnknownTopicOrPartition}}),
      onController(row(
          /*version=*/12,
          [topic](PopulatedNode& node) {
            FetchRequest fetch = node.metadataFetch(2);
            fetch.forgottenTopicsData = {{.topic = topic, .partitions = {1}}};
            return fetch;
          },
          kRejectsDuplicates)),
      fixedRow(/*version=*/1, FetchSnapshotRequest{.topics = {{topic, {{}}}}}, failsWith(ErrorCode::FencedLeaderEpoch)),
      fixedRow(/*version=*/2, VoteRequest{.topics = {{topic, {{.replicaId = 2}}}}},
               failsWith(ErrorCode::FencedLeaderEpoch)),
      fixedRow(/*version=*/1,
               BeginQuorumEpochRequest{.topics = {{topic, {{.leaderId = 2}}}}, .leaderEndpoints = {{"C", "host"}}},
               failsWith(ErrorCode::FencedLeaderEpoch)),
      fixedRow(/*version=*/0, EndQuorumEpochRequest{.topics = {{topic, {oldResignation}}}},
               failsWith(ErrorCode::FencedLeaderEpoch)),
      fixedRow(/*version=*/1,
               EndQuorumEpochRequest{.topics = {{topic, {resignation}}}, .leaderEndpoints = {{"C", "host"}}},
               failsWith(ErrorCode::FencedLeaderEpoch)),
      fixedRow(/*version=*/1,
               AddRaftVoterRequest{.clusterId = std::nullopt, .voterId = 2, .listeners = {{"C", "host"}}},
               failsWith(ErrorCode::InvalidRequest)),
      fixedRow(/*version=*/0,
               UpdateRaftVoterRequest{.clusterId = std::nullopt, .voterId = 2, .listeners = {{"C", "host"}}},
               failsWith(ErrorCode::FencedLeaderEpoch)),
  };
}

std::vector<Row> allRows() {
  std::vector<Row> rows;
  for (const auto& part : {recordRows(), topicRows(), settingRows(), groupRows(), transactionRows(), shareGroupRows(),
                           shareSessionRows(), shareStateRows(), brokerRows(), quorumRows()})
    rows.insert(rows.end(), part.begin(), part.end());
  return rows;
}

// --- the tests -------------------------------------------------------------------------------------------------------

std::vector<std::string> listsToRepeat(const Row& row, PopulatedNode& node) {
  if (!row.onlyList.empty()) return {row.onlyList};
  std::vector<std::string> lists;
  const MessageValues request = row.build(node, "", 1);
  for (const auto& [list, entries] : request.lists())
    if (entries > 0) lists.push_back(list);
  return lists;
}

struct Cost {
  double millis = 0;  ///< of CPU time
  double bytes = 0;   ///< of the response
};

/// Also checks that the request reaches its work, and that repetitions cause no unexpected error.
Cost measure(const Row& row, PopulatedNode& node, const std::string& list, int times) {
  const Buffer request = row.build(node, list, times).encode();
  const auto [cpu, response] = node.measure(*row.handler, row.version, request);
  AnyMessage decoded(*apiInfo(row.handler->api).response);
  EXPECT_TRUE(decodeInto(decoded.get(), response, row.version));
  const MessageValues values(std::as_const(decoded).get(), row.version);
  for (const ErrorCode error : values.errors()) {
    const bool isExpected = error == row.expected.once || (times > 1 && row.expected.ifRepeated.contains(error));
    EXPECT_TRUE(isExpected) << Error(error).message() << ", with " << times << " entries";
  }
  return {std::chrono::duration<double, std::milli>(cpu).count(), static_cast<double>(response.size())};
}

void expectAdditiveCost(const Row& row, const std::string& list, PopulatedNode& small, PopulatedNode& large,
                        Cost& once) {
  constexpr int kMargin = 3;
  Cost onLarge;
  Cost limit;
  for (int attempt = 0; attempt < kAttempts; ++attempt) {
    if (attempt > 0) once = measure(row, large, "", 1);
    const Cost onSmall = measure(row, small, list, kRepetitions);
    onLarge = measure(row, large, list, kRepetitions);
    limit = {.millis = kMargin * (row.expected.servedInFull * once.millis + onSmall.millis),
             .bytes = kMargin * (row.expected.servedInFull * once.bytes + onSmall.bytes)};
    if (onLarge.millis <= limit.millis) break;
  }
  EXPECT_LE(onLarge.millis, limit.millis);
  EXPECT_LE(onLarge.bytes, limit.bytes);
}

TEST(RepeatedEntries, DoNotMultiplyTheCostOfAnyRequest) {
  PopulatedNode small(1);
  PopulatedNode large(kLargeSize);
  for (const Row& row : allRows()) {
    SCOPED_TRACE(testing::Message() << apiInfo(row.handler->api).name << " v" << row.version);
    Cost once = measure(row, large, "", 1);
    for (const std::string& list : listsToRepeat(row, small)) {
      SCOPED_TRACE(list);
      expectAdditiveCost(row, list, small, large, once);
    }
  }
}

void expectLinearCost(const Row& row, const std::string& list, PopulatedNode& node) {
  constexpr int kLimit = 6;  // four times the entries cost 4 times as much if linear, and 16 times if quadratic
  Cost few;
  Cost many;
  for (int attempt = 0; attempt < kAttempts; ++attempt) {
    few = measure(row, node, list, kRepetitions);
    many = measure(row, node, list, 4 * kRepetitions);
    if (many.millis <= kLimit * few.millis) break;
  }
  EXPECT_LE(many.millis, kLimit * few.millis);
  EXPECT_LE(many.bytes, kLimit * few.bytes);
}

TEST(RepeatedEntries, CostNoMoreThanInProportionToTheirNumber) {
  PopulatedNode node(1);
  for (const Row& row : allRows()) {
    SCOPED_TRACE(testing::Message() << apiInfo(row.handler->api).name << " v" << row.version);
    for (const std::string& list : listsToRepeat(row, node)) {
      SCOPED_TRACE(list);
      expectLinearCost(row, list, node);
    }
  }
}

TEST(RepeatedEntries, TheTableRepeatsEveryListOfEveryApi) {
  using List = std::pair<const server::HandlerEntry*, std::string>;
  std::set<List> known;
  for (const server::HandlerTable& table : {handlers::handlerTable(), handlers::controllerTable()}) {
    for (const server::HandlerEntry* handler : table.entries) {
      const ApiInfo& api = apiInfo(handler->api);
      const AnyMessage empty(*api.request);
      for (std::int16_t version = api.stableVersions.first; version <= api.stableVersions.last; ++version) {
        const MessageValues request(empty.get(), version);
        for (const auto& [list, entries] : request.lists()) known.emplace(handler, list);
      }
    }
  }
  // A nested list shows only in a request that has an entry in the outer list.
  PopulatedNode node(1);
  std::set<List> repeated;
  for (const Row& row : allRows()) {
    const MessageValues request = row.build(node, "", 1);
    for (const auto& [list, entries] : request.lists()) known.emplace(row.handler, list);
    for (const std::string& list : listsToRepeat(row, node)) repeated.emplace(row.handler, list);
  }
  for (const List& list : known)
    EXPECT_TRUE(repeated.contains(list)) << "no row of " << apiInfo(list.first->api).name << " fills " << list.second;
}

}  // namespace
}  // namespace klamm::broker::repeated_entries

// Builds the requests of a transactional producer, and reduces each response to one error and a few values. It keeps no
// state and makes no retries. Java has this in the TxnRequestHandler classes of TransactionManager. Any thread may send
// a request, and the I/O thread reads the response.
//
// *v2* is the protocol of KIP-890. The version of a request tells the broker which protocol the producer follows, so
// this file limits the versions instead of using the newest.
//
// A response counts as a success only if it confirms everything that was requested. An incomplete one is retried.

#include "producer/transaction/transaction_requests.h"

#include <utility>

#include "base/format.h"
#include "client/commit_parts.h"
#include "client/errors/cause.h"
#include "client/network/node_versions.h"
#include "protocol/22_init_producer_id.h"
#include "protocol/24_add_partitions_to_txn.h"
#include "protocol/25_add_offsets_to_txn.h"
#include "protocol/26_end_txn.h"
#include "protocol/28_txn_offset_commit.h"
#include "protocol/field_versions.h"

namespace klamm::producer {
namespace {

using Kind = TransactionRequest::Kind;
namespace versions = protocol::versions;

/// The version of EndTxn and TxnOffsetCommit that selects transactions v2. Earlier versions select v1.
constexpr std::int16_t kSelectsV2 = 5;

/// The request may have taken effect, so an unusable response is treated like a lost one.
Error unusable(std::string_view problem) {
  return {ErrorCode::NetworkException, formatted("the coordinator's response is invalid: {}", problem)};
}

/// Reduces the results of several partitions to the most serious one.
class PartitionResults {
 public:
  void add(std::string_view topic, std::int32_t partition, ErrorCode code) {
    ++count_;
    // A permanent error wins over a retriable one, because a retry of the whole request could not succeed.
    if (severity(code) > severity(worst_.code()))
      worst_ = client::withTopic(client::errorAbout(code, formatted("{}-{}", topic, partition)), topic);
  }
  [[nodiscard]] Error worst(std::size_t expected) const {
    // A partition that the response leaves out may not have been added or committed.
    return !worst_ && count_ < expected ? unusable("a partition is missing") : worst_;
  }

 private:
  static int severity(ErrorCode code) noexcept {
    if (code == ErrorCode::None) return 0;
    if (code == ErrorCode::OperationNotAttempted) return 1;  // another partition reports the actual error
    return isRetriable(code) ? 2 : 3;
  }
  Error worst_;
  std::size_t count_ = 0;
};

template <class Response>
TransactionResponse readIdentity(const Response& response, bool required) {
  // The producer would put an invalid id or epoch into its batches. Only the EndTxn response of v1 needs neither.
  if (response.errorCode == ErrorCode::None && required && (response.producerId < 0 || response.producerEpoch < 0))
    return {.error = unusable("the producer id or epoch is negative")};
  return {.error = response.errorCode, .identity = {response.producerId, response.producerEpoch}};
}

/// One request and its response. Call one of the public methods, once.
struct CoordinatorRequest {
  client::NetworkClient& network;
  client::NodeId node;
  const ProducerSettings& settings;
  const TransactionRequest& request;
  std::function<void(const TransactionResponse&)> done;
  client::CallOptions options = {};

  /// Queries the features explicitly, because a connection negotiates only once and would miss an upgrade.
  void readFeatures() {
    send(client::apiVersionsRequest(), [](const protocol::ApiVersionsResponse& response) {
      TransactionResponse result{.error = response.errorCode};
      for (const auto& feature : response.finalizedFeatures)
        result.v2 |= feature.name == "transaction.version" && feature.maxVersionLevel >= 2;
      // A producer can bump its own epoch only if InitProducerId has a field for the current one (KIP-360).
      const auto version = client::NodeVersions(response).choose(protocol::ApiKey::InitProducerId);
      result.canBumpEpoch = version && versions::init_producer_id_request::kProducerEpoch.contains(*version);
      return result;
    });
  }

  void initProducerId() {
    auto message = withIdentity<protocol::InitProducerIdRequest>();
    message.transactionTimeoutMs = static_cast<std::int32_t>(settings.transactionTimeout.count());
    send(std::move(message), [](const auto& response) { return readIdentity(response, /*required=*/true); });
  }

  void addPartitions() {
    protocol::AddPartitionsToTxnRequest message;
    message.v3AndBelowTransactionalId = *settings.transactionalId;
    message.v3AndBelowProducerId = request.identity.id;
    message.v3AndBelowProducerEpoch = request.identity.epoch;

    // The set is sorted, so the partitions of a topic are adjacent.
    auto& topics = message.v3AndBelowTopics;
    for (const auto& [topic, partition] : request.partitions) {
      if (topics.empty() || topics.back().name != topic) topics.push_back({.name = topic});
      topics.back().partitions.push_back(partition);
    }

    // Later versions are for brokers only.
    options.maxVersion = versions::add_partitions_to_txn_request::kV3AndBelowTopics.last;
    send(std::move(message), [expected = request.partitions.size()](const auto& response) {
      PartitionResults results;
      for (const auto& topic : response.resultsByTopicV3AndBelow) {
        for (const auto& partition : topic.resultsByPartition)
          results.add(topic.name, partition.partitionIndex, partition.partitionErrorCode);
      }
      return TransactionResponse{.error = results.worst(expected)};
    });
  }

  void addOffsets() {
    auto message = withIdentity<protocol::AddOffsetsToTxnRequest>();
    message.groupId = request.offsets->group.groupId;
    send(std::move(message), [](const auto& response) { return TransactionResponse{.error = response.errorCode}; });
  }

  void commitOffsets() {
    const ConsumerGroupMetadata& group = request.offsets->group;
    auto message = withIdentity<protocol::TxnOffsetCommitRequest>();
    message.groupId = group.groupId;
    message.generationIdOrMemberEpoch = group.generationId;
    message.memberId = group.memberId;
    message.groupInstanceId = group.groupInstanceId;

    // The map is sorted, so the partitions of a topic are adjacent.
    auto& topics = message.topics;
    for (const auto& [partition, offset] : request.offsets->offsets) {
      if (topics.empty() || topics.back().name != partition.topic) topics.push_back({.name = partition.topic});
      auto& entry = topics.back().partitions.emplace_back();
      entry.partitionIndex = partition.partition;
      entry.committedOffset = offset.offset;
      entry.committedLeaderEpoch = offset.leaderEpoch.value_or(-1);
      const auto note = offset.metadata.empty() ? group.commitNotes.find(partition.topic) : group.commitNotes.end();
      entry.committedMetadata = note == group.commitNotes.end() ? offset.metadata : note->second;
    }

    selectProtocol();
    send(std::move(message), [expected = request.offsets->offsets.size()](const auto& response) {
      PartitionResults results;
      for (const auto& topic : response.topics) {
        for (const auto& partition : topic.partitions)
          results.add(topic.name, partition.partitionIndex, partition.errorCode);
      }
      return TransactionResponse{.error = results.worst(expected)};
    });
  }

  void endTransaction() {
    auto message = withIdentity<protocol::EndTxnRequest>();
    message.committed = request.kind == Kind::Commit;
    selectProtocol();
    send(std::move(message), [v2 = request.v2](const auto& response) { return readIdentity(response, v2); });
  }

 private:
  void selectProtocol() noexcept {
    // An older version would make the broker follow v1. A newer TxnOffsetCommit names topics by id, and the producer
    // does not know which ids the consumer has read.
    if (request.v2) {
      options.minVersion = kSelectsV2;
      options.maxVersion = kSelectsV2;
    } else {
      options.maxVersion = kSelectsV2 - 1;
    }
  }

  template <class Message>
  [[nodiscard]] Message withIdentity() const {
    Message message;
    message.transactionalId = *settings.transactionalId;
    message.producerId = request.identity.id;
    message.producerEpoch = request.identity.epoch;
    return message;
  }

  /// Sends on the same connection as Produce, so that the broker handles the two in order. If it handled both at once,
  /// it would return CONCURRENT_TRANSACTIONS.
  template <class Message, class Read>
  void send(Message message, Read read) {
    options.timeout = settings.requestTimeout;
    // libc++ aligns a std::function too strictly for an InlineFunction.
    auto callback = std::make_unique<decltype(done)>(std::move(done));
    auto onResponse = [read, callback = std::move(callback)](Result<typename Message::Response> result) {
      if (result) return (*callback)(read(*result));
      const Error& error = result.error();
      (*callback)({.error = error.code() == ErrorCode::MalformedResponse ? unusable(error.context()) : error});
    };
    if constexpr (std::is_same_v<Message, protocol::TxnOffsetCommitRequest>)
      client::sendInParts(network, node, client::Channel::General, std::move(message), options, std::move(onResponse));
    else
      network.send(node, client::Channel::General, std::move(message), options, std::move(onResponse));
  }
};

}  // namespace

void sendTransactionRequest(client::NetworkClient& network, client::NodeId node, const ProducerSettings& settings,
                            const TransactionRequest& request, std::function<void(const TransactionResponse&)> done) {
  CoordinatorRequest call{
      .network = network, .node = node, .settings = settings, .request = request, .done = std::move(done)};
  switch (request.kind) {
    case Kind::Features:
      call.readFeatures();
      return;
    case Kind::InitProducerId:
      call.initProducerId();
      return;
    case Kind::AddPartitions:
      call.addPartitions();
      return;
    case Kind::AddOffsets:
      call.addOffsets();
      return;
    case Kind::CommitOffsets:
      call.commitOffsets();
      return;
    case Kind::Commit:
    case Kind::Abort:
      call.endTransaction();
      return;
  }
}

}  // namespace klamm::producer

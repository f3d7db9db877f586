// AddPartitionsToTxn: v0-5
// * Adds partitions to a transaction, and starts the transaction if it had none
// * If one partition is unknown or forbidden, the others get OPERATION_NOT_ATTEMPTED
// Version notes:
// * v2: PRODUCER_FENCED
// * v4: sent by brokers, for several transactions. Verifies the partitions of v1 producers and adds those of v2
// producers

#include "protocol/24_add_partitions_to_txn.h"

#include <map>
#include <tuple>

#include "handlers/destroy_on_worker.h"
#include "handlers/transaction_request.h"
#include "protocol/field_versions.h"
#include "work/topic_cursor.h"

namespace klamm::broker::handlers {
namespace {

using protocol::AddPartitionsToTxnRequest;
using protocol::AddPartitionsToTxnResponse;
using Topics = std::vector<AddPartitionsToTxnResponse::AddPartitionsToTxnTopicResult>;

constexpr std::int16_t kAddPartitionsKnowsFenced = 2;

[[nodiscard]] bool isBatched(std::int16_t version) {
  return protocol::versions::add_partitions_to_txn_request::kTransactions.contains(version);
}

[[nodiscard]] Topics& topicsOf(AddPartitionsToTxnResponse& response, std::int16_t version, std::size_t transaction) {
  return isBatched(version) ? response.resultsByTransaction[transaction].topicResults
                            : response.resultsByTopicV3AndBelow;
}

/// Checks one partition per step, and then passes one transaction per step to the coordinator. The entries of one
/// transaction go there together, because each addition stores all of the transaction's partitions again.
class AddPartitionsOperation {
 public:
  AddPartitionsOperation(const Context& context, AddPartitionsToTxnRequest request,
                         coordinator::Respond<AddPartitionsToTxnResponse> respond)
      : context_(context),
        request_(std::move(request)),
        pending_(PendingResponse<AddPartitionsToTxnResponse>::make(std::move(respond))) {}

  bool operator()() {
    if (next_ < request_.transactions.size()) {
      checkNext();
      return true;
    }
    if (!calls_.empty()) {
      submit(std::move(calls_.begin()->second));
      calls_.erase(calls_.begin());
      return true;
    }
    pending_->finishOne();
    destroyOnWorker(context_.broker.compute, request_, request_.transactions);
    return false;
  }

 private:
  /// One call of the coordinator.
  struct Call {
    coordinator::TransactionCaller caller = {};
    bool verifyOnly = false;
    coordinator::PartitionSet partitions = {};
    std::vector<std::size_t> entries = {};  ///< indexes in the request, and in the response
  };
  /// Ends with verifyOnly, so a transaction's additions come before its verifications.
  struct CallKey {
    std::string transactionalId;
    std::int64_t producerId;
    std::int16_t producerEpoch;
    bool verifyOnly;

    bool operator<(const CallKey& other) const {
      return std::tie(transactionalId, producerId, producerEpoch, verifyOnly) <
             std::tie(other.transactionalId, other.producerId, other.producerEpoch, other.verifyOnly);
    }
  };

  void checkNext() {
    auto& transaction = request_.transactions[next_];
    auto& results = pending_->response.resultsByTransaction;
    if (isBatched(context_.version()) && results.size() == next_)
      results.emplace_back().transactionalId = transaction.transactionalId;
    Topics& out = topicsOf(pending_->response, context_.version(), next_);
    const bool more = cursor_.step(
        transaction.topics, &AddPartitionsToTxnRequest::AddPartitionsToTxnTopic::partitions,
        [&](const auto& topic) { out.emplace_back().name = topic.name; },
        [&](const auto&, std::int32_t index) { add(transaction.transactionalId, index, out.back()); });
    if (!more) finishEntry(transaction);
  }

  [[nodiscard]] ErrorCode validate(const std::string& id, const std::string& topic, std::int32_t index) const {
    if (!isBatched(context_.version())) {
      if (!mayTransact(context_, id)) return ErrorCode::TransactionalIdAuthorizationFailed;
      if (image::isInternalTopic(topic) ||
          !context_.request.allows(server::Operation::Write, server::ResourceType::Topic, topic))
        return ErrorCode::TopicAuthorizationFailed;
    }
    return context_.broker.image->partition(topic, index) == nullptr ? ErrorCode::UnknownTopicOrPartition
                                                                     : ErrorCode::None;
  }

  void add(const std::string& id, std::int32_t index,
           AddPartitionsToTxnResponse::AddPartitionsToTxnTopicResult& topic) {
    const ErrorCode error = validate(id, topic.name, index);
    if (error == ErrorCode::None) {
      const bool isNew = partitions_.insert({topic.name, index}).second;
      if (!isNew) return;
    } else {
      isValid_ = false;
    }
    auto& out = topic.resultsByPartition.emplace_back();
    out.partitionIndex = index;
    out.partitionErrorCode = error == ErrorCode::None ? ErrorCode::OperationNotAttempted : error;
  }

  void finishEntry(const AddPartitionsToTxnRequest::AddPartitionsToTxnTransaction& entry) {
    if (isValid_) {
      CallKey key{.transactionalId = entry.transactionalId,
                  .producerId = entry.producerId,
                  .producerEpoch = entry.producerEpoch,
                  .verifyOnly = entry.verifyOnly};
      Call& call = calls_[std::move(key)];
      call.caller = {.transactionalId = entry.transactionalId,
                     .producer = {entry.producerId, entry.producerEpoch},
                     .isV2 = isBatched(context_.version())};
      call.verifyOnly = entry.verifyOnly;
      if (call.partitions.empty()) call.partitions.swap(partitions_);
      call.partitions.merge(partitions_);
      call.entries.push_back(next_);
    }
    ++next_;
    cursor_ = {};
    partitions_.clear();
    isValid_ = true;
  }

  void submit(Call call) {
    ++pending_->unfinished;
    auto done = [pending = pending_, entries = std::move(call.entries),
                 version = context_.version()](const coordinator::TransactionResponse& result) {
      for (const std::size_t entry : entries) report(result, version, topicsOf(pending->response, version, entry));
      pending->finishOne();
    };
    if (call.verifyOnly)
      context_.broker.transactions.verifyPartitions(call.caller, call.partitions, std::move(done));
    else
      context_.broker.transactions.addPartitions(call.caller, call.partitions, std::move(done));
  }

  static void report(const coordinator::TransactionResponse& result, std::int16_t version, Topics& topics) {
    for (auto& topic : topics) {
      for (auto& out : topic.resultsByPartition) {
        const bool isMissing = result.missing.contains({topic.name, out.partitionIndex});
        out.partitionErrorCode = isMissing ? ErrorCode::TransactionAbortable
                                           : fencingError(result.error, version >= kAddPartitionsKnowsFenced);
      }
    }
  }

  Context context_;
  AddPartitionsToTxnRequest request_;
  std::shared_ptr<PendingResponse<AddPartitionsToTxnResponse>> pending_;
  std::map<CallKey, Call> calls_;
  std::size_t next_ = 0;
  // The current entry.
  TopicCursor cursor_;
  coordinator::PartitionSet partitions_;
  bool isValid_ = true;
};

struct AddPartitionsToTxn {
  using Request = protocol::AddPartitionsToTxnRequest;

  /// Converts the layout of versions 0 to 3.
  static void makeBatched(AddPartitionsToTxnRequest& request) {
    auto& only = request.transactions.emplace_back();
    only.transactionalId = std::move(request.v3AndBelowTransactionalId);
    only.producerId = request.v3AndBelowProducerId;
    only.producerEpoch = request.v3AndBelowProducerEpoch;
    only.topics = std::move(request.v3AndBelowTopics);
  }

  static void handle(Context& context, AddPartitionsToTxnRequest request, Reply<AddPartitionsToTxnResponse> reply) {
    if (!isBatched(context.version())) makeBatched(request);
    if (!isBatched(context.version()) || allowsOnCluster(context, Operation::ClusterAction)) {
      serveLocally(context, std::move(request), std::move(reply));
      return;
    }
    AddPartitionsToTxnResponse denied;
    denied.errorCode = ErrorCode::ClusterAuthorizationFailed;
    reply(denied);
  }
};

}  // namespace

void serveLocally(const Context& context, AddPartitionsToTxnRequest request,
                  coordinator::Respond<AddPartitionsToTxnResponse> respond) {
  context.broker.slicer.run(AddPartitionsOperation(context, std::move(request), std::move(respond)));
}

KLAMM_HANDLER(AddPartitionsToTxn)

}  // namespace klamm::broker::handlers

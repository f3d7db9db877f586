// Produce: v3-13
// * Appends one batch per partition; each partition has its own outcome
// * acks=0 gets no response. An error closes the connection, which is the only way to notify such a producer
// * Only Kafka's own administration client may write to internal topics
// * A transaction's first batch in a partition passes the TransactionVerifier
// * records = null is INVALID_RECORD (Apache Kafka never responds to it)
// * A request over producer_byte_rate is appended, and then its connection is not read for the throttle time
// Version notes:
// * v3-6: zstd is rejected (UNSUPPORTED_COMPRESSION_TYPE)
// * v8: record errors and message
// * v10: NOT_LEADER_OR_FOLLOWER includes the current leader
// * v11: TRANSACTION_ABORTABLE; v12: transactions v2, in which the broker adds the partition (KIP-890)
// * v13: topics by id (UNKNOWN_TOPIC_ID)

#include "protocol/00_produce.h"

#include "base/check.h"
#include "handlers/destroy_on_worker.h"
#include "handlers/handler.h"
#include "handlers/leader_hint.h"
#include "handlers/older_errors.h"
#include "log/validator.h"
#include "protocol/field_versions.h"
#include "replica/replica_manager.h"
#include "replica/transaction_verifier.h"
#include "server/client_quota_manager.h"
#include "work/topic_cursor.h"

namespace klamm::broker::handlers {
namespace {

using protocol::ProduceRequest;
using protocol::ProduceResponse;
using server::Operation;
using server::ResourceType;

constexpr std::int16_t kZstd = 7;
constexpr std::int16_t kFirstWithAbortable = 11;
constexpr std::int16_t kTransactionsV2 = 12;

/// A request with appends in progress. Responds when the last one finishes. Threading: the loop.
struct PendingProduce {
  Context context;
  Reply<ProduceResponse> reply;
  std::shared_ptr<const image::ClusterImage> image;
  std::int16_t acks = 0;
  ProduceResponse response = {};
  std::size_t unfinished = 1;  ///< pending appends, plus one while iterating over the request
  /// Beyond each batch's first. A compressed batch of 100 bytes can hold a thousand invalid records.
  int spareRecordErrors = 10'000;

  void completePartition(std::size_t topic, std::size_t partition, std::string_view name, log::AppendResult result) {
    auto& out = response.responses[topic].partitionResponses[partition];
    out.errorCode = errorForVersion(ProduceRequest::kApiKey, context.version(), result.error.code());
    out.baseOffset = result.error ? -1 : result.baseOffset;
    out.logAppendTimeMs = result.error ? -1 : result.logAppendTime;
    out.logStartOffset = result.logStartOffset;
    for (log::RecordError& bad : result.recordErrors) {
      if (!out.recordErrors.empty()) {
        if (spareRecordErrors == 0) break;
        --spareRecordErrors;
      }
      out.recordErrors.push_back({.batchIndex = bad.batchIndex, .batchIndexErrorMessage = std::move(bad.message)});
    }
    if (result.hasClientMessage) out.errorMessage = result.error.context();
    if (protocol::versions::produce_response::kNodeEndpoints.contains(context.version()) &&
        needsLeaderHint(out.errorCode))
      addLeaderHint(context, name, out.index, out, response);
    finishOne();
  }

  void finishOne() {
    KLAMM_CHECK(unfinished > 0);
    --unfinished;
    if (unfinished != 0) return;
    if (acks != 0) {
      reply(std::move(response));
      return;
    }
    finishWithoutResponse();
    destroyOnWorker(context.broker.compute, response, response.responses);
  }

 private:
  void finishWithoutResponse() {
    for (const auto& topic : response.responses)
      for (const auto& partition : topic.partitionResponses)
        if (partition.errorCode != ErrorCode::None) {
          reply.close({partition.errorCode, "produce with acks=0 to '" + topic.name + "'"});
          return;
        }
    reply.skipResponse();
  }
};

/// Returns the error that applies to the whole topic, or None.
ErrorCode validateTopic(const Context& context, const image::TopicImage* topic, std::string_view name, bool byId) {
  if (topic == nullptr && byId) return ErrorCode::UnknownTopicId;
  if (!context.request.allows(Operation::Write, ResourceType::Topic, byId ? topic->name : name))
    return ErrorCode::TopicAuthorizationFailed;
  if (topic == nullptr) return ErrorCode::UnknownTopicOrPartition;
  constexpr std::string_view kAdminClient = "__admin_client";
  if (image::isInternalTopic(topic->name) && context.request.clientId != kAdminClient)
    return ErrorCode::InvalidTopicException;
  return ErrorCode::None;
}

/// Parses a partition's batch, and runs the checks that depend on the request.
Result<record::RecordBatchView> parseBatch(const Context& context, const ProduceRequest& request,
                                           const std::optional<BufferChain>& records) {
  if (!records) return fail(ErrorCode::InvalidRecord);
  KLAMM_TRY_ASSIGN(auto batch, log::onlyBatch(records->buffer()));
  const record::BatchHeader& header = batch.header();
  if (header.compressionId() == static_cast<int>(record::CompressionType::Zstd) && context.version() < kZstd)
    return fail(ErrorCode::UnsupportedCompressionType);
  if (header.isTransactional() && !request.transactionalId) return fail(ErrorCode::TransactionalIdAuthorizationFailed);
  return batch;
}

/// Returns true if the request has a transactional batch, and a transactional id that the client may not use.
bool isForbiddenTransaction(const Context& context, const ProduceRequest& request) {
  const auto& id = request.transactionalId;
  if (!id || context.request.holds(Operation::Write, ResourceType::TransactionalId, *id)) return false;
  for (const auto& topic : request.topicData) {
    for (const auto& partition : topic.partitionData) {
      const auto batch = log::onlyBatch(partition.records ? partition.records->buffer() : Buffer());
      if (batch && batch->header().isTransactional())
        return !context.request.allows(Operation::Write, ResourceType::TransactionalId, *id);
    }
  }
  return false;
}

/// Translates the TransactionVerifier's error into one that a producer using this version understands.
log::AppendResult verificationFailure(ErrorCode error, std::int16_t version) {
  if (error == ErrorCode::TransactionAbortable && version < kFirstWithAbortable)
    return {.error = Error(ErrorCode::InvalidTxnState, "the partition was not added to the transaction"),
            .hasClientMessage = true};
  const bool isTransient = error == ErrorCode::NotCoordinator || error == ErrorCode::CoordinatorNotAvailable ||
                           error == ErrorCode::CoordinatorLoadInProgress ||
                           (error == ErrorCode::ConcurrentTransactions && version < kTransactionsV2);
  if (!isTransient) return {.error = Error(error)};
  return {.error =
              Error(ErrorCode::NotEnoughReplicas, formatted("cannot verify the transaction: {}", errorSentence(error))),
          .hasClientMessage = true};
}

/// The position of one partition in the response.
struct PartitionWrite {
  std::shared_ptr<PendingProduce> pending;
  std::size_t topic;
  std::size_t partition;
  std::string_view name;  ///< owned by the image

  void operator()(log::AppendResult result) const {
    pending->completePartition(topic, partition, name, std::move(result));
  }
  bool append(const TopicPartition& topicPartition, const record::RecordBatchView& batch, AppendParams params) const {
    params.parsed = &batch;
    return pending->context.broker.replicas.append(topicPartition, batch.bytes(), params, *this);
  }
};

/// Appends one partition per step. The response mirrors the request. Threading: the loop.
class ProduceOperation {
 public:
  ProduceOperation(std::shared_ptr<PendingProduce> pending, ProduceRequest request)
      : pending_(std::move(pending)), request_(std::move(request)) {
    pending_->response.responses.reserve(request_.topicData.size());
  }

  bool operator()() {
    const bool more = cursor_.step(
        request_.topicData, &ProduceRequest::TopicProduceData::partitionData,
        [this](const auto& topic) { begin(topic); }, [this](const auto&, const auto& partition) { append(partition); });
    if (!more) {
      pending_->finishOne();
      if (isAppended_) pending_->reply.admitNextProduce();
      destroyOnWorker(pending_->context.broker.compute, request_, request_.topicData);
    }
    return more;
  }

 private:
  void begin(const ProduceRequest::TopicProduceData& requested) {
    auto& out = pending_->response.responses.emplace_back();
    out.name = requested.name;
    out.topicId = requested.topicId;
    const bool byId = protocol::versions::produce_request::topic_data::kTopicId.contains(pending_->context.version());
    topic_ = byId ? pending_->image->topic(requested.topicId) : pending_->image->topic(requested.name);
    rejected_ = isForbidden_ ? ErrorCode::TransactionalIdAuthorizationFailed
                             : validateTopic(pending_->context, topic_, requested.name, byId);
  }

  void append(const ProduceRequest::PartitionProduceData& data) {
    auto& partitions = pending_->response.responses.back().partitionResponses;
    const PartitionWrite write{.pending = pending_,
                               .topic = pending_->response.responses.size() - 1,
                               .partition = partitions.size(),
                               .name = topic_ != nullptr ? std::string_view(topic_->name) : ""};
    partitions.emplace_back().index = data.index;
    ++pending_->unfinished;
    ErrorCode rejected = rejected_;
    if (rejected == ErrorCode::None &&
        (data.index < 0 || static_cast<std::size_t>(data.index) >= topic_->partitions.size()))
      rejected = ErrorCode::UnknownTopicOrPartition;
    if (rejected != ErrorCode::None) {
      write({.error = Error(rejected)});
      return;
    }
    const auto batch = parseBatch(pending_->context, request_, data.records);
    if (!batch) {
      write({.error = batch.error()});
      return;
    }
    // Older clients send only a name, which refers to whichever topic has that name now.
    const bool byId = protocol::versions::produce_request::topic_data::kTopicId.contains(pending_->context.version());
    const AppendParams params{
        .requiredAcks = request_.acks, .timeout = Millis(request_.timeoutMs), .topicId = byId ? topic_->id : Uuid()};
    const TopicPartition topicPartition{topic_->name, data.index};
    const record::BatchHeader& header = batch->header();
    if (header.isTransactional() && header.hasProducerId() &&
        !pending_->context.broker.transactionVerifier.isOpen(topicPartition, header.producerId, header.producerEpoch)) {
      verifyAndAppend(write, topicPartition, *batch, params);
      return;
    }
    const bool isAppended = write.append(topicPartition, *batch, params);
    if (!isAppended) isAppended_ = false;
  }

  void verifyAndAppend(const PartitionWrite& write, const TopicPartition& topicPartition,
                       const record::RecordBatchView& batch, AppendParams params) {
    isAppended_ = false;
    const record::BatchHeader& header = batch.header();
    const std::int16_t version = pending_->context.version();
    pending_->context.broker.transactionVerifier.verify(
        *request_.transactionalId, {header.producerId, header.producerEpoch, version >= kTransactionsV2},
        topicPartition, header.baseSequence,
        [write, topicPartition, batch, params, version](ErrorCode error, std::uint64_t guard) mutable {
          if (error != ErrorCode::None) {
            write(verificationFailure(error, version));
            return;
          }
          params.guard = guard;
          write.append(topicPartition, batch, params);
        });
  }

  std::shared_ptr<PendingProduce> pending_;
  ProduceRequest request_;
  bool isForbidden_ = isForbiddenTransaction(pending_->context, request_);
  TopicCursor cursor_;
  const image::TopicImage* topic_ = nullptr;
  ErrorCode rejected_ = ErrorCode::None;
  bool isAppended_ = true;  ///< no batch is still waiting for the worker or the verifier
};

struct Produce {
  using Request = ProduceRequest;

  static void handle(Context& context, ProduceRequest request, Reply<ProduceResponse> reply) {
    auto pending = std::make_shared<PendingProduce>(PendingProduce{
        .context = context, .reply = std::move(reply), .image = context.broker.image, .acks = request.acks});
    // Throttle now, because the next Produce may begin before this one responds, and acks=0 never does.
    const Millis throttle =
        context.broker.quotas->record(server::QuotaType::Produce, context.request,
                                      static_cast<double>(context.request.size), context.request.received);
    pending->response.throttleTimeMs = static_cast<std::int32_t>(throttle.count());
    pending->reply.throttle(throttle);
    context.broker.slicer.run(ProduceOperation(std::move(pending), std::move(request)));
  }
};

}  // namespace

KLAMM_HANDLER(Produce)

}  // namespace klamm::broker::handlers

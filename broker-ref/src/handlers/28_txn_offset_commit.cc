// TxnOffsetCommit: v0-6
// * Stores offsets that take effect when the producer's transaction commits
// * Like a Produce, it passes the TransactionVerifier first
// Version notes:
// * v2: leader epochs; v3: the member and its generation (KIP-447); v4: TRANSACTION_ABORTABLE
// * v5: transactions v2, without AddOffsetsToTxn (KIP-890)
// * v6: topics by id; GROUP_ID_NOT_FOUND

#include "protocol/28_txn_offset_commit.h"

#include "handlers/offset_commit_operation.h"
#include "handlers/transaction_request.h"
#include "protocol/field_versions.h"
#include "replica/transaction_verifier.h"

namespace klamm::broker::handlers {
namespace {

constexpr std::int16_t kFirstWithLoading = 2;
constexpr std::int16_t kFirstCommitWithAbortable = 4;
constexpr std::int16_t kFirstCommitOfV2 = 5;

[[nodiscard]] ErrorCode rejectionFor(ErrorCode error, std::int16_t version) {
  if (error == ErrorCode::TransactionAbortable && version < kFirstCommitWithAbortable)
    return ErrorCode::InvalidTxnState;
  // Older clients do not retry these errors, so map them to errors that they do retry.
  if (error == ErrorCode::ConcurrentTransactions && version < kFirstCommitOfV2)
    error = ErrorCode::CoordinatorLoadInProgress;
  if (error == ErrorCode::CoordinatorLoadInProgress && version < kFirstWithLoading)
    return ErrorCode::CoordinatorNotAvailable;
  return coordinator::coordinatorError(error);
}

struct TxnOffsetCommit {
  using Request = protocol::TxnOffsetCommitRequest;

  struct Call {
    Context context;
    Request request;
    Reply<Request::Response> reply;

    void commit(ErrorCode error, std::uint64_t guard) {
      // The verifier lets any epoch pass if verification is turned off.
      if (error == ErrorCode::None && request.producerEpoch < 0) error = ErrorCode::InvalidProducerEpoch;
      const CommitOptions options{
          .byId = protocol::versions::txn_offset_commit_request::topics::kTopicId.contains(context.version()),
          .producer = {request.producerId, request.producerEpoch, guard},
          .rejection = rejectionFor(error, context.version())};
      context.broker.slicer.run(OffsetCommitOperation<Request>(context, std::move(request), options, std::move(reply)));
    }
  };

  static void handle(Context& context, Request request, Reply<Request::Response> reply) {
    const auto call = std::make_shared<Call>(Call{context, std::move(request), std::move(reply)});
    const Request& sent = call->request;
    if (const ErrorCode error = validate(context, sent); error != ErrorCode::None) {
      call->commit(error, 0);
      return;
    }
    context.broker.transactionVerifier.verify(
        sent.transactionalId, {sent.producerId, sent.producerEpoch, context.version() >= kFirstCommitOfV2},
        offsetsPartitionOf(context.broker, sent.groupId), 0,
        [call](ErrorCode error, std::uint64_t guard) { call->commit(error, guard); });
  }

  static ErrorCode validate(const Context& context, const Request& request) {
    if (!mayTransact(context, request.transactionalId)) return ErrorCode::TransactionalIdAuthorizationFailed;
    if (!mayRead(context, request.groupId)) return ErrorCode::GroupAuthorizationFailed;
    if (request.groupId.empty()) return ErrorCode::InvalidGroupId;
    return request.producerId < 0 ? ErrorCode::InvalidProducerIdMapping : ErrorCode::None;
  }
};

}  // namespace

KLAMM_HANDLER(TxnOffsetCommit)

}  // namespace klamm::broker::handlers

// AddOffsetsToTxn: v0-4
// * Adds the group's partition of __consumer_offsets to a v1 transaction, even if that topic does not exist yet
// Version notes:
// * v2: PRODUCER_FENCED

#include "protocol/25_add_offsets_to_txn.h"

#include "handlers/group_request.h"
#include "handlers/transaction_request.h"

namespace klamm::broker::handlers {
namespace {

constexpr std::int16_t kAddOffsetsKnowsFenced = 2;

struct AddOffsetsToTxn {
  using Request = protocol::AddOffsetsToTxnRequest;
  using Response = protocol::AddOffsetsToTxnResponse;

  static void handle(Context& context, const Request& request, Reply<Response> reply) {
    auto done = [reply = std::move(reply),
                 version = context.version()](const coordinator::TransactionResponse& result) mutable {
      Response response;
      response.errorCode = fencingError(result.error, version >= kAddOffsetsKnowsFenced);
      reply(response);
    };
    if (!mayTransact(context, request.transactionalId)) {
      done({ErrorCode::TransactionalIdAuthorizationFailed});
      return;
    }
    if (!mayRead(context, request.groupId)) {
      done({ErrorCode::GroupAuthorizationFailed});
      return;
    }
    context.broker.transactions.addPartitions({request.transactionalId, {request.producerId, request.producerEpoch}},
                                              {offsetsPartitionOf(context.broker, request.groupId)}, std::move(done));
  }
};

}  // namespace

KLAMM_HANDLER(AddOffsetsToTxn)

}  // namespace klamm::broker::handlers

// EndTxn: v0-5
// * Commits or aborts. Responds once the decision is replicated, before the markers are written
// * A repeated request gets CONCURRENT_TRANSACTIONS until the markers are written, and then succeeds
// Version notes:
// * v2: PRODUCER_FENCED
// * v5: transactions v2. The response has the producer's identity for the next transaction (KIP-890)

#include "protocol/26_end_txn.h"

#include "handlers/transaction_request.h"
#include "protocol/field_versions.h"

namespace klamm::broker::handlers {
namespace {

constexpr std::int16_t kEndKnowsFenced = 2;

struct EndTxn {
  using Request = protocol::EndTxnRequest;
  using Response = protocol::EndTxnResponse;

  static void handle(Context& context, const Request& request, Reply<Response> reply) {
    auto done = [reply = std::move(reply),
                 version = context.version()](const coordinator::TransactionResponse& result) mutable {
      Response response;
      response.errorCode = fencingError(result.error, version >= kEndKnowsFenced);
      response.producerId = result.producer.id;
      response.producerEpoch = result.producer.epoch;
      reply(response);
    };
    if (!mayTransact(context, request.transactionalId)) {
      done({ErrorCode::TransactionalIdAuthorizationFailed});
      return;
    }
    const bool isV2 = protocol::versions::end_txn_response::kProducerEpoch.contains(context.version());
    context.broker.transactions.endTransaction(
        {request.transactionalId, {request.producerId, request.producerEpoch}, isV2}, request.committed,
        std::move(done));
  }
};

}  // namespace

KLAMM_HANDLER(EndTxn)

}  // namespace klamm::broker::handlers

// InitProducerId: v0-5
// * Gives an idempotent producer an unused id with epoch 0. It needs Write on some topic, or IdempotentWrite (KIP-679)
// * With a transactional id, fences the earlier producers and aborts their open transaction
// * Waits up to a second for a block of ids. Then it returns COORDINATOR_LOAD_IN_PROGRESS, as Kafka does at once.
//   Without shortcuts, it does not wait
// Version notes:
// * v3: the producer's previous id and epoch (KIP-360); one without the other is INVALID_REQUEST
// * v4: PRODUCER_FENCED

#include "protocol/22_init_producer_id.h"

#include "handlers/transaction_request.h"
#include "replica/replica_manager.h"
#include "work/timer.h"

namespace klamm::broker::handlers {
namespace {

constexpr std::int16_t kInitKnowsFenced = 4;

struct InitProducerId {
  using Request = protocol::InitProducerIdRequest;
  using Response = protocol::InitProducerIdResponse;

  struct Call {
    Call(const Context& from, Request sent, Reply<Response> to)
        : context(from), request(std::move(sent)), reply(std::move(to)) {}

    Context context;
    Request request;
    Reply<Response> reply;
    std::optional<Timer> timeout = {};  ///< set while the call waits for the controller

    void respond(const coordinator::TransactionResponse& result) {
      Response response;
      response.errorCode = fencingError(result.error, context.version() >= kInitKnowsFenced);
      response.producerId = result.producer.id;
      response.producerEpoch = result.producer.epoch;
      reply(response);
    }
  };

  static void handle(Context& context, Request request, Reply<Response> reply) {
    const auto call = std::make_shared<Call>(context, std::move(request), std::move(reply));
    if (const ErrorCode error = validate(context, call->request); error != ErrorCode::None) {
      call->respond({error});
      return;
    }
    if (!call->request.transactionalId) {
      if (context.broker.hasShortcuts)
        takeId(call);
      else
        takeIdOrFail(*call);
      return;
    }
    // Try the coordinator first. A known transactional id already has a producer id, so it does not have to wait for a
    // block of ids from the controller.
    callCoordinator(*call, [call](const coordinator::TransactionResponse& result) {
      if (result.error == ErrorCode::CoordinatorLoadInProgress && call->context.broker.hasShortcuts) {
        takeId(call);
        return;
      }
      call->respond(result);
    });
  }

  static void callCoordinator(const Call& call, coordinator::TransactionCoordinator::Done done) {
    const Request& request = call.request;
    call.context.broker.transactions.initProducer(
        {*request.transactionalId, {request.producerId, request.producerEpoch}}, request.transactionTimeoutMs,
        std::move(done));
  }

  static void takeIdOrFail(Call& call) {
    BrokerContext& broker = call.context.broker;
    if (const auto id = broker.replicas.producerIds().tryTake([&broker] { broker.requestProducerIds(); }))
      call.respond({.producer = {*id, 0}});
    else
      call.respond({ErrorCode::CoordinatorLoadInProgress});
  }

  static void takeId(const std::shared_ptr<Call>& call) {
    BrokerContext& broker = call->context.broker;
    call->timeout.emplace(broker.loop, [self = call.get()] { self->respond({ErrorCode::CoordinatorLoadInProgress}); });
    call->timeout->setAfter(kMaxConvenienceWait);
    broker.replicas.producerIds().take([&broker] { broker.requestProducerIds(); },
                                       [call](const Result<std::int64_t>& id) { proceed(call, id); });
  }

  static void proceed(const std::shared_ptr<Call>& call, const Result<std::int64_t>& id) {
    call->timeout->cancel();
    if (!call->reply.pending()) {  // it has timed out
      if (id) call->context.broker.replicas.producerIds().giveBack(*id);
      return;
    }
    if (!id) {
      call->respond({ErrorCode::CoordinatorLoadInProgress});  // makes the client retry
      return;
    }
    if (!call->request.transactionalId) {
      call->respond({.producer = {*id, 0}});
      return;
    }
    call->context.broker.replicas.producerIds().giveBack(*id);  // for the coordinator to take
    callCoordinator(*call, [call](const coordinator::TransactionResponse& result) { call->respond(result); });
  }

  static ErrorCode validate(const Context& context, const Request& request) {
    if (request.transactionalId && !mayTransact(context, *request.transactionalId))
      return ErrorCode::TransactionalIdAuthorizationFailed;
    if (!request.transactionalId && !mayWriteIdempotently(context)) return ErrorCode::ClusterAuthorizationFailed;
    return (request.producerId == -1) != (request.producerEpoch == -1) ? ErrorCode::InvalidRequest : ErrorCode::None;
  }

  static bool mayWriteIdempotently(const Context& context) {
    const server::RequestContext& client = context.request;
    return holdsOnCluster(context, Operation::IdempotentWrite) ||
           client.authorizer->allowsAny(client, Operation::Write, ResourceType::Topic) ||
           allowsOnCluster(context, Operation::IdempotentWrite);  // logs the denial
  }
};

}  // namespace

KLAMM_HANDLER(InitProducerId)

}  // namespace klamm::broker::handlers

// Envelope: v0, on controllers
// * Serves a request that a broker forwards, as if its client had sent it here (KIP-590)
// * The broker needs ClusterAction, because it can claim any principal
// * A controller that is not active returns NOT_CONTROLLER in the envelope, where Apache Kafka's brokers look for it

#include "controller/quorum_controller.h"
#include "handlers/authorization.h"
#include "handlers/forwarder.h"
#include "server/envelope.h"

namespace klamm::broker::handlers {
namespace {

struct Envelope {
  using Request = protocol::EnvelopeRequest;
  using Response = protocol::EnvelopeResponse;

  /// Wraps the response of the inner request. Threading: any thread.
  struct Target final : server::ResponseTarget {
    Target(server::RequestContext inner, Reply<Response> outer) : client(std::move(inner)), reply(std::move(outer)) {}

    void respond(protocol::ConstMessage body, std::int16_t) override {
      auto wrapped = server::wrapResponse(client, body);
      if (!wrapped) {
        close(wrapped.error());
        return;
      }
      reply(*std::move(wrapped));
    }
    void skipResponse() override { reply(Response{.errorCode = ErrorCode::InvalidRequest}); }
    /// Keeps the connection, which carries the requests of other clients too. A stopping node drops its requests.
    void close(Error reason) override {
      if (reason.code() == ErrorCode::BrokerNotAvailable) {
        reply.close(std::move(reason));
        return;
      }
      reply(Response{.errorCode = ErrorCode::UnsupportedVersion});
    }

    server::RequestContext client;
    Reply<Response> reply;
  };

  static void handle(Context& context, const Request& request, Reply<Response> reply) {
    if (rejectsUnless(Operation::ClusterAction, context, reply)) return;
    auto inner = server::unwrapRequest(context.request, request);
    if (!inner) {
      reply(Response{.errorCode = inner.error().code()});
      return;
    }
    const server::HandlerEntry* handler = controllerTable().find(inner->context.api);
    if (handler == nullptr) {
      reply(Response{.errorCode = ErrorCode::UnsupportedVersion});
      return;
    }
    if (!isReadyFor(inner->context, *context.broker.quorum)) {
      reply(Response{.errorCode = ErrorCode::NotController});
      return;
    }
    const auto target = std::make_shared<Target>(std::move(inner->context), std::move(reply));
    handler->run(context.broker, target->client, inner->body, target);
  }
};

}  // namespace

KLAMM_HANDLER(Envelope)

}  // namespace klamm::broker::handlers

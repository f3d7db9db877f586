#pragma once
// Each API has one handler file, named after its key. A handler takes one of three forms.
//
//     struct Heartbeat {                                        struct DescribeCluster {
//       using Request = protocol::HeartbeatRequest;               using Request = protocol::DescribeClusterRequest;
//       static void handle(Context&, Request,                     static Response handle(Context&, const Request&);
//                          Reply<Request::Response>);           };
//     };
//     KLAMM_HANDLER(Heartbeat)   at the end of the file, outside the anonymous namespace; and one row in handlers.def
//
// The first form may keep the Reply and respond later. The second responds immediately. If the work grows with the
// request, use the third, a coroutine that lets other requests be served between its steps (work/steps.h):
//
//     struct DescribeProducers {
//       using Request = protocol::DescribeProducersRequest;
//       static Steps handle(Context, Request, Reply<Request::Response>);   // all by value
//     };
//
// The table handles versions, decoding and the response header. A handler needs context.version() only where the
// versions differ in meaning.
//
// On a broker listener, the table forwards the APIs in server::isForwardable(). Their handlers run in the active
// controller's context, with the client's principal, address and client id. They need a row in controllers.def too.

#include <concepts>
#include <memory>
#include <utility>

#include "handlers/broker_context.h"
#include "handlers/forwarder.h"
#include "protocol/decode_limits.h"
#include "server/handler_table.h"
#include "server/request_context.h"
#include "work/executor.h"
#include "work/steps.h"

namespace klamm::broker::handlers {

/// The broker and the current request. The request lives until its response is sent and the handler has returned. Copy
/// the Context to respond later. Threading: the loop that serves the connection.
struct Context {
  BrokerContext& broker;
  const server::RequestContext& request;
  [[nodiscard]] std::int16_t version() const noexcept { return request.apiVersion; }
};

using OwnedMessage = std::unique_ptr<void, void (*)(void*)>;

/// Encodes, sends and frees a response of type `info` on `worker`.
void respondOnWorker(Executor& worker, server::ResponseSlot slot, const protocol::MessageInfo& info,
                     OwnedMessage response, std::int16_t version);

/// Sends the response to one request. Move-only and single-use. Destroying it unused closes the connection. Threading:
/// any thread.
template <class Response>
class Reply {
 public:
  /// If `encoder` is set, that worker encodes and frees a moved-in response. Otherwise this happens immediately.
  Reply(server::ResponseSlot slot, std::int16_t version, Executor* encoder = nullptr) noexcept
      : slot_(std::move(slot)), version_(version), encoder_(encoder) {}

  void operator()(const Response& response) {
    if constexpr (kHasThrottleTime) {
      const std::int32_t throttleTimeMs = slot_.applyThrottle(response.throttleTimeMs);
      if (throttleTimeMs != response.throttleTimeMs) {
        (*this)(Response(response));  // the other overload stores the time in this copy
        return;
      }
    }
    slot_.respond(response, version_);
  }
  /// Passes the response to the encoder, if any, because a large request has a large response.
  void operator()(Response&& response) {
    if constexpr (kHasThrottleTime) response.throttleTimeMs = slot_.applyThrottle(response.throttleTimeMs);
    if (encoder_ == nullptr) {
      slot_.respondByMove(response, version_);
      return;
    }
    respondOnWorker(*encoder_, std::move(slot_), Response::kInfo,
                    OwnedMessage(new Response(std::move(response)), Response::kInfo.destroy), version_);
  }
  /// Only for Produce with acks=0.
  void skipResponse() { slot_.skipResponse(); }
  /// Closes the connection, as Kafka does when it cannot respond to a request.
  void close(Error reason) { slot_.close(std::move(reason)); }
  /// See ResponseTarget.
  void whenClientEnds(InlineFunction<void(), 64> ended) { slot_.whenClientEnds(std::move(ended)); }
  /// See ResponseTarget. Does nothing for a large request, to limit each connection's memory use.
  void admitNextProduce() {
    if (encoder_ == nullptr) slot_.admitNextProduce();
  }
  /// Stops reading the connection before the response is ready. A response does that for its own throttleTimeMs.
  void throttle(Millis time) { slot_.throttle(time); }
  [[nodiscard]] bool pending() const noexcept { return slot_.pending(); }

 private:
  static constexpr bool kHasThrottleTime = requires(Response response) { response.throttleTimeMs; };

  server::ResponseSlot slot_;
  std::int16_t version_;
  Executor* encoder_;
};

template <class H>
concept ImmediateHandler = requires(Context& context, const typename H::Request& request) {
  { H::handle(context, request) } -> std::same_as<typename H::Request::Response>;
};

template <class H>
concept AsyncHandler =
    requires(Context& context, typename H::Request request, Reply<typename H::Request::Response> reply) {
      { H::handle(context, std::move(request), std::move(reply)) } -> std::same_as<void>;
    };

template <class H>
concept SlicedHandler =
    std::same_as<decltype(&H::handle), Steps (*)(Context, typename H::Request, Reply<typename H::Request::Response>)>;

template <class H>
void runHandler(Context context, typename H::Request message, Reply<typename H::Request::Response> reply) {
  if constexpr (ImmediateHandler<H>)
    reply(H::handle(context, message));
  else if constexpr (SlicedHandler<H>)
    context.broker.slicer.run(H::handle(context, std::move(message), std::move(reply)));
  else
    H::handle(context, std::move(message), std::move(reply));
}

/// Passes a response to a callback on the loop, instead of a connection. Threading: any thread.
template <class Response>
struct CallbackTarget final : server::ResponseTarget, std::enable_shared_from_this<CallbackTarget<Response>> {
  CallbackTarget(net::Loop& on, server::RequestContext from, controller::Done<Response> to)
      : loop(on), client(std::move(from)), done(std::move(to)) {}

  void respond(protocol::ConstMessage body, std::int16_t version) override {
    Response copy = *static_cast<const Response*>(body.object);
    adopt({&copy, body.info}, version);
  }
  void adopt(protocol::MutableMessage body, std::int16_t) override {
    response = std::move(*static_cast<Response*>(body.object));
    if (loop.runsHere()) {
      done(std::move(response));
      return;
    }
    (void)loop.post([self = this->shared_from_this()] { self->done(std::move(self->response)); });
  }
  // These drop the callback with the target, which closes the client's connection.
  void skipResponse() override {}
  void close(Error) override {}

  net::Loop& loop;
  server::RequestContext client;
  controller::Done<Response> done;
  Response response = {};
};

template <class H>
void runForwarded(BrokerContext& broker, const server::RequestContext& client, typename H::Request message,
                  controller::Done<typename H::Request::Response> done) {
  const auto target =
      std::make_shared<CallbackTarget<typename H::Request::Response>>(broker.loop, client, std::move(done));
  runHandler<H>({broker, target->client}, std::move(message), {server::ResponseSlot(target), client.apiVersion});
}

/// Returns a function that runs the handler in the context `broker`.
template <class H, class Request = typename H::Request>
[[nodiscard]] typename RequestOrigin<Request>::Handler handlerIn(BrokerContext& broker) {
  return [&broker](const server::RequestContext& client, Request message,
                   controller::Done<typename Request::Response> done) {
    runForwarded<H>(broker, client, std::move(message), std::move(done));
  };
}

/// Runs the handler on the active controller, which may be this node.
template <class H>
void forwardToController(const Context& context, typename H::Request message,
                         controller::Done<typename H::Request::Response> done) {
  BrokerContext& broker = context.broker;
  if (broker.forwarder == nullptr) {
    runForwarded<H>(*broker.controllerContext, context.request, std::move(message), std::move(done));
    return;
  }
  RequestOrigin<typename H::Request> origin{.client = context.request,
                                            .serveAsController = handlerIn<H>(*broker.controllerContext),
                                            .serveAsBroker = handlerIn<H>(broker)};
  broker.forwarder->forward(std::move(origin), std::move(message), std::move(done));
}

/// `encoder`: see Reply. A forwarded handler may define a static forward() for the checks that only a broker can make.
template <class H>
void call(Context context, typename H::Request message, server::ResponseSlot& slot, Executor* encoder = nullptr) {
  Reply<typename H::Request::Response> reply(std::move(slot), context.version(), encoder);
  constexpr protocol::ApiKey kApi = H::Request::kApiKey;
  if constexpr (requires { &H::forward; }) {
    if (context.broker.quorum == nullptr) {
      H::forward(context, std::move(message), std::move(reply));
      return;
    }
  } else if constexpr (server::isForwardable(kApi) && kApi != protocol::ApiKey::DescribeQuorum) {  // it is no change
    if (context.broker.quorum == nullptr) {
      forwardToController<H>(context, std::move(message), std::move(reply));
      return;
    }
  }
  runHandler<H>(context, std::move(message), std::move(reply));
}

/// A handler may define a static prepare(Request&) for slow work that needs only the request, such as sorting.
/// Threading: the thread that decodes the request.
template <class H>
void prepare(typename H::Request& request) {
  if constexpr (requires { H::prepare(request); }) H::prepare(request);
}

/// The compute worker decodes requests that exceed these limits. Produce has a higher size limit, because most of its
/// bytes are records, which need no decoding.
inline constexpr std::uint64_t kEntriesInPlace = 10'000;
template <class Request>
inline constexpr std::size_t kDecodedInPlace =
    (Request::kApiKey == protocol::ApiKey::Produce ? std::size_t{2048} : std::size_t{256}) * 1024;

/// A handler, independent of its type. The pointers are to its request.
struct AnyHandler {
  const protocol::MessageInfo& request;
  void (*prepare)(void* message);
  void (*call)(Context context, void* message, server::ResponseSlot& slot, Executor* encoder);
};

template <class H, class Request = typename H::Request>
inline constexpr AnyHandler kAnyHandler{
    Request::kInfo, [](void* message) { prepare<H>(*static_cast<Request*>(message)); },
    [](Context context, void* message, server::ResponseSlot& slot, Executor* encoder) {
      call<H>(context, std::move(*static_cast<Request*>(message)), slot, encoder);
    }};

/// Decodes and prepares the request on the compute worker, then calls the handler on the loop.
void serveLarge(const AnyHandler& handler, Context context, const Buffer& body, server::ResponseSlot slot);

/// Decodes the request, calls the handler and sends the response.
template <class H>
  requires ImmediateHandler<H> || AsyncHandler<H> || SlicedHandler<H>
Status serve(BrokerContext& broker, const server::RequestContext& request, const Buffer& body,
             server::ResponseSlot& slot) {
  typename H::Request message;
  // A request with too many entries fails to decode here, and the worker starts over.
  const bool isShort = body.size() <= kDecodedInPlace<typename H::Request>;
  const auto decoded =
      protocol::decodeInto({&message, &H::Request::kInfo}, body, request.apiVersion, isShort ? kEntriesInPlace : 0);
  if (!decoded) {
    if (body.size() <= kEntriesInPlace) return fail(decoded.error());  // too short to exceed the entry limit
    serveLarge(kAnyHandler<H>, {broker, request}, body, std::move(slot));
    return {};
  }
  prepare<H>(message);
  call<H>({broker, request}, std::move(message), slot);
  return {};
}

/// Returns the handlers in handlers.def, sorted by key.
[[nodiscard]] server::HandlerTable handlerTable() noexcept;
/// Returns the handlers for controller listeners.
[[nodiscard]] server::HandlerTable controllerTable() noexcept;

}  // namespace klamm::broker::handlers

/// Defines the table entry of a handler, named after its struct.
#define KLAMM_HANDLER(Name)                                                                      \
  extern constinit const ::klamm::broker::server::HandlerEntry k##Name##Handler;                 \
  constinit const ::klamm::broker::server::HandlerEntry k##Name##Handler{Name::Request::kApiKey, \
                                                                         &::klamm::broker::handlers::serve<Name>};

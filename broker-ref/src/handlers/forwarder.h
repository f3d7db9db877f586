#pragma once
// Takes a client's request to the active controller, where its handler runs with the client's identity.

#include <functional>

#include "controller/controller_client.h"
#include "server/envelope.h"

namespace klamm::broker {

/// The client of a forwarded request, and the request's handler.
template <class Request>
struct RequestOrigin {
  using Handler =
      std::function<void(const server::RequestContext&, Request, controller::Done<typename Request::Response>)>;

  server::RequestContext client = {};
  Handler serveAsController = {};  ///< runs in the context of this node's controller
  Handler serveAsBroker = {};      ///< runs in the context of the broker that received the request
};

/// Has the guarantees of a ControllerClient. Threading: the loop.
class Forwarder {
 public:
  virtual ~Forwarder() = default;
#define KLAMM_CHANGE(method, Api, Change)                                                            \
  virtual void forward(RequestOrigin<protocol::Api##Request> origin, protocol::Api##Request request, \
                       controller::Done<protocol::Api##Response> done) = 0;
#include "controller/changes.def"
};

/// Returns true if the controller is active and would check the client's request against the current ACLs.
template <class Controller>
[[nodiscard]] bool isReadyFor(const server::RequestContext& client, const Controller& controller) {
  if (client.authorizer == nullptr) return controller.isActive();
  return client.authorizer->isLoaded() && controller.hasCaughtUp();
}

}  // namespace klamm::broker

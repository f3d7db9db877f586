#pragma once
// Brokers of a cluster: who is there, who is live, and who leads what a broker held.

#include "controller/control.h"
#include "protocol/62_broker_registration.h"
#include "protocol/63_broker_heartbeat.h"
#include "protocol/64_unregister_broker.h"
#include "protocol/70_controller_registration.h"
#include "protocol/94_unregister_controller.h"

namespace klamm::broker::controller {

/// A broker's process begins. It is fenced until a heartbeat says that it has read the metadata up to its registration,
/// and it leaves the in-sync replicas. It stays eligible to lead only if its last process stopped cleanly.
///
/// A second process with the id of a live broker is refused, unless it listens where that one did: then the first has
/// ended.
class RegistrationOfBroker {
 public:
  using Request = protocol::BrokerRegistrationRequest;
  RegistrationOfBroker(const ControlContext& context, const Request& request);
  static bool step() { return false; }
  Outcome<protocol::BrokerRegistrationResponse> outcome;
};

/// A broker is there. It becomes live when it has caught up, and leads the partitions that nobody else can lead. One
/// that wants to shut down gives them up first.
class HeartbeatOfBroker {
 public:
  using Request = protocol::BrokerHeartbeatRequest;
  HeartbeatOfBroker(const ControlContext& context, const Request& request);
  static bool step() { return false; }
  Outcome<protocol::BrokerHeartbeatResponse> outcome;
};

/// A broker has been silent for broker.session.timeout.ms, or its port refuses connections.
class FencingOfBroker {
 public:
  struct Request {
    std::int32_t broker = -1;
    std::int64_t epoch = -1;  ///< a later process of the broker is left alone
  };
  FencingOfBroker(const ControlContext& context, const Request& request);
  static bool step() { return false; }
  Outcome<InternalResponse> outcome;
};

/// A controller's process begins, and reports its listeners and the feature levels that it supports.
class RegistrationOfController {
 public:
  using Request = protocol::ControllerRegistrationRequest;
  RegistrationOfController(const ControlContext& context, const Request& request);
  static bool step() { return false; }
  Outcome<protocol::ControllerRegistrationResponse> outcome;
};

/// Removes a broker that will not return; a live one registers again at its next start.
class RemovalOfBroker {
 public:
  using Request = protocol::UnregisterBrokerRequest;
  RemovalOfBroker(const ControlContext& context, const Request& request);
  static bool step() { return false; }
  Outcome<protocol::UnregisterBrokerResponse> outcome;
};

/// Removes the registration of a controller that will not return.
class RemovalOfController {
 public:
  using Request = protocol::UnregisterControllerRequest;
  RemovalOfController(const ControlContext& context, const Request& request);
  static bool step() { return false; }
  Outcome<protocol::UnregisterControllerResponse> outcome;
};

}  // namespace klamm::broker::controller

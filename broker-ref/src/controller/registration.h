#pragma once
// Registers, fences and unfences brokers, and moves partition leadership accordingly.

#include <cstdint>
#include <map>

#include "controller/control.h"
#include "protocol/62_broker_registration.h"
#include "protocol/63_broker_heartbeat.h"
#include "protocol/64_unregister_broker.h"
#include "protocol/70_controller_registration.h"
#include "protocol/94_unregister_controller.h"

namespace klamm::broker::controller {

/// Registers a new broker process and removes it from the in-sync replicas. It stays fenced until a heartbeat shows
/// that it has read its own registration. It remains eligible to lead only if its previous process stopped cleanly.
///
/// Rejects a process while another one holds the id. A restarted broker gets it once the old process has been fenced.
class RegisterBrokerChange {
 public:
  static constexpr bool kSkipsLeadershipProof = true;
  using Request = protocol::BrokerRegistrationRequest;
  RegisterBrokerChange(const ControlContext& context, const Request& request);
  static bool step() { return false; }
  ControllerResult<protocol::BrokerRegistrationResponse> outcome;
};

/// Handles a heartbeat. A broker that has caught up is unfenced and leads the partitions that no other broker can lead.
/// A broker that wants to shut down gives up its leadership first.
class BrokerHeartbeatChange {
 public:
  static constexpr bool kSkipsLeadershipProof = true;
  using Request = protocol::BrokerHeartbeatRequest;
  BrokerHeartbeatChange(const ControlContext& context, const Request& request);
  static bool step() { return false; }
  ControllerResult<protocol::BrokerHeartbeatResponse> outcome;
};

/// Fences brokers that have been silent for broker.session.timeout.ms, or whose ports refuse connections. Brokers that
/// have died together are fenced together, so that none of them is elected in place of another.
class BrokerFencing {
 public:
  static constexpr bool kSkipsLeadershipProof = true;
  struct Request {
    /// By broker id. A broker is not fenced if it has since registered with a newer epoch.
    std::map<std::int32_t, std::int64_t> epochs;
  };
  BrokerFencing(const ControlContext& context, const Request& request);
  static bool step() { return false; }
  ControllerResult<InternalResponse> outcome;
};

/// Registers a new controller process with its listeners and supported feature levels.
class RegisterControllerChange {
 public:
  using Request = protocol::ControllerRegistrationRequest;
  RegisterControllerChange(const ControlContext& context, const Request& request);
  static bool step() { return false; }
  ControllerResult<protocol::ControllerRegistrationResponse> outcome;
};

/// Removes a broker that will not return. If it is still running, it stops. It may start and register again.
class BrokerRemoval {
 public:
  using Request = protocol::UnregisterBrokerRequest;
  BrokerRemoval(const ControlContext& context, const Request& request);
  static bool step() { return false; }
  ControllerResult<protocol::UnregisterBrokerResponse> outcome;
};

/// Removes the registration of a controller that will not return.
class ControllerRemoval {
 public:
  using Request = protocol::UnregisterControllerRequest;
  ControllerRemoval(const ControlContext& context, const Request& request);
  static bool step() { return false; }
  ControllerResult<protocol::UnregisterControllerResponse> outcome;
};

}  // namespace klamm::broker::controller

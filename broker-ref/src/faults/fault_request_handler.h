#pragma once
// A node's side of the injector's private API. See "Fault requests" in README.md.

#include <cstdint>
#include <functional>
#include <optional>

#include "faults/expiration_runner.h"
#include "faults/fault_request.h"
#include "protocol/13_leave_group.h"
#include "server/request_hook.h"

namespace klamm::broker::faults {

/// Threading: the loop.
class FaultRequestHandler {
 public:
  FaultRequestHandler(FaultContext node, ExpirationRunner& expiration) : node_(node), expiration_(expiration) {}

  /// Executes the FaultRequest in `frame` if it has the one-time key, and responds with an error otherwise.
  void serve(BrokerContext& broker, const protocol::RequestFrame& frame, server::SendResponse send);

 private:
  using Done = std::function<void(const Status&)>;

  /// Returns true if the fault table had this key, and removes it there.
  [[nodiscard]] bool takeKey(std::int64_t key) const;
  void execute(BrokerContext& broker, const FaultRequest& request, const Done& done);
  void expireMembers(BrokerContext& broker, const FaultRequest& request, const Done& done);

  FaultContext node_;
  ExpirationRunner& expiration_;
  // The last `expire-members`. A retry must spare the members that have joined since.
  std::optional<std::int64_t> lastCommandId_;
  protocol::LeaveGroupRequest lastSelection_;
};

}  // namespace klamm::broker::faults

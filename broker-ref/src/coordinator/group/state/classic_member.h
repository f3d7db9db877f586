#pragma once
// A member of a classic group.

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/buffer.h"
#include "base/clock.h"
#include "coordinator/common/respond.h"
#include "coordinator/group/common/member_protocol.h"
#include "protocol/11_join_group.h"
#include "protocol/14_sync_group.h"

namespace klamm::broker::coordinator {

/// The member's details from its JoinGroup request. The buffers are copies: a slice would keep the whole request alive.
struct MemberSettings {
  Millis rebalanceTimeout{0};
  Millis sessionTimeout{0};
  std::vector<MemberProtocol> protocols = {};

  [[nodiscard]] std::size_t protocolBytes() const noexcept {
    std::size_t sum = 0;
    for (const MemberProtocol& protocol : protocols) sum += protocol.name.size() + protocol.metadata.size();
    return sum;
  }
};

[[nodiscard]] MemberSettings memberSettingsOf(const protocol::JoinGroupRequest& request);

/// Only the group may change a member's protocols or parked JoinGroup, because it keeps running totals of both.
/// Threading: the group's thread.
class ClassicMember {
 public:
  ClassicMember() = default;
  ClassicMember(MemberSettings settings, Respond<protocol::JoinGroupResponse> awaitingJoin)
      : settings_(std::move(settings)), awaitingJoin_(std::move(awaitingJoin)) {}

  std::string memberId = {};
  std::optional<std::string> groupInstanceId = {};  ///< set for a static member (KIP-345)
  std::string clientId = {};
  std::string clientHost = {};
  std::string protocolType = {};
  Buffer assignment = {};
  bool isNew = false;  ///< has not been through a rebalance: it sends no heartbeats yet
  Respond<protocol::SyncGroupResponse> awaitingSync = {};  ///< the SyncGroup that waits for the leader's assignment

  [[nodiscard]] const MemberSettings& settings() const noexcept { return settings_; }
  [[nodiscard]] bool isStatic() const noexcept { return groupInstanceId.has_value(); }
  [[nodiscard]] bool isAwaitingJoin() const noexcept { return static_cast<bool>(awaitingJoin_); }
  [[nodiscard]] bool isAwaitingSync() const noexcept { return static_cast<bool>(awaitingSync); }
  /// A member with a parked request counts as alive. A new member is the exception, because its client may have gone
  /// away.
  [[nodiscard]] bool isAliveWhileParked() const noexcept { return !isNew && (isAwaitingJoin() || isAwaitingSync()); }
  [[nodiscard]] Buffer metadata(const std::string& protocolName) const {
    for (const MemberProtocol& protocol : settings_.protocols)
      if (protocol.name == protocolName) return protocol.metadata;
    return {};
  }

 private:
  friend class ClassicGroup;
  MemberSettings settings_ = {};
  Respond<protocol::JoinGroupResponse> awaitingJoin_ = {};  ///< the JoinGroup that waits for the joining phase to end
};

}  // namespace klamm::broker::coordinator

#pragma once
// A consumer's group membership. Takes events and the time, and returns requests and assignments.

#include <klamm/detail/consumer_backend.h>
#include <klamm/record.h>

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <variant>
#include <vector>

#include "base/clock.h"
#include "base/pending_response.h"
#include "base/result.h"
#include "client/metadata.h"
#include "protocol/11_join_group.h"
#include "protocol/12_heartbeat.h"
#include "protocol/13_leave_group.h"
#include "protocol/14_sync_group.h"

namespace klamm::consumer {

/// Work for the application's thread, processed in order.
struct GroupEvent {
  enum class Kind : std::uint8_t {
    Revoke,  ///< commit, give up all partitions, then tell the membership (released)
    Lose,    ///< like Revoke, but do not commit: other members may already own the partitions
    Assign,  ///< take these partitions
    Fail,    ///< poll() throws this
  };
  Kind kind = Kind::Fail;
  TopicPartitions partitions = {};
  Error error = {};
  std::int32_t generation = -1;  ///< set only for Assign
};

/// A request to the coordinator. Pass `ticket` back with the response.
struct GroupRequest {
  using Body = std::variant<protocol::JoinGroupRequest, protocol::SyncGroupRequest, protocol::HeartbeatRequest>;
  Body body = {};
  PendingResponse::Ticket ticket = {};
  Duration timeout = {};
};
using GroupResponse =
    std::variant<protocol::JoinGroupResponse, protocol::SyncGroupResponse, protocol::HeartbeatResponse>;

/// The actions that poll() returns.
struct GroupActions {
  std::vector<GroupRequest> requests = {};
  std::vector<GroupEvent> events = {};
  /// Sent before `requests`. The membership does not wait for its response.
  std::optional<protocol::LeaveGroupRequest> leave = {};
  bool needsCoordinator = false;        ///< a request is pending but the coordinator is unknown
  bool forgetCoordinator = false;       ///< the cached coordinator is stale
  TimePoint wakeAt = TimePoint::max();  ///< call poll() again by then
};

/// Implemented for classic groups. The KIP-848 protocol is meant to be a second implementation.
/// Threading: the consumer's I/O thread.
class Membership {
 public:
  virtual ~Membership() = default;

  // Events.

  /// Sets the topics to join or rejoin with. For a pattern, this is called once the matching topics are known.
  virtual void subscribe(const std::set<std::string>& topics, TimePoint now) = 0;
  /// The application has polled: it is alive.
  virtual void polled(TimePoint now) = 0;
  /// The application is inside poll(). If awaitsPoll() is true, allows one attempt to join. Nothing else starts one.
  virtual void allowJoin(TimePoint now) = 0;
  /// The application has given up its partitions after a Revoke or Lose event.
  virtual void released(TimePoint now) = 0;
  /// Leaves the group, if joined, and sends `reason` to the coordinator. Static members send nothing.
  virtual void leave(const std::string& reason, TimePoint now) = 0;
  virtual void rebalance(const std::string& reason, TimePoint now) = 0;
  virtual void clusterChanged(const client::Snapshot& cluster, TimePoint now) = 0;
  virtual void coordinatorFound(TimePoint now) = 0;
  virtual void coordinatorLost() = 0;
  /// The coordinator lookup failed permanently, e.g. for lack of authorization.
  virtual void coordinatorFailed(const Error& why, TimePoint now) = 0;
  virtual void onResponse(const PendingResponse::Ticket& ticket, Result<GroupResponse> response, TimePoint now) = 0;
  /// A commit failed because the member is unknown, fenced or in an old generation.
  virtual void commitRefused(ErrorCode code, std::int32_t generation, TimePoint now) = 0;

  [[nodiscard]] virtual GroupActions poll(TimePoint now) = 0;

  // Queries.

  /// Returns the member id and generation to use for commits.
  [[nodiscard]] virtual ConsumerGroupMetadata metadata() const = 0;
  /// Returns true if a rebalance has progressed too far to accept commits.
  [[nodiscard]] virtual bool rebalancing() const noexcept = 0;
  /// Returns the additional topics whose metadata the group leader needs.
  [[nodiscard]] virtual const std::set<std::string>& groupTopics() const noexcept = 0;
  /// Returns true if the member needs allowJoin() to continue.
  [[nodiscard]] virtual bool awaitsPoll() const noexcept = 0;
};

}  // namespace klamm::consumer

#pragma once
// Membership in a share group. Takes events and the time, and returns heartbeats.

#include <cstddef>
#include <cstdint>
#include <set>
#include <string>

#include "base/pending_response.h"
#include "base/random.h"
#include "consumer/share/acknowledgements.h"
#include "consumer/share/share_settings.h"
#include "protocol/76_share_group_heartbeat.h"

namespace klamm::consumer {

/// A member owns no partition, so a new assignment applies at once and needs no confirmation. Its locks belong to its
/// sessions, and outlast the membership. Threading: the I/O thread.
class ShareMembership {
 public:
  using Request = protocol::ShareGroupHeartbeatRequest;
  struct Heartbeat {
    Request request = {};
    PendingResponse::Ticket ticket = {};
  };
  /// What the driver must do after a response.
  struct Actions {
    Error report = {};  ///< for poll() to throw
    Error loss = {};    ///< why the coordinator no longer knows the member
    bool forgetCoordinator = false;
  };

  ShareMembership(const ShareSettings& settings, Random& random);

  /// Joins the group, or changes the subscription.
  void join(std::set<std::string> topics);
  void leave();
  /// Returns when the next heartbeat is due.
  [[nodiscard]] TimePoint dueAt() const noexcept;
  [[nodiscard]] Heartbeat heartbeat(TimePoint now);
  [[nodiscard]] Actions onResponse(const PendingResponse::Ticket& ticket, const Result<Request::Response>& response,
                                   TimePoint now);
  /// A heartbeat or the lookup of the coordinator has failed.
  [[nodiscard]] Actions onFailure(const Error& error, TimePoint now);

  [[nodiscard]] const std::string& memberId() const noexcept { return memberId_; }
  [[nodiscard]] const std::set<std::string>& topics() const noexcept { return topics_; }
  [[nodiscard]] const std::set<SharePartitionId>& assignment() const noexcept { return assignment_; }
  /// Returns a number that grows whenever the assignment changes.
  [[nodiscard]] std::uint64_t assignmentVersion() const noexcept { return assignmentVersion_; }
  /// Returns true from join() until leave() or a fatal error.
  [[nodiscard]] bool isActive() const noexcept { return !topics_.empty(); }
  /// Returns true until the coordinator has responded to the last heartbeat after leave().
  [[nodiscard]] bool isLeaving() const noexcept { return !isActive() && (isKnown_ || pending_.isOpen()); }

 private:
  /// Handles a failed heartbeat. Unlike a failed coordinator lookup, it can end the membership.
  [[nodiscard]] Actions onHeartbeatError(const Error& error, TimePoint now);
  void accept(const Request::Response& response, TimePoint now);
  void assign(std::set<SharePartitionId> partitions);

  const ShareSettings& settings_;
  Random& random_;
  const std::string memberId_;
  std::set<std::string> topics_;
  std::int32_t epoch_ = 0;
  bool isKnown_ = false;        ///< a heartbeat was sent, so the coordinator may know the member
  bool sendsAllFields_ = true;  ///< the next heartbeat carries the subscription, and its response the assignment
  std::set<SharePartitionId> assignment_;
  std::size_t assignedTopics_ = 0;
  std::uint64_t assignmentVersion_ = 0;
  PendingResponse pending_;
  std::uint32_t failures_ = 0;
  TimePoint subscribedAt_ = {};
  TimePoint retryAt_ = {};
  TimePoint nextHeartbeat_ = {};
};

}  // namespace klamm::consumer

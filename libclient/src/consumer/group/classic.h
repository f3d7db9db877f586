#pragma once
// The classic group protocol: JoinGroup, SyncGroup, Heartbeat, LeaveGroup, with eager rebalances.

#include <klamm/assignor.h>

#include <algorithm>
#include <map>
#include <memory>
#include <string>

#include "base/random.h"
#include "base/state_table.h"
#include "consumer/group/membership.h"

namespace klamm::consumer {

/// The parsed group configuration.
struct GroupSettings {
  std::string groupId = {};
  std::optional<std::string> instanceId = {};              ///< group.instance.id
  std::optional<std::string> rack = {};                    ///< client.rack
  Duration sessionTimeout = std::chrono::seconds(45);      ///< session.timeout.ms
  Duration heartbeatInterval = std::chrono::seconds(3);    ///< heartbeat.interval.ms
  Duration maxPollInterval = std::chrono::minutes(5);      ///< max.poll.interval.ms, also the rebalance time-out
  Duration requestTimeout = std::chrono::seconds(30);      ///< request.timeout.ms
  Duration retryBackoff = std::chrono::milliseconds(100);  ///< retry.backoff.ms
  Duration retryBackoffMax = std::chrono::seconds(1);      ///< retry.backoff.max.ms
};

/// The state machine of one group member:
///
///     Out                -> Joining     subscribe, or the first poll after a fatal error
///     Joining            -> Assigning   JoinGroup made this member the leader
///     Joining            -> Syncing     JoinGroup made it a follower
///     Assigning          -> Syncing     the metadata arrived and the assignor ran
///     Syncing            -> Stable      SyncGroup returned the assignment
///     Assigning, Syncing -> Joining     SyncGroup failed, or the generation was lost
///     Stable             -> Releasing   a rebalance began, or the generation was lost
///     Releasing, Silent  -> Joining     the application released its partitions
///
///     Joining, Assigning, Syncing, Stable, Releasing         -> Silent   no poll in time
///     Joining, Assigning, Syncing, Stable, Releasing, Silent -> Out      leave, or a fatal error
///
/// In Joining, each JoinGroup needs a poll (allowJoin). A member that joined without one would hold up its group.
///
/// After a fatal error, the application's next poll retries, unless a static member was fenced.
///
/// The member enters Silent and leaves the group if max.poll.interval.ms passes without a poll. The next poll reports
/// the partitions as lost (released) before it returns anything.
///
/// In Releasing, the application gives up its partitions: Revoke normally, or Lose if the generation is invalid.
/// Heartbeats run from a JoinGroup response until the next JoinGroup request. They keep the membership alive while the
/// application or its listener is busy.
/// Threading: see Membership.
class ClassicMembership final : public Membership {
 public:
  enum class State : std::uint8_t { Out, Releasing, Joining, Assigning, Syncing, Stable, Silent };
  static constexpr StateTable<State, 7> kStates = {
      "ClassicMembership",
      {
          {State::Out, "Out", {State::Joining}},
          {State::Releasing, "Releasing", {State::Out, State::Joining, State::Silent}},
          {State::Joining, "Joining", {State::Out, State::Assigning, State::Syncing, State::Silent}},
          {State::Assigning, "Assigning", {State::Out, State::Joining, State::Syncing, State::Silent}},
          {State::Syncing, "Syncing", {State::Out, State::Joining, State::Stable, State::Silent}},
          {State::Stable, "Stable", {State::Out, State::Releasing, State::Silent}},
          {State::Silent, "Silent", {State::Out, State::Joining}},
      },
  };

  ClassicMembership(GroupSettings settings, std::vector<std::shared_ptr<PartitionAssignor>> assignors, Random& random);

  void subscribe(const std::set<std::string>& topics, TimePoint now) override;
  void polled(TimePoint now) override { lastPolled_ = std::max(lastPolled_, now); }
  void allowJoin(TimePoint now) override;
  void released(TimePoint now) override;
  void leave(const std::string& reason, TimePoint now) override;
  void rebalance(const std::string& reason, TimePoint now) override;
  void clusterChanged(const client::Snapshot& cluster, TimePoint now) override;
  void coordinatorFound(TimePoint now) override;
  void coordinatorLost() override { coordinatorKnown_ = false; }
  void coordinatorFailed(const Error& why, TimePoint now) override;
  void onResponse(const PendingResponse::Ticket& ticket, Result<GroupResponse> response, TimePoint now) override;
  void commitRefused(ErrorCode code, std::int32_t generation, TimePoint now) override;
  [[nodiscard]] GroupActions poll(TimePoint now) override;
  [[nodiscard]] ConsumerGroupMetadata metadata() const override;
  [[nodiscard]] bool rebalancing() const noexcept override {
    return state_ == State::Joining || state_ == State::Assigning || state_ == State::Syncing;
  }
  [[nodiscard]] const std::set<std::string>& groupTopics() const noexcept override { return groupTopics_; }
  [[nodiscard]] bool awaitsPoll() const noexcept override { return failed_ || (wantsToJoin() && !mayJoin_); }

 private:
  void transitionTo(State to);
  void loseCoordinator() noexcept {
    coordinatorKnown_ = false;
    forgetCoordinator_ = true;
  }
  [[nodiscard]] bool hasGeneration() const noexcept { return generation_ >= 0 && !memberId_.empty(); }
  [[nodiscard]] bool heartbeats() const noexcept;
  [[nodiscard]] bool wantsToJoin() const noexcept {
    return state_ == State::Joining && !step_.isOpen() && (!topics_.empty() || !memberId_.empty());
  }
  void rejoin(const std::string& reason, TimePoint now);
  void followRebalance(const std::string& reason, TimePoint now);
  void loseGeneration(bool resetMemberId, const std::string& reason, TimePoint now);
  void failFatally(Error error);
  void reportFailure(const Error& error);
  void backOff(TimePoint now);

  void onJoin(Result<GroupResponse> response, TimePoint now);
  void joined(protocol::JoinGroupResponse& response, TimePoint now);
  void joinFailed(const protocol::JoinGroupResponse& response, TimePoint now);
  void tryToAssign(TimePoint now);
  void assign(TimePoint now);
  void onSync(Result<GroupResponse> response, TimePoint now);
  void synced(const protocol::SyncGroupResponse& response, TimePoint now);
  void syncFailed(ErrorCode code, TimePoint now);
  void onHeartbeat(Result<GroupResponse> response, TimePoint now);

  void sendJoin(GroupActions& actions);
  void sendSync(GroupActions& actions);
  void pollHeartbeat(GroupActions& actions, TimePoint now);
  void checkPollInterval(GroupActions& actions, TimePoint now);
  void sendLeaveGroup(const std::string& reason);
  [[nodiscard]] std::map<std::string, std::int32_t> partitionCounts(const std::set<std::string>& topics) const;

  const GroupSettings settings_;
  const std::vector<std::shared_ptr<PartitionAssignor>> assignors_;
  Random& random_;

  State state_ = State::Out;
  std::string memberId_;
  std::int32_t generation_ = -1;
  std::string protocolName_;
  std::set<std::string> topics_;
  std::set<std::string> joinedTopics_;  ///< the subscription for the current generation
  std::string rejoinReason_;
  Error failed_;              ///< why a subscribed member is in state Out; the next poll() retries
  bool mayJoin_ = false;      ///< a poll has allowed the next JoinGroup
  bool rejoinAgain_ = false;  ///< something changed while joining

  // Leader only.
  bool leads_ = false;
  bool skipsAssignment_ = false;
  MemberSubscriptions members_;
  std::set<std::string> groupTopics_;
  std::map<std::string, std::int32_t> assignedCounts_;  ///< partition counts used for the last assignment
  TimePoint metadataDeadline_ = TimePoint::max();
  std::vector<protocol::SyncGroupRequest::SyncGroupRequestAssignment> assignments_;

  client::Snapshot cluster_;
  bool coordinatorKnown_ = false;
  bool forgetCoordinator_ = false;
  PendingResponse step_;  ///< the JoinGroup or SyncGroup under way
  PendingResponse heartbeat_;
  std::uint32_t failures_ = 0;  ///< consecutive failures, for the backoff
  int failedSyncs_ = 0;         ///< consecutive SyncGroup failures
  TimePoint retryAt_ = {};
  TimePoint nextHeartbeat_ = {};
  TimePoint lastHeard_ = {};  ///< the session lives until lastHeard_ + session.timeout.ms
  TimePoint lastPolled_ = {};
  std::vector<GroupEvent> events_;
  std::optional<protocol::LeaveGroupRequest> leave_;
};

}  // namespace klamm::consumer

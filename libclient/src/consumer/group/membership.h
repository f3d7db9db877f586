#pragma once
// A consumer's group membership. Takes events and the time, and returns requests and assignments.

#include <klamm/assignor.h>
#include <klamm/detail/consumer_backend.h>
#include <klamm/record.h>

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "base/clock.h"
#include "base/pending_response.h"
#include "base/random.h"
#include "base/result.h"
#include "client/metadata/metadata.h"
#include "consumer/group/leader.h"
#include "consumer/subscription/subscription_state.h"
#include "protocol/11_join_group.h"
#include "protocol/12_heartbeat.h"
#include "protocol/13_leave_group.h"
#include "protocol/14_sync_group.h"
#include "protocol/15_describe_groups.h"
#include "protocol/68_consumer_group_heartbeat.h"

namespace klamm::consumer {

enum class GroupProtocol : std::uint8_t { Classic, Consumer };

/// The parsed group configuration.
struct GroupSettings {
  std::string groupId = {};
  GroupProtocol protocol = GroupProtocol::Classic;         ///< group.protocol
  std::optional<std::string> remoteAssignor = {};          ///< group.remote.assignor
  std::optional<std::string> instanceId = {};              ///< group.instance.id
  std::optional<std::string> rack = {};                    ///< client.rack
  Duration sessionTimeout = std::chrono::seconds(45);      ///< session.timeout.ms
  Duration heartbeatInterval = std::chrono::seconds(3);    ///< heartbeat.interval.ms
  Duration maxPollInterval = std::chrono::minutes(5);      ///< max.poll.interval.ms, also the rebalance time-out
  Duration requestTimeout = std::chrono::seconds(30);      ///< request.timeout.ms
  Duration retryBackoff = std::chrono::milliseconds(100);  ///< retry.backoff.ms
  Duration retryBackoffMax = std::chrono::seconds(1);      ///< retry.backoff.max.ms

  /// By default, a static member stays in its group when it closes.
  [[nodiscard]] bool leavesGroup(GroupMembershipOperation operation) const noexcept {
    return operation == GroupMembershipOperation::LeaveGroup ||
           (operation == GroupMembershipOperation::Default && !instanceId);
  }
};

/// Everything that a member owns after a rebalance.
struct GroupAssignment {
  MemberAssignment assigned = {};
  ConsumerGroupMetadata member = {};
  std::shared_ptr<PartitionAssignor> assignor = {};  ///< null if the broker assigns
};

/// Work for the application's thread, processed in order.
struct GroupEvent {
  enum class Kind : std::uint8_t {
    Reconcile,  ///< stop reading `revoked`, commit, give them up, take `added`, then acknowledge
    Lose,       ///< give up all partitions without a commit, then acknowledge; cancels the earlier events
    Lead,       ///< run the assignor, and pass its result to Membership::onAssigned()
    Fail,       ///< poll() throws this
  };
  Kind kind = Kind::Fail;
  std::uint64_t id = 0;     ///< grows with each event
  bool revokesAll = false;  ///< the application fills `revoked` with the partitions that it has
  TopicPartitions revoked = {};
  TopicPartitions added = {};
  std::optional<GroupAssignment> assignment = {};  ///< absent if the event only prepares a join
  bool commits = false;                            ///< an automatic commit comes first
  bool rejoins = false;                            ///< the member needs allowJoin() afterwards
  std::shared_ptr<const AssignorTask> task = {};
  Error error = {};
};

/// What the application's thread contributes to a JoinGroup request.
struct JoinData {
  std::set<std::string> topics = {};  ///< the subscription that the assignors saw
  std::vector<Bytes> userData = {};   ///< one for each assignor
};

/// A request to the coordinator. Pass `ticket` back with the response.
struct GroupRequest {
  using Body = std::variant<protocol::JoinGroupRequest, protocol::SyncGroupRequest, protocol::HeartbeatRequest,
                            protocol::DescribeGroupsRequest, protocol::ConsumerGroupHeartbeatRequest>;
  Body body = {};
  PendingResponse::Ticket ticket = {};
  Duration timeout = {};
};
using GroupResponse =
    std::variant<protocol::JoinGroupResponse, protocol::SyncGroupResponse, protocol::HeartbeatResponse,
                 protocol::DescribeGroupsResponse, protocol::ConsumerGroupHeartbeatResponse>;
using LeaveRequest = std::variant<protocol::LeaveGroupRequest, protocol::ConsumerGroupHeartbeatRequest>;

/// The actions that poll() returns.
struct GroupActions {
  std::vector<GroupRequest> requests = {};
  std::vector<GroupEvent> events = {};
  /// Sent before `requests`. The membership does not wait for its response.
  std::optional<LeaveRequest> leave = {};
  std::string loss = {};                ///< why the member has lost its membership, if it just has
  bool needsCoordinator = false;        ///< a request is pending but the coordinator is unknown
  bool forgetCoordinator = false;       ///< the cached coordinator is stale
  bool needsMetadata = false;           ///< the assignment has a topic id that the metadata lacks
  TimePoint wakeAt = TimePoint::max();  ///< call poll() again by then
};

/// The base of ClassicMembership and ConsumerMembership, with the bookkeeping that they share.
/// Threading: the consumer's I/O thread.
class Membership {
 public:
  virtual ~Membership() = default;

  // Events.

  /// Sets the topics to join or rejoin with. For a pattern, this is called once the matching topics are known.
  virtual void subscribe(const std::set<std::string>& topics, TimePoint now) = 0;
  /// Sets a pattern that the broker resolves. The consumer refuses one in a classic group.
  virtual void subscribeOnBroker(const std::string& /*regex*/, TimePoint /*now*/) {}
  /// Sets the subscription's pattern, of either kind. It is null for a list of topics.
  void setPattern(TopicMatcher pattern) { pattern_ = std::move(pattern); }
  /// The application has polled: it is alive.
  void onPolled(TimePoint now) { lastPolled_ = std::max(lastPolled_, now); }
  /// The application is inside poll(). If awaitsPoll() is true, allows one attempt to join. Nothing else starts one.
  virtual void allowJoin(JoinData data, TimePoint now) = 0;
  /// The application has applied the Reconcile or Lose event with this id.
  virtual void acknowledge(std::uint64_t event, TimePoint now) = 0;
  /// The application has handled a Lead event. There are no assignments if the assignor failed.
  virtual void onAssigned(std::uint64_t /*event*/, const std::optional<MemberAssignments>& /*assignments*/,
                          TimePoint /*now*/) {}
  /// Ends the membership. `operation` decides whether the coordinator hears of it.
  virtual void leave(const std::string& reason, GroupMembershipOperation operation) = 0;
  /// Starts a rebalance of a classic group.
  virtual void rebalance(const std::string& /*reason*/) {}
  virtual void onClusterChanged(const client::Snapshot& cluster, TimePoint now) = 0;
  void onCoordinatorFound(TimePoint now);
  void onCoordinatorLost() { coordinatorKnown_ = false; }
  /// The coordinator lookup failed, e.g. for lack of authorization.
  virtual void onCoordinatorFailed(const Error& reason, TimePoint now);
  virtual void onResponse(const PendingResponse::Ticket& ticket, Result<GroupResponse> response, TimePoint now) = 0;
  /// A commit failed because the member is unknown, fenced or in an old generation.
  virtual void onCommitRefused(ErrorCode code, std::int32_t generation, TimePoint now) = 0;

  [[nodiscard]] virtual GroupActions poll(TimePoint now) = 0;

  // Queries.

  /// Returns the member id and generation to use for commits. The generation is -1 if the member has none.
  [[nodiscard]] virtual ConsumerGroupMetadata metadata() const = 0;
  /// Returns true if a rebalance has progressed too far to accept commits.
  [[nodiscard]] virtual bool rebalancing() const noexcept { return false; }
  /// Returns the additional topics whose metadata the group leader needs.
  [[nodiscard]] virtual std::set<std::string> groupTopics() const { return {}; }
  /// Returns a number that grows whenever groupTopics() changes.
  [[nodiscard]] virtual std::uint64_t groupTopicsVersion() const noexcept { return 0; }
  /// Returns the ids of the topics that the broker has assigned.
  [[nodiscard]] virtual std::vector<Uuid> topicIds() const { return {}; }
  /// Returns why a subscribed member is out of the group, if it is.
  [[nodiscard]] const Error& failure() const noexcept { return failed_; }
  [[nodiscard]] virtual std::string_view stateName() const noexcept = 0;
  /// Returns true if the member needs allowJoin() to continue.
  [[nodiscard]] virtual bool awaitsPoll() const noexcept = 0;

 protected:
  Membership(GroupSettings settings, Random& random) : settings_(std::move(settings)), random_(random) {}

  [[nodiscard]] virtual bool isOut() const noexcept = 0;

  /// Returns true if the member may take partitions of this topic. A pattern can match topics that it has not seen yet.
  [[nodiscard]] bool subscribesTo(const std::string& topic) const {
    return pattern_ ? pattern_(topic) : topics_.contains(topic);
  }
  [[nodiscard]] static std::int32_t millis(Duration duration);
  /// Queues an event for the application, and returns its id.
  std::uint64_t emit(GroupEvent event);
  /// Queues a Lose event, and sets awaited_ to it.
  void emitLoss();
  /// Notes why the membership has ended, for the log.
  void noteLoss(std::string cause) { loss_ = std::move(cause); }
  /// Notes that the coordinator no longer accepts the member, which it has learned from `refusal`.
  void noteRemoval(std::string_view refusal);
  void notePollTimeout();
  void emitFailure(Error error) { emit({.kind = GroupEvent::Kind::Fail, .error = std::move(error)}); }
  /// Reports a failure that is unlikely to pass to the application, even though the request is retried.
  void reportFailure(const Error& error);
  /// Returns true if max.poll.interval.ms has passed without a poll. Otherwise schedules the next check.
  [[nodiscard]] bool isPollOverdue(GroupActions& actions, TimePoint now) const;
  void backOff(TimePoint now);
  void loseCoordinator() noexcept;
  /// Forgets the coordinator if a request has failed in a way that may mean it has moved.
  void checkCoordinator(const Error& failure) noexcept;
  /// Moves the pending events and notices to `actions`.
  void flush(GroupActions& actions);

  const GroupSettings settings_;
  std::set<std::string> topics_;
  Error failed_;               ///< why a subscribed member is out of the group
  std::uint64_t awaited_ = 0;  ///< the event that the member waits for, or 0
  client::Snapshot cluster_;
  bool coordinatorKnown_ = false;
  std::uint32_t failures_ = 0;  ///< consecutive failures, for the backoff
  TimePoint retryAt_ = {};
  TimePoint lastHeard_ = {};  ///< when the coordinator was found, or last responded
  TimePoint lastPolled_ = {};
  std::optional<LeaveRequest> leave_;

 private:
  Random& random_;
  TopicMatcher pattern_;
  bool forgetCoordinator_ = false;
  std::uint64_t lastEvent_ = 0;
  std::vector<GroupEvent> events_;
  std::string loss_;
};

}  // namespace klamm::consumer

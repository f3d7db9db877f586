#pragma once
// A member of a classic group, without the rest of the consumer.

#include <gtest/gtest.h>

#include "consumer/assignors/range.h"
#include "consumer/group/classic_membership.h"
#include "consumer/group/consumer_protocol.h"

namespace klamm::consumer::classic_fixture {

using namespace std::chrono_literals;
using protocol::HeartbeatRequest;
using protocol::HeartbeatResponse;
using protocol::JoinGroupRequest;
using protocol::JoinGroupResponse;
using protocol::SyncGroupRequest;
using protocol::SyncGroupResponse;
/// Tells the two uses of a Reconcile event by an eager member apart.
enum class Kind { Revoke, Assign, Lose, Fail };

inline Kind kindOf(const GroupEvent& event) {
  if (event.kind == GroupEvent::Kind::Reconcile) return event.assignment ? Kind::Assign : Kind::Revoke;
  return event.kind == GroupEvent::Kind::Lose ? Kind::Lose : Kind::Fail;
}

inline client::Snapshot clusterOf(const std::map<std::string, int>& topics) {
  auto cluster = std::make_shared<client::ClusterSnapshot>();
  cluster->version = 1;
  for (const auto& [name, count] : topics) {
    auto topic = std::make_shared<client::TopicMetadata>();
    topic->name = name;
    for (int i = 0; i < count; ++i) topic->partitions.push_back({.partition = i, .leader = 1, .leaderEpoch = 0});
    cluster->topics[name] = topic;
  }
  return cluster;
}

/// A group member and the messages that it exchanges with its coordinator. Threading: the test's thread.
class ClassicMembershipTest : public ::testing::Test {
 protected:
  explicit ClassicMembershipTest(std::optional<std::string> instanceId = {}) : random_(seededRandom(1)) {
    GroupSettings settings;
    settings.groupId = "g";
    settings.instanceId = std::move(instanceId);
    member_ = std::make_unique<ClassicMembership>(
        settings, std::vector<std::shared_ptr<PartitionAssignor>>{std::make_shared<RangeAssignor>()}, *random_);
    member_->onClusterChanged(clusterOf({{"t", 4}}), now_);
  }

  void subscribe(std::set<std::string> topics) {
    topics_ = std::move(topics);
    member_->subscribe(topics_, now_);
  }
  void allowJoin() { member_->allowJoin({.topics = topics_}, now_); }
  /// Acknowledges the last event that asks for it.
  void acknowledgeLastEvent() {
    applicationPolls_ = false;
    (void)poll();
    applicationPolls_ = true;
    member_->acknowledge(lastRelease_, now_);
  }
  /// Also runs the assignor, as the application would.
  GroupActions poll() {
    if (applicationPolls_ && member_->rebalancing()) allowJoin();
    GroupActions actions = member_->poll(now_);
    for (GroupEvent& event : actions.events) {
      if (event.rejoins) lastRelease_ = event.id;
      if (!event.task) {
        events_.push_back(std::move(event));
        continue;
      }
      member_->onAssigned(event.id, *event.task->run(), now_);
      return poll();
    }
    if (actions.leave) leave_ = std::get<protocol::LeaveGroupRequest>(*actions.leave);
    return actions;
  }
  /// Returns the request of this type that poll() wants to send. Fails the test if there is none.
  template <class Request>
  Request expectRequest() {
    for (GroupRequest& request : poll().requests) {
      if (auto* body = std::get_if<Request>(&request.body)) {
        token_ = request.ticket;
        return *body;
      }
    }
    ADD_FAILURE() << "no such request";
    return {};
  }
  void respond(GroupResponse response) { member_->onResponse(token_, std::move(response), now_); }
  template <class Response>
  void respondWithError(ErrorCode code) {
    Response response;
    response.errorCode = code;
    respond(response);
  }
  static JoinGroupResponse joinResponse(const std::string& member, const std::string& leader,
                                        std::int32_t generation = 1) {
    JoinGroupResponse response;
    response.generationId = generation;
    response.protocolType = "consumer";
    response.protocolName = "range";
    response.memberId = member;
    response.leader = leader;
    if (member == leader) {
      for (const char* id : {"me", "other"}) {
        auto& entry = response.members.emplace_back();
        entry.memberId = id;
        entry.metadata = *encodeSubscription({.topics = {"t"}});
      }
    }
    return response;
  }
  static SyncGroupResponse syncResponse(const TopicPartitions& partitions) {
    SyncGroupResponse response;
    response.assignment = *encodeAssignment({partitions});
    return response;
  }
  /// Joins as a follower and reaches Stable with partition t-0.
  void becomeStable() {
    subscribe({"t"});
    EXPECT_TRUE(poll().needsCoordinator);
    member_->onCoordinatorFound(now_);
    (void)expectRequest<JoinGroupRequest>();
    respond(joinResponse("me", "other"));
    (void)expectRequest<SyncGroupRequest>();
    respond(syncResponse({{"t", 0}}));
    (void)poll();
    ASSERT_EQ(takeEvents(), (std::vector<Kind>{Kind::Assign}));
  }
  std::vector<Kind> takeEvents() {
    std::vector<Kind> kinds;
    for (const GroupEvent& event : std::exchange(events_, {})) kinds.push_back(kindOf(event));
    return kinds;
  }

  std::unique_ptr<Random> random_;
  TimePoint now_ = TimePoint(1h);
  std::unique_ptr<ClassicMembership> member_;
  std::vector<GroupEvent> events_;
  std::optional<protocol::LeaveGroupRequest> leave_;
  PendingResponse::Ticket token_;
  bool applicationPolls_ = true;
  std::set<std::string> topics_;
  std::uint64_t lastRelease_ = 0;
};

}  // namespace klamm::consumer::classic_fixture

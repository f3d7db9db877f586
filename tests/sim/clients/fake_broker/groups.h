#pragma once
// The groups of a cluster, as the coordinator of the classic protocol keeps them.

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "protocol/11_join_group.h"
#include "protocol/12_heartbeat.h"
#include "protocol/13_leave_group.h"
#include "protocol/14_sync_group.h"
#include "sim/clients/fake_broker/request.h"
#include "sim/core/world.h"

namespace klamm::sim {

struct StoredOffset {
  std::int64_t offset = -1;
  std::int32_t leaderEpoch = -1;
  std::string metadata = {};
};

/// Responds to a group request. The broker then applies its injected faults.
template <class Response>
using Reply = std::function<void(Response)>;

/// One group:
///
///     Empty --join--> Preparing --all have joined, or the time is up--> Completing --the leader's sync--> Stable
///                         ^------------- a join, a leave, a member that is silent ---------------------------'
///
/// Source: GroupMetadataManager.classicGroupJoin and related methods. Threading: only the simulation's thread.
class Group {
 public:
  Group(World& world, std::string name) : world_(world), name_(std::move(name)) {}

  void join(const protocol::JoinGroupRequest& request, const std::string& client,
            Reply<protocol::JoinGroupResponse> reply);
  void sync(const protocol::SyncGroupRequest& request, Reply<protocol::SyncGroupResponse> reply);
  [[nodiscard]] ErrorCode heartbeat(const std::string& member, std::int32_t generation);
  [[nodiscard]] ErrorCode leave(const std::string& member);
  /// Checks whether this member may commit. A non-member may commit only while the group is empty.
  [[nodiscard]] ErrorCode mayCommit(const std::string& member, std::int32_t generation);
  /// Moves the group to another broker, which knows only the state stored after the last rebalance.
  void moved();

  [[nodiscard]] std::size_t members() const noexcept { return members_.size(); }
  std::map<std::pair<Uuid, std::int32_t>, StoredOffset> offsets = {};

 private:
  enum class State : std::uint8_t { Empty, Preparing, Completing, Stable };
  struct Member {
    std::vector<protocol::JoinGroupRequest::JoinGroupRequestProtocol> protocols = {};
    Duration sessionTimeout = {};
    Duration rebalanceTimeout = {};
    Buffer assignment = {};
    TimePoint lastHeartbeat = {};
    Reply<protocol::JoinGroupResponse> joining = {};
    Reply<protocol::SyncGroupResponse> syncing = {};
  };

  void prepare(const std::string& why);
  void completeIfAllJoined();
  void complete();
  void respondToJoin(const std::string& id, Member& member);
  void remove(const std::string& id, const std::string& why);
  void watch(const std::string& id);
  [[nodiscard]] ErrorCode check(const std::string& member, std::int32_t generation) const;

  World& world_;
  const std::string name_;
  State state_ = State::Empty;
  std::int32_t generation_ = 0;
  std::string leader_;
  std::string protocol_;
  std::map<std::string, Member> members_;
  std::set<std::string> dropped_;         ///< former members
  std::map<std::string, Member> stored_;  ///< members of the last stable generation
  std::int32_t storedGeneration_ = 0;
  std::uint64_t rebalances_ = 0;
  TimePoint notBefore_ = {};  ///< a new group waits for more members
  int lastMember_ = 0;
};

/// Threading: only the simulation's thread.
class Groups {
 public:
  explicit Groups(World& world) : world_(world) {}
  [[nodiscard]] Group& at(const std::string& name) { return groups_.try_emplace(name, world_, name).first->second; }
  void moved() {
    for (auto& [name, group] : groups_) group.moved();
  }

 private:
  World& world_;
  std::map<std::string, Group> groups_;
};

}  // namespace klamm::sim

#pragma once
// The rules for members of share groups, and for creating and deleting the state of their partitions.

#include <map>
#include <memory>
#include <string>

#include "base/logging.h"
#include "coordinator/common/timer_queue.h"
#include "coordinator/group/common/group_config.h"
#include "coordinator/group/common/printable.h"
#include "coordinator/group/common/request_info.h"
#include "coordinator/group/state/group_map.h"
#include "protocol/76_share_group_heartbeat.h"

namespace klamm::broker::coordinator {

/// A ShareGroupHeartbeat while it is handled. Threading: the loop.
struct ShareHeartbeat {
  RequestInfo info = {};
  protocol::ShareGroupHeartbeatRequest request = {};
  Respond<protocol::ShareGroupHeartbeatResponse> respond = {};
  bool assignmentChanged = false;
};

/// Work for the share coordinators. The group stores its start and its end, so it can be repeated after a crash.
struct StateChange {
  enum class Kind : std::uint8_t { Initialize, Reset, DeleteOffsets, DeleteGroup };

  Kind kind = Kind::Initialize;
  std::string groupId = {};
  StartOffsets partitions = {};  ///< a deletion has whole topics, and ignores the offsets
  std::int32_t stateEpoch = 0;   ///< set by ShareProtocol::begin()

  [[nodiscard]] bool deletes() const noexcept { return kind >= Kind::DeleteOffsets; }
};

/// Returns records and never changes a ShareGroup. Members own no partitions, so each one takes its target at once.
/// Threading: the shard's thread.
class ShareProtocol {
 public:
  ShareProtocol(const GroupConfig& config, GroupMap& groups, TimerQueue& timers, const Log& log,
                const std::shared_ptr<const image::ClusterImage>& image)
      : config_(config), groups_(groups), timers_(timers), log_(log), image_(image) {}

  /// Fails with GroupIdNotFound. With `mayCreate`, returns null if the id is free.
  [[nodiscard]] Result<const ShareGroup*> find(const std::string& groupId, bool mayCreate = false) const;

  void heartbeat(const std::shared_ptr<ShareHeartbeat>& call, Moment now, GroupResult& result);
  /// Ignores unknown members.
  void remove(const ShareGroup& group, const std::string& memberId, std::string_view reason, GroupResult& result);
  void onTimer(const ShareGroup& group, const TimerKey& timer, Moment now, GroupResult& result);
  void extendSession(const ShareGroup& group, const std::string& memberId, Moment now);
  [[nodiscard]] protocol::ShareGroupDescribeResponse::DescribedGroup describe(const std::string& groupId) const;

  /// A group's changes must not overlap. All but Initialize need a group without members.
  [[nodiscard]] Status begin(StateChange& change, GroupResult& result);
  /// Call it once the change has succeeded for every partition.
  [[nodiscard]] Status finish(const StateChange& change, GroupResult& result);
  /// A new group with this id continues its epochs. That fences the leaders that still have the deleted state.
  void onDeleted(const ShareGroup& group);

 private:
  /// Checks a heartbeat, and writes what it changes about its member.
  [[nodiscard]] Status admit(const ShareHeartbeat& call, GroupResult& result);
  /// Returns the member's subscription after this heartbeat. `member` is null if it is new.
  [[nodiscard]] Result<ShareSubscription> subscriptionAfter(const ShareHeartbeat& call, const ShareGroup& group,
                                                            const ShareMember* member) const;
  [[nodiscard]] protocol::ShareGroupHeartbeatResponse responseTo(const ShareHeartbeat& call,
                                                                 const ShareGroup& group) const;
  /// Writes the next part that is out of date, and continues after its replay. Responds once there is none.
  void reconcile(const std::shared_ptr<ShareHeartbeat>& call, Moment now, GroupResult& result);
  /// Returns the new epoch.
  std::int32_t raiseEpoch(const ShareGroup& group, GroupResult& result) const;
  /// Computes the targets if they are out of date, at most once in share.assignment.interval.ms.
  void assign(const ShareGroup& group, Moment now, GroupResult& result) const;
  /// Gives a member its target.
  void advance(const ShareGroup& group, ShareHeartbeat& call, GroupResult& result) const;
  void store(const ShareGroup& group, ShareTopics topics, GroupResult& result) const;
  [[nodiscard]] std::string forLog(std::string_view text) const { return printable(text, config_.maxLoggedBytes); }

  const GroupConfig& config_;
  GroupMap& groups_;
  TimerQueue& timers_;
  const Log& log_;
  const std::shared_ptr<const image::ClusterImage>& image_;
  std::map<std::uint16_t, std::int32_t> deletedEpochs_;  ///< by a short hash of the id, which bounds the size
};

}  // namespace klamm::broker::coordinator

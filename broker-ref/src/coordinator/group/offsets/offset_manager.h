#pragma once
// Commits, fetches, deletes and expires the offsets of a shard's groups.

#include <limits>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "coordinator/group/classic/classic_protocol.h"
#include "coordinator/group/offsets/offset_store.h"
#include "coordinator/group/offsets/pending_offsets.h"
#include "coordinator/group/offsets/topic_tracker.h"
#include "coordinator/group/state/group_map.h"

namespace klamm::broker::coordinator {

/// Requests and scans only return records. The offsets change when those are replayed. Threading: the shard's thread.
class OffsetManager {
 public:
  OffsetManager(const GroupConfig& config, GroupMap& groups, ClassicProtocol& classic, TimerQueue& timers,
                const Log& log)
      : config_(config), groups_(groups), classic_(classic), timers_(timers), log_(log) {}

  /// Every topic must exist and have its name and id set. The offsets must fit in one batch of `maxBytes`.
  [[nodiscard]] GroupResult commitOffsets(const RequestInfo& info, const protocol::OffsetCommitRequest& request,
                                          Respond<protocol::OffsetCommitResponse> respond, Moment now,
                                          std::size_t maxBytes = std::numeric_limits<std::size_t>::max());
  /// Topics are identified by name. A null list selects all of the group's offsets. With `requireStable`, a
  /// partition whose offset is part of an open transaction gets UNSTABLE_OFFSET_COMMIT.
  [[nodiscard]] GroupResult fetchOffsets(const protocol::OffsetFetchRequest::OffsetFetchRequestGroup& request,
                                         Respond<protocol::OffsetFetchResponse::OffsetFetchResponseGroup> respond,
                                         bool requireStable = false);
  [[nodiscard]] GroupResult deleteOffsets(const protocol::OffsetDeleteRequest& request,
                                          Respond<protocol::OffsetDeleteResponse> respond);
  /// Appends a tombstone for each of the group's committed and pending offsets.
  void collectTombstones(const std::string& groupId, std::vector<CoordinatorRecord>& out) const;
  [[nodiscard]] const OffsetStore& committed() const noexcept { return offsets_; }

  /// Continues the scan for expired offsets, and sets its next timer. Also deletes empty groups without offsets.
  void expireOffsets(Moment now, GroupResult& result);
  /// Starts the scan for expired offsets ahead of its timer. It continues on its timer while isExpiring().
  [[nodiscard]] GroupResult restartExpiry(Moment now);
  [[nodiscard]] bool isExpiring() const noexcept { return !expiryCursor_.empty(); }
  /// Continues the scan for offsets of deleted topics.
  void removeDeletedTopics(Moment now, GroupResult& result);

  // GroupShard passes these events on.
  void onTopics(std::shared_ptr<const image::ClusterImage> topics, const DeletedTopics& deleted, Moment now);
  void replay(const OffsetRecord& record, std::int64_t producerId);
  void replayMarker(std::int64_t producerId, bool isCommit);
  void onLoaded(Moment now);
  void unload();

 private:
  struct ExpiryCounts {
    std::size_t visited = 0;  ///< all of the group's offsets
    std::size_t expired = 0;
  };

  /// These return null if the group does not exist or has another type.
  [[nodiscard]] ClassicGroup* findClassicGroup(const std::string& groupId) {
    return findGroup<ClassicGroup>(groups_, groupId);
  }
  [[nodiscard]] ConsumerGroup* findConsumerGroup(const std::string& groupId) {
    return findGroup<ConsumerGroup>(groups_, groupId);
  }
  [[nodiscard]] ErrorCode validateOffsetDelete(const std::string& groupId);
  [[nodiscard]] ErrorCode validateCommit(const RequestInfo& info, const protocol::OffsetCommitRequest& request);
  /// Writes tombstones for the expired offsets of topics without subscribers. Retention starts `since`, or at the
  /// commit.
  template <class Type>
  ExpiryCounts expireUnsubscribed(const Type& group, std::optional<std::int64_t> since, Moment now,
                                  GroupResult& result);
  // These return the number of offsets that they visited.
  std::size_t expireOffsetsOf(const ClassicGroup& group, Moment now, GroupResult& result);
  std::size_t expireOffsetsOf(const ConsumerGroup& group, Moment now, GroupResult& result);
  static std::size_t expireOffsetsOf(const ShareGroup&, Moment, GroupResult&) { return 0; }
  std::size_t removeDeletedTopicsOf(const std::string& groupId, GroupResult& result);

  const GroupConfig& config_;
  GroupMap& groups_;
  ClassicProtocol& classic_;
  TimerQueue& timers_;
  const Log& log_;
  OffsetStore offsets_;
  PendingOffsets pending_;
  TopicTracker topics_;
  // The next group of each scan. Empty between scans.
  std::string expiryCursor_;
  std::string removalCursor_;
};

}  // namespace klamm::broker::coordinator

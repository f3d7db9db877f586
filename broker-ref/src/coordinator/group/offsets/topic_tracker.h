#pragma once
// Decides whether a committed offset belongs to the current topic or to a deleted one with the same name.

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "coordinator/group/common/group_records.h"
#include "image/cluster_image.h"

namespace klamm::broker::coordinator {

/// A topic's state in the current metadata. Threading: value type.
struct TopicStatus {
  bool isKnown = false;  ///< false until metadata arrives
  bool exists = false;
  Uuid id = {};
  std::int64_t deletedAt = INT64_MIN;  ///< when a topic with this name was deleted, if its offsets may remain

  /// Returns true if the offset belongs to this topic. An offset without a topic id (from an older broker, or with
  /// explicit retention) matches by name, unless we saw the deletion.
  [[nodiscard]] bool has(const OffsetAndMetadata& offset) const noexcept {
    if (!isKnown) return true;
    if (!exists) return false;
    return offset.topicId.isZero() ? offset.commitTimestamp > deletedAt : offset.topicId == id;
  }
};

/// Sorted names of topics that were deleted together, or null. All shards share the list.
using DeletedTopics = std::shared_ptr<const std::vector<std::string>>;

/// Tracks topics so that a deleted topic's offsets are ignored immediately. Their tombstones may be written much later,
/// after a restart or once the disk has space:
///
///     commit t (id 1) -> t deleted, tombstone rejected -> t recreated (id 2) -> the offset has id 1: ignored
///
/// Threading: the shard's thread.
class TopicTracker {
 public:
  void update(std::shared_ptr<const image::ClusterImage> image, DeletedTopics deleted, std::int64_t wallMillis) {
    image_ = std::move(image);
    if (deleted != nullptr) deletions_.push_back({std::move(deleted), wallMillis});
  }
  /// Forgets past deletions once all their offsets are removed.
  void clearDeletions() noexcept { deletions_.clear(); }
  [[nodiscard]] TopicStatus statusOf(const std::string& name) const;

 private:
  std::shared_ptr<const image::ClusterImage> image_;
  struct Deletion {
    DeletedTopics topics = {};
    std::int64_t at = 0;
  };
  std::vector<Deletion> deletions_;
};

}  // namespace klamm::broker::coordinator

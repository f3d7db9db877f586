#pragma once
// A follower's side of the fetch session with one leader. Pure: no log, socket or clock.

#include <cstdint>
#include <set>
#include <vector>

#include "image/topic_id_partition.h"
#include "protocol/01_fetch.h"

namespace klamm::broker {

/// Decides which partitions the next Fetch lists and forgets. Its cost depends only on the partitions that changed.
///
///     takeChanged() --> list() or remove() for each --> fill() --> onResponse() or reset()
///
/// A leader sends a partition's high watermark and log start offset once, and then only when they change. If the
/// follower did not adopt them, it must remove() the partition. One Fetch then forgets it, and the next lists it again.
///
/// Threading: one thread.
class FollowerSession {
 public:
  using Key = image::TopicIdPartition;

  /// Returns true if the next Fetch must list every partition. Mark them all before takeChanged().
  [[nodiscard]] bool isFull() const noexcept { return epoch_ == 0; }
  [[nodiscard]] bool isEmpty() const noexcept { return members_.empty(); }
  /// Returns true if responses for the partition apply.
  [[nodiscard]] bool contains(const Key& key) const { return members_.contains(key); }

  /// Makes the next takeChanged() return the partition.
  void mark(const Key& key) { changed_.insert(changed_.end(), key); }
  /// Starts a Fetch. Returns the marked partitions, beginning after `last` and wrapping around.
  [[nodiscard]] std::vector<Key> takeChanged(const Key& last);
  /// Adds a partition to the session. Returns false if this Fetch cannot list it, because it forgets it.
  [[nodiscard]] bool list(const Key& key);
  /// Takes a partition out of the session.
  void remove(const Key& key);
  /// Sets the session fields and the forgotten partitions of a request that is about to be sent.
  void fill(protocol::FetchRequest& request);
  /// Returns false if the response has an error. The next Fetch is then a full one.
  [[nodiscard]] bool onResponse(const protocol::FetchResponse& response);
  /// Makes the next Fetch a full one, which also closes the old session. Call it when a response is lost.
  void reset() noexcept { epoch_ = 0; }

 private:
  std::int32_t id_ = 0;
  std::int32_t epoch_ = 0;
  std::set<Key> members_;
  std::set<Key> changed_;
  std::set<Key> forgotten_;  ///< removed, but still in the leader's session
};

}  // namespace klamm::broker

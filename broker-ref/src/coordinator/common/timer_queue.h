#pragma once
// Keyed deadlines, optimized for thousands of members that constantly extend theirs.

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>

#include "base/clock.h"

namespace klamm::broker::coordinator {

/// Identifies a deadline.
struct TimerKey {
  enum class Kind : std::uint8_t {
    Session,              ///< deadline for a member's next heartbeat, or for a pending member to join
    Join,                 ///< the joining phase of a rebalance ends
    Sync,                 ///< deadline for joined members to request their assignment
    Rebalance,            ///< deadline for a member of a consumer group to give up partitions, or to rejoin
    Pattern,              ///< set while the pattern in `memberId` is being resolved
    Store,                ///< retry a rejected record that has no waiting request
    OffsetExpiry,         ///< look for offsets past their retention
    DeletedTopicOffsets,  ///< look for offsets of deleted topics
    Transaction,          ///< the next timeout or retry for the transactional id in `groupId`
  };
  Kind kind = Kind::Session;
  std::string groupId = {};
  std::string memberId = {};
  friend bool operator==(const TimerKey&, const TimerKey&) = default;
};

struct TimerKeyHash {
  [[nodiscard]] std::size_t operator()(const TimerKey& key) const noexcept {
    const std::hash<std::string> hash;
    return (hash(key.groupId) * 31 + hash(key.memberId)) * 31 + static_cast<std::size_t>(key.kind);
  }
};

/// Holds one deadline per key. Extending it, as each heartbeat does, costs only a hash lookup: the key stays queued at
/// its old time and is requeued when that time comes.
///
///     schedule(k, 10)  queue: 10 -> k      schedule(k, 15)  queue: 10 -> k, due 15
///     popDue(12)       queue: 15 -> k, returns nothing      popDue(15)  returns k
///
/// Threading: one thread.
class TimerQueue {
 public:
  /// Sets or replaces the deadline of `key`.
  void schedule(const TimerKey& key, TimePoint due);
  void cancel(const TimerKey& key);
  void clear() noexcept;
  [[nodiscard]] bool isScheduled(const TimerKey& key) const { return entries_.contains(key); }

  /// Removes and returns the earliest key that is due at `now`.
  [[nodiscard]] std::optional<TimerKey> popDue(TimePoint now);
  /// Returns when to call popDue() next. This is never later than the earliest deadline.
  [[nodiscard]] std::optional<TimePoint> next() const;
  [[nodiscard]] std::size_t size() const noexcept { return entries_.size(); }

 private:
  struct QueueEntry {
    TimePoint at = {};
    std::uint64_t order = 0;  ///< breaks ties in FIFO order
    const TimerKey* key = nullptr;
    friend bool operator<(const QueueEntry& a, const QueueEntry& b) noexcept {
      return a.at != b.at ? a.at < b.at : a.order < b.order;
    }
  };
  struct Entry {
    TimePoint due = {};
    TimePoint queuedAt = {};
    std::uint64_t order = 0;
  };
  void enqueue(const TimerKey& key, Entry& entry);

  std::unordered_map<TimerKey, Entry, TimerKeyHash> entries_;  ///< needs stable addresses: queue_ points to the keys
  std::set<QueueEntry> queue_;
  std::uint64_t nextOrder_ = 0;
};

}  // namespace klamm::broker::coordinator

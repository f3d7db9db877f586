#pragma once
// Requests that wait for an event on one of their partitions, or for a timeout.

#include <compare>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <unordered_map>
#include <utility>
#include <vector>

#include "base/clock.h"

namespace klamm::broker {

/// A waiting operation. Threading: the purgatory's thread.
class DelayedOperation {
 public:
  virtual ~DelayedOperation() = default;
  /// Called when bytes arrive for one of its keys. tryComplete() follows.
  virtual void onBytesArrived(std::uint64_t bytes) { (void)bytes; }
  /// Responds and returns true if the operation's condition is met.
  virtual bool tryComplete() = 0;
  /// Responds with whatever is available, after a timeout or when further waiting is pointless.
  virtual void expire() = 0;
  /// Called once the purgatory has removed the operation. `self` owns this object; an override may keep it alive.
  virtual void onRemoved(std::unique_ptr<DelayedOperation> self) { self.reset(); }
};

/// Holds waiting operations by the keys they watch and by deadline.
///
/// When data arrives for a key, the owner calls watching(), then tryOne() for a few of the ids at a time. The purgatory
/// removes each operation whose tryComplete() returns true. It has no timer, so the owner must call expireNext() at
/// nextDeadline().
///
/// If the operations of a key can only become ready in a known order, give them ranks and call tryFirst() instead. An
/// event then costs nothing for those that must keep waiting.
///
/// An operation responds exactly once, and may add, try or expire others while it does.
/// Threading: one thread.
class Purgatory {
 public:
  using Key = const void*;
  /// Identifies an operation. Never reused, and never 0.
  using Id = std::uint64_t;

  [[nodiscard]] Id newId() noexcept { return nextId_++; }
  /// Watches `keys` until `deadline`. The caller has tried the operation already.
  void add(Id id, std::unique_ptr<DelayedOperation> operation, std::vector<Key> keys, TimePoint deadline,
           std::int64_t rank = 0);
  /// Adds a key to an operation, if it is waiting.
  void watch(Id id, Key key);
  /// Returns the operations that watch `key`: lowest rank first, and then oldest first.
  [[nodiscard]] std::vector<Id> watching(Key key) const;
  /// Tries to complete an operation after an event on one of its keys. `bytes` is the amount of new data.
  void tryOne(Id id, std::uint64_t bytes);
  /// Tries to complete the first operation that watches `key`. Returns true if it has completed and others remain.
  bool tryFirst(Key key);
  /// Expires an operation. Returns false if it is not waiting.
  bool expireOne(Id id);
  /// Expires the first operation that is due at `now`. Returns false if none is due.
  bool expireNext(TimePoint now);
  /// Expires everything.
  void expireAll();
  [[nodiscard]] std::optional<TimePoint> nextDeadline() const;
  [[nodiscard]] std::size_t size() const noexcept { return waiting_.size(); }

 private:
  struct WaitingOperation {
    std::unique_ptr<DelayedOperation> operation;  ///< null while it is being tried
    std::vector<Key> keys;
    TimePoint deadline;
    std::int64_t rank = 0;
    bool wokenAgain = false;  ///< an event came while it was being tried
    std::uint64_t bytesDuringTry = 0;
  };
  struct Watcher {
    std::int64_t rank;
    Id id;
    friend std::strong_ordering operator<=>(const Watcher&, const Watcher&) = default;
  };
  struct Expiration {
    TimePoint deadline;
    Id id;
    friend std::strong_ordering operator<=>(const Expiration&, const Expiration&) = default;
  };

  std::unique_ptr<DelayedOperation> take(Id id);
  static void notifyRemoved(std::unique_ptr<DelayedOperation> operation);

  Id nextId_ = 1;
  std::unordered_map<Id, WaitingOperation> waiting_;
  std::unordered_map<Key, std::set<Watcher>> watchers_;  ///< by rank; no set is empty
  std::set<Expiration> byDeadline_;
};

}  // namespace klamm::broker

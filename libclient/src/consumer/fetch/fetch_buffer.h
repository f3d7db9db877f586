#pragma once
// Fetched data that the application has not taken yet.

#include <cstddef>
#include <list>
#include <memory>
#include <unordered_map>

#include "consumer/fetch/fetched_partition.h"

namespace klamm::consumer {

/// Has one queue for each partition with data, and keeps the queues in the order of their turns:
///
///     next turn -->  t-2: [entry][entry][entry]    one entry for each response, the oldest first
///                    t-0: [entry]
///                    t-1: [entry][entry]           <-- a partition without a queue gets one here
///
/// No queue is empty. Entries from before a seek stay in front of the newer ones until poll() reaches them.
/// A *parked* queue takes no turns, and only size() and empty() count it.
///
/// Threading: guarded by ConsumerShared::mutex. The I/O thread only calls push(), so the application's thread may keep
/// an iterator or an entry without the lock.
class FetchBuffer {
 public:
  using Queue = std::list<std::unique_ptr<FetchedPartition>>;
  using Iterator = std::list<Queue>::iterator;

  [[nodiscard]] Iterator begin() noexcept { return queues_.begin(); }
  [[nodiscard]] Iterator end() noexcept { return queues_.end(); }
  [[nodiscard]] auto begin() const noexcept { return queues_.begin(); }
  [[nodiscard]] auto end() const noexcept { return queues_.end(); }
  /// Returns the partition's queue, or end() if it has none that takes turns. `name` must be PartitionState::name.
  [[nodiscard]] Iterator find(const TopicPartition* name) noexcept;
  [[nodiscard]] bool empty() const noexcept { return size_ == 0; }
  /// Returns the number of entries.
  [[nodiscard]] std::size_t size() const noexcept { return size_; }
  [[nodiscard]] std::size_t queueCount() const noexcept { return queues_.size(); }

  void push(std::unique_ptr<FetchedPartition> entry);
  /// Moves a queue's first entry to the end of `to`. Returns true if that has removed the queue.
  bool moveFront(Iterator queue, Queue& to) noexcept;
  /// Makes the queue wait until all others have had their turn.
  void passTurn(Iterator queue) noexcept { queues_.splice(queues_.end(), queues_, queue); }
  /// Takes the queue out of the turns, so that polls need not skip it.
  void park(Iterator queue) noexcept;
  /// Puts the partition's queue at the back of the turns, if it is parked.
  void unpark(const TopicPartition* name) noexcept;
  void unparkAll() noexcept;
  /// Moves `entries` to the front of the partition's queue, and gives it the next turn. There must be at least one
  /// entry in either. Changes nothing if it throws.
  Iterator restore(const TopicPartition* name, Queue& entries);
  void erase(const TopicPartition* name) noexcept;
  void clear() noexcept;

 private:
  /// The caller must fill a new queue.
  Iterator findOrAdd(const TopicPartition* name);

  struct Place {
    Iterator queue;
    bool isParked = false;
  };

  std::list<Queue> queues_;
  std::list<Queue> parked_;
  std::unordered_map<const TopicPartition*, Place> byName_;  ///< a queue's entries keep its name alive
  std::size_t size_ = 0;
};

}  // namespace klamm::consumer

#pragma once
// The records that sendOrQueue() could not append yet.

#include <klamm/detail/producer_backend.h>

#include <atomic>
#include <cstdint>
#include <functional>
#include <list>
#include <string>

#include "base/clock.h"
#include "base/mutex.h"

namespace klamm::producer {

/// A queue of copied records. A record stays in it until it is in a batch, or until its callback has run.
///
/// Threading: any thread. Only the I/O thread calls front(), pop() and close().
class Backlog {
 public:
  struct Entry {
    explicit Entry(const detail::BytesRecord& original);
    Entry(const Entry&) = delete;
    Entry& operator=(const Entry&) = delete;

    detail::BytesRecord record;  ///< points into the next four members
    std::string topic;
    std::string key;
    std::string value;
    HeaderList headers;
    SendCallback callback;
    TimePoint deadline;
    unsigned pauses = 0;  ///< RecordAccumulator::pauseCount() at the call, which identifies the transaction
  };

  /// Adds a record, and moves from `callback` only on success. Returns false after close(). If the queue is empty,
  /// calls `start` under the lock. That must make the I/O thread take records until pop() returns false.
  [[nodiscard]] bool push(const detail::BytesRecord& record, SendCallback& callback, TimePoint deadline,
                          unsigned pauses, const std::function<void()>& start);
  /// Returns null if the queue is empty.
  [[nodiscard]] Entry* front();
  /// Removes the first record. Returns true if another follows.
  bool pop();
  void close();

  /// Returns a mark for the records that have been added so far.
  [[nodiscard]] std::uint64_t mark() const noexcept { return pushed_; }
  [[nodiscard]] bool hasPassed(std::uint64_t mark) const noexcept { return popped_ >= mark; }
  [[nodiscard]] bool empty() const noexcept { return hasPassed(mark()); }
  /// Blocks until the records that have been added so far have left. Returns false on timeout.
  bool await(TimePoint deadline);

 private:
  Mutex mutex_;
  CondVar changed_;
  std::list<Entry> entries_ KLAMM_GUARDED_BY(mutex_);
  bool closed_ KLAMM_GUARDED_BY(mutex_) = false;
  std::atomic<std::uint64_t> pushed_ = 0;
  std::atomic<std::uint64_t> popped_ = 0;
};

}  // namespace klamm::producer

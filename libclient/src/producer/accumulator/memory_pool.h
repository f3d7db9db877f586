#pragma once
// Enforces buffer.memory and recycles batch memory.

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <vector>

#include "base/clock.h"
#include "base/interruptible_wait.h"
#include "base/mutex.h"
#include "base/result.h"
#include "record/batch_builder.h"

namespace klamm::producer {

/// Returns the error of a wait for memory that has timed out.
[[nodiscard]] Error noMemoryFor(std::size_t bytes);

/// Counts the bytes in use and blocks senders in FIFO order when none are left. A small request does not overtake a
/// large one.
///
///     buffer.memory = 100, in use 90:   A needs 30 -> waits;  B needs 5 -> waits after A;  25 are freed -> A, then B
///
/// A batch's memory counts as used until it has a response and the socket has released its bytes.
/// Threading: any thread.
class MemoryPool : public std::enable_shared_from_this<MemoryPool> {
  struct Waiter {
    std::int64_t bytes;
    bool granted = false;
    CondVar* wake = nullptr;    ///< null for a Reservation
    TimePoint since = {};       ///< when it joined the line
    std::int64_t minBytes = 0;  ///< see Reservation::offer()
  };

 public:
  explicit MemoryPool(std::size_t capacity) : capacity_(capacity), available_(static_cast<std::int64_t>(capacity)) {}
  ~MemoryPool();

  /// A place in the line of waiters that blocks no thread. Once it is granted, its bytes count as used until it is
  /// destroyed. It must not outlive the pool.
  class Reservation {
   public:
    Reservation(MemoryPool& pool, std::size_t bytes);
    ~Reservation();
    Reservation(const Reservation&) = delete;
    Reservation& operator=(const Reservation&) = delete;

    [[nodiscard]] bool isGranted();
    /// Leaves the granted bytes to the next take() of at least `minBytes` that they suffice for. That call skips the
    /// line. Do not call bytes() afterwards.
    void offer(std::size_t minBytes);
    /// Returns true from offer() until a take() has used the bytes.
    [[nodiscard]] bool isOffered() const;
    [[nodiscard]] std::size_t bytes() const noexcept { return static_cast<std::size_t>(waiter_.bytes); }

   private:
    MemoryPool& pool_;
    Waiter waiter_;
  };

  static constexpr TimePoint kNoWait = TimePoint::min();
  /// Returns at least `bytes` of memory, which counts as used until its last owner releases it. Reuses the most
  /// recently freed chunk first. Waits until `deadline` if necessary; kNoWait or a past deadline does not wait. Fails
  /// with BufferExhausted on timeout, MessageTooLarge if `bytes` exceeds the capacity, Closed after close(),
  /// and Wakeup if the caller is interrupted.
  [[nodiscard]] Result<record::BatchMemory> take(std::size_t bytes, TimePoint deadline,
                                                 const detail::Interruptible* caller = nullptr) KLAMM_EXCLUDES(mutex_);
  /// Like take(), but exceeds the capacity instead of waiting. Use it only to replace memory that is about to be
  /// freed: a batch's or a Reservation's.
  [[nodiscard]] record::BatchMemory overdraw(std::size_t bytes) KLAMM_EXCLUDES(mutex_);
  /// Frees the chunks kept for reuse. Until memory is taken again, it also frees each chunk that comes back.
  void freeSpares() noexcept KLAMM_EXCLUDES(mutex_);
  /// Fails all current and future waits of threads. Reservations are still granted.
  void endWaits() KLAMM_EXCLUDES(mutex_);
  /// Also fails every later take().
  void close() KLAMM_EXCLUDES(mutex_);

  [[nodiscard]] std::int64_t available() const KLAMM_EXCLUDES(mutex_);
  /// Returns the total size of the chunks kept for reuse.
  [[nodiscard]] std::size_t unused() const KLAMM_EXCLUDES(mutex_);
  [[nodiscard]] std::size_t waiting() const KLAMM_EXCLUDES(mutex_);
  /// Returns the total time of all waits for memory, including those that have not ended.
  [[nodiscard]] Duration waitTime() const KLAMM_EXCLUDES(mutex_);
  /// Returns when the longest wait began, if there is one.
  [[nodiscard]] std::optional<TimePoint> waitingSince() const KLAMM_EXCLUDES(mutex_);

 private:
  /// A free block of memory.
  struct Chunk {
    std::unique_ptr<std::byte[]> bytes = {};
    std::size_t capacity = 0;
  };
  /// Counts `bytes` as used, waiting until `deadline` if necessary.
  [[nodiscard]] Status reserve(std::size_t bytes, TimePoint deadline, const detail::Interruptible* caller)
      KLAMM_REQUIRES(mutex_);
  /// Counts `bytes` as used in exchange for an offered reservation. Returns false if none suits.
  [[nodiscard]] bool takeOffer(std::int64_t bytes) KLAMM_REQUIRES(mutex_);
  /// Returns a free chunk for `bytes` that are already counted. If there is none, the chunk has no memory yet.
  [[nodiscard]] Chunk reuse(std::size_t bytes) noexcept KLAMM_REQUIRES(mutex_);
  [[nodiscard]] record::BatchMemory lend(Chunk chunk) KLAMM_EXCLUDES(mutex_);
  void recycle(std::byte* bytes, std::size_t capacity) noexcept KLAMM_EXCLUDES(mutex_);
  /// Frees unused chunks, the largest first, before `bytes` are allocated. Unused plus used bytes then fit in the
  /// capacity.
  void makeRoom(std::size_t bytes) noexcept KLAMM_REQUIRES(mutex_);
  void grantInOrder() KLAMM_REQUIRES(mutex_);
  /// Takes a waiter out of the line.
  void withdraw(const Waiter& waiter) KLAMM_REQUIRES(mutex_);

  const std::size_t capacity_;
  mutable Mutex mutex_;
  std::int64_t available_ KLAMM_GUARDED_BY(mutex_);
  bool mayWait_ KLAMM_GUARDED_BY(mutex_) = true;
  bool isIdle_ KLAMM_GUARDED_BY(mutex_) = false;
  bool closed_ KLAMM_GUARDED_BY(mutex_) = false;
  Duration waitTime_ KLAMM_GUARDED_BY(mutex_) = {};  ///< of the waits that have ended
  std::deque<Waiter*> waiters_ KLAMM_GUARDED_BY(mutex_);
  std::vector<Waiter*> offers_ KLAMM_GUARDED_BY(mutex_);
  std::array<std::vector<Chunk>, 65> chunks_ KLAMM_GUARDED_BY(mutex_);  ///< by the bit width of their capacity
  std::size_t unused_ KLAMM_GUARDED_BY(mutex_) = 0;                     ///< total size of the free chunks
};

}  // namespace klamm::producer

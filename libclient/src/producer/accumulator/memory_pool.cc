// Enforces buffer.memory and recycles the memory of batches, like Java's BufferPool. Any thread runs it, under one
// lock.
//
// A *chunk* is one block of memory. The *line* holds the waiters in arrival order: blocked threads, and *reservations*,
// which block no thread. A granted reservation can be *offered*: its bytes are then kept for a refused send that the
// application is about to repeat.
//
// Invariants:
// - available_ is the capacity minus the chunks in use and the granted reservations. It can be negative, after
//   overdraw() or after the reuse of a chunk that is larger than requested.
// - Waiters are served in order, so small records cannot starve a large one. Only overdraw() and offers skip the line.
// - A returned chunk is kept for reuse only if the free chunks then fit into the available bytes.
// - Freed memory wakes waiters only in large steps, so each waiter also polls.

#include "producer/accumulator/memory_pool.h"

#include <algorithm>
#include <bit>
#include <iterator>
#include <new>

#include "base/check.h"
#include "base/format.h"
#include "base/platform/pages.h"

namespace klamm::producer {
namespace {

/// Wake waiters once this many bytes, or a sixteenth of the pool, are free. A wakeup costs both threads more than
/// filling a small batch does.
constexpr std::size_t kFreeBytesToWake = std::size_t{512} * 1024;
/// Waiters also poll at this interval, in case the wakeup threshold is never reached.
constexpr Duration kRecheckInterval = Millis(5);
/// How many of the newest free chunks to search for a fit.
constexpr std::ptrdiff_t kMaxChunksSearched = 64;
/// Unused chunks beyond this many bytes give way to chunks of other sizes.
constexpr std::int64_t kSpareBytes = std::int64_t{2} << 20;

}  // namespace

Error noMemoryFor(std::size_t bytes) {
  return {ErrorCode::BufferExhausted,
          formatted("buffer.memory is full: no room for {} bytes within max.block.ms", bytes)};
}

/// Each chunk that was lent keeps the pool alive, so all bytes are back now.
MemoryPool::~MemoryPool() {
  std::size_t kept = 0;
  for (const std::vector<Chunk>& similar : chunks_) {
    for (const Chunk& chunk : similar) kept += chunk.capacity;
  }
  KLAMM_CHECK(kept == unused_);
  KLAMM_CHECK(available_ == static_cast<std::int64_t>(capacity_));
  KLAMM_CHECK(waiters_.empty());
}

MemoryPool::Reservation::Reservation(MemoryPool& pool, std::size_t bytes)
    : pool_(pool), waiter_{static_cast<std::int64_t>(bytes)} {
  KLAMM_CHECK(bytes <= pool_.capacity_);
  const MutexLock lock(pool_.mutex_);
  // Do not overtake a waiter. A closed pool grants nothing.
  if (pool_.waiters_.empty() && !pool_.closed_ && pool_.available_ >= waiter_.bytes) {
    pool_.available_ -= waiter_.bytes;
    waiter_.granted = true;
    return;
  }

  waiter_.since = systemClock().now();
  pool_.waiters_.push_back(&waiter_);
  // The earlier waiters may be in the line only because nothing has woken them yet.
  pool_.grantInOrder();
}

MemoryPool::Reservation::~Reservation() {
  const MutexLock lock(pool_.mutex_);
  if (!waiter_.granted) {
    pool_.withdraw(waiter_);
    return;
  }

  std::erase(pool_.offers_, &waiter_);
  pool_.available_ += waiter_.bytes;
  pool_.grantInOrder();
}

bool MemoryPool::Reservation::isGranted() {
  const MutexLock lock(pool_.mutex_);
  // recycle() may have freed enough without reaching its threshold for a wakeup.
  pool_.grantInOrder();
  return waiter_.granted;
}

void MemoryPool::Reservation::offer(std::size_t minBytes) {
  const MutexLock lock(pool_.mutex_);
  KLAMM_CHECK(waiter_.granted);
  waiter_.minBytes = static_cast<std::int64_t>(minBytes);
  pool_.offers_.push_back(&waiter_);
}

bool MemoryPool::Reservation::isOffered() const {
  const MutexLock lock(pool_.mutex_);
  return std::ranges::find(pool_.offers_, &waiter_) != pool_.offers_.end();
}

Result<record::BatchMemory> MemoryPool::take(std::size_t bytes, TimePoint deadline,
                                             const detail::Interruptible* caller) {
  Chunk chunk;
  {
    const MutexLock lock(mutex_);
    KLAMM_TRY(reserve(bytes, deadline, caller));
    chunk = reuse(bytes);
  }
  return lend(std::move(chunk));
}

record::BatchMemory MemoryPool::overdraw(std::size_t bytes) {
  Chunk chunk;
  {
    const MutexLock lock(mutex_);
    available_ -= static_cast<std::int64_t>(bytes);
    chunk = reuse(bytes);
  }
  return lend(std::move(chunk));
}

Status MemoryPool::reserve(std::size_t bytes, TimePoint deadline, const detail::Interruptible* caller) {
  // This request could never be granted, and would block the whole line until its deadline.
  if (bytes > capacity_) {
    return fail(ErrorCode::MessageTooLarge,
                formatted("The record needs {} bytes; buffer.memory is {}.", bytes, capacity_));
  }

  Waiter self{static_cast<std::int64_t>(bytes)};
  if (closed_) return fail(ErrorCode::Closed, "the producer was closed");
  // A repeated send has already waited in the line for these bytes.
  if (takeOffer(self.bytes)) return {};
  // Free bytes belong to the waiters first.
  if (waiters_.empty() && available_ >= self.bytes) {
    available_ -= self.bytes;
    return {};
  }
  if (deadline == kNoWait) return fail(ErrorCode::BufferExhausted, "buffer.memory is full");

  // Wait in the line. Closing the producer ends the wait (mayWait_). Poll as well, because recycle() wakes nobody for a
  // few bytes.
  CondVar wake;
  self.wake = &wake;
  self.since = systemClock().now();
  waiters_.push_back(&self);
  const auto ended = [&]() KLAMM_REQUIRES(mutex_) { return self.granted || !mayWait_; };
  for (TimePoint now = self.since; !ended() && now < deadline && !isInterrupted(caller); now = systemClock().now()) {
    if (!wake.waitUntil(mutex_, std::min(deadline, now + kRecheckInterval), ended)) grantInOrder();
  }
  if (!ended()) grantInOrder();  // earlier waiters may be queued only because nothing has woken them yet
  if (self.granted) return {};

  withdraw(self);
  if (!mayWait_) return fail(ErrorCode::Closed, "the producer was closed while send() waited for memory");
  return fail(isInterrupted(caller) ? detail::stoppedError() : noMemoryFor(bytes));
}

bool MemoryPool::takeOffer(std::int64_t bytes) {
  const std::int64_t free = std::max<std::int64_t>(available_, 0);
  // The minimum keeps a small record from taking what a large one has waited for. The repeated record may be a little
  // larger than the offer, if free bytes cover the difference.
  const auto suits = [bytes, free](const Waiter* offer) {
    return offer->minBytes <= bytes && bytes <= offer->bytes + free;
  };
  const auto offer = std::ranges::find_if(offers_, suits);
  if (offer == offers_.end()) return false;

  // The reservation must not return its bytes again when it is destroyed.
  available_ += (*offer)->bytes - bytes;
  (*offer)->bytes = 0;
  offers_.erase(offer);
  return true;
}

void MemoryPool::withdraw(const Waiter& waiter) {
  waitTime_ += systemClock().now() - waiter.since;
  waiters_.erase(std::find(waiters_.begin(), waiters_.end(), &waiter));
  grantInOrder();  // the next waiter may need less
}

MemoryPool::Chunk MemoryPool::reuse(std::size_t bytes) noexcept {
  isIdle_ = false;
  // Take the newest chunk that fits, since it is the most likely to be in the CPU caches.
  std::vector<Chunk>& similar = chunks_[static_cast<std::size_t>(std::bit_width(bytes))];
  const auto end = std::next(similar.rbegin(), std::min(std::ssize(similar), kMaxChunksSearched));
  const auto last =
      std::find_if(similar.rbegin(), end, [bytes](const Chunk& spare) { return spare.capacity >= bytes; });
  if (last == end) {
    makeRoom(bytes);
    return {.capacity = bytes};
  }

  Chunk chunk = std::move(*last);
  similar.erase(std::next(last).base());
  KLAMM_CHECK(chunk.capacity <= unused_);
  unused_ -= chunk.capacity;
  // Count the whole chunk, because recycle() returns all of it.
  available_ -= static_cast<std::int64_t>(chunk.capacity - bytes);
  return chunk;
}

record::BatchMemory MemoryPool::lend(Chunk chunk) {
  try {
    if (chunk.bytes == nullptr) chunk.bytes.reset(new std::byte[chunk.capacity]);
  } catch (const std::bad_alloc&) {
    // The bytes are counted already, and the pool would lose them permanently.
    recycle(nullptr, chunk.capacity);
    throw;
  }

  auto giveBack = [pool = shared_from_this(), capacity = chunk.capacity](std::byte* used) noexcept {
    pool->recycle(used, capacity);
  };
  return {std::shared_ptr<std::byte>(chunk.bytes.release(), std::move(giveBack)), chunk.capacity};
}

void MemoryPool::freeSpares() noexcept {
  decltype(chunks_) spares;
  {
    const MutexLock lock(mutex_);
    isIdle_ = true;
    spares.swap(chunks_);
    unused_ = 0;
  }
  for (const std::vector<Chunk>& similar : spares) {
    for (const Chunk& chunk : similar) platform::discardPages(chunk.bytes.get(), chunk.capacity);
  }
}

void MemoryPool::close() {
  {
    const MutexLock lock(mutex_);
    closed_ = true;
  }
  endWaits();
}

void MemoryPool::endWaits() {
  const MutexLock lock(mutex_);
  mayWait_ = false;
  for (Waiter* waiter : waiters_) {
    if (waiter->wake != nullptr) waiter->wake->notifyAll();
  }
}

std::int64_t MemoryPool::available() const {
  const MutexLock lock(mutex_);
  return available_;
}

std::size_t MemoryPool::unused() const {
  const MutexLock lock(mutex_);
  return unused_;
}

std::size_t MemoryPool::waiting() const {
  const MutexLock lock(mutex_);
  return waiters_.size();
}

Duration MemoryPool::waitTime() const {
  const MutexLock lock(mutex_);
  const TimePoint now = systemClock().now();
  Duration total = waitTime_;
  for (const Waiter* waiter : waiters_) total += now - waiter->since;
  return total;
}

std::optional<TimePoint> MemoryPool::waitingSince() const {
  const MutexLock lock(mutex_);
  return waiters_.empty() ? std::nullopt : std::optional(waiters_.front()->since);
}

void MemoryPool::recycle(std::byte* bytes, std::size_t capacity) noexcept {
  Chunk chunk{std::unique_ptr<std::byte[]>(bytes), capacity};
  const MutexLock lock(mutex_);
  available_ += static_cast<std::int64_t>(capacity);
  KLAMM_CHECK(available_ <= static_cast<std::int64_t>(capacity_));

  // Used and cached memory together must not exceed buffer.memory. A failed allocation has no chunk to keep, and a
  // closed pool needs none.
  const bool keeps = bytes != nullptr && !closed_ && static_cast<std::int64_t>(unused_ + capacity) <= available_;
  if (available_ >= static_cast<std::int64_t>(std::min(kFreeBytesToWake, capacity_ / 16))) grantInOrder();
  // An idle producer has freed its spare chunks, and nothing would free one that comes back later.
  if (!keeps || isIdle_) return;
  try {
    chunks_[static_cast<std::size_t>(std::bit_width(capacity))].push_back(std::move(chunk));
    unused_ += capacity;
  } catch (const std::bad_alloc&) {  // free the chunk instead
  }
}

void MemoryPool::makeRoom(std::size_t bytes) noexcept {
  // No free chunk had the right size. Free about as much as is about to be allocated, or chunks of sizes that are no
  // longer needed would pile up. A small stock may stay, but never more than the available bytes.
  const std::int64_t kept = std::min(
      available_, std::max(kSpareBytes, static_cast<std::int64_t>(unused_) - static_cast<std::int64_t>(bytes)));
  const auto isOver = [&]() KLAMM_REQUIRES(mutex_) { return static_cast<std::int64_t>(unused_) > kept; };
  for (auto similar = chunks_.rbegin(); similar != chunks_.rend() && isOver(); ++similar) {
    while (!similar->empty() && isOver()) {
      unused_ -= similar->back().capacity;
      similar->pop_back();
    }
  }
}

void MemoryPool::grantInOrder() {
  // Stop at the first waiter that does not fit, even if a later one would. After close(), all waiters must fail.
  while (!waiters_.empty() && !closed_ && waiters_.front()->bytes <= available_) {
    Waiter* first = waiters_.front();
    waiters_.pop_front();
    available_ -= first->bytes;
    first->granted = true;
    waitTime_ += systemClock().now() - first->since;
    // A reservation has no thread to wake. Its owner polls isGranted().
    if (first->wake != nullptr) first->wake->notifyAll();
  }
}

}  // namespace klamm::producer

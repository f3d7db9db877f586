#pragma once
// What a SendFuture shares with its record and with its producer.

#include <klamm/send_future.h>

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>

#include "base/clock.h"
#include "base/logging.h"
#include "base/mutex.h"
#include "base/process.h"

namespace klamm::producer {

struct BatchQueue;

/// Connects futures to their producer, which they may outlive. Does nothing in a forked child. Threading: any thread.
class FutureLink {
 public:
  /// The minimum time between two lines about unread failures.
  static constexpr Millis kLogPause{10'000};

  /// `wakeSender` must not throw or block. If it is null, a waiting thread leaves its batch alone.
  FutureLink(Log log, std::function<void()> wakeSender) : log_(std::move(log)), wakeSender_(std::move(wakeSender)) {}

  /// Notes that a thread waits for the batch with this number, if that is still open.
  void awaitBatch(BatchQueue& queue, std::uint64_t batchNumber) KLAMM_EXCLUDES(mutex_);
  void logUnread(std::string_view topic, const Error& error, TimePoint now) noexcept KLAMM_EXCLUDES(mutex_);
  /// After this returns, nothing uses the producer's queues, `wakeSender` or the log sink.
  void detach() noexcept KLAMM_EXCLUDES(mutex_);

 private:
  void logOmitted() KLAMM_REQUIRES(mutex_);

  const OwningProcess owningProcess_;
  Mutex mutex_;
  Log log_ KLAMM_GUARDED_BY(mutex_);
  std::function<void()> wakeSender_ KLAMM_GUARDED_BY(mutex_);
  bool isDetached_ KLAMM_GUARDED_BY(mutex_) = false;
  TimePoint quietUntil_ KLAMM_GUARDED_BY(mutex_) = TimePoint::min();
  std::int64_t omitted_ KLAMM_GUARDED_BY(mutex_) = 0;
};

}  // namespace klamm::producer

namespace klamm::detail {

/// One record's result. The future and the record's callback own it, and the last of them logs an unread failure.
/// Threading: the sending thread calls the setters before it returns the future. Any thread may call the rest.
class SendState {
 public:
  ~SendState();

  void setProducer(std::shared_ptr<producer::FutureLink> link) noexcept { link_ = std::move(link); }
  void setBatch(producer::BatchQueue& queue, std::uint64_t batchNumber) noexcept {
    queue_ = &queue;
    batchNumber_ = batchNumber;
  }

  void complete(const RecordMetadata& sent, const Error& error) noexcept KLAMM_EXCLUDES(mutex_);
  /// Fails the future of a callback that never ran. Logs nothing, because send() has thrown.
  void abandon() noexcept;
  [[nodiscard]] bool isReady() const noexcept { return isReady_.load(std::memory_order_acquire); }
  /// Returns false on timeout, or if the caller is interrupted.
  bool waitUntil(TimePoint deadline, const Interruptible* caller = nullptr) KLAMM_EXCLUDES(mutex_);
  /// Requires isReady().
  [[nodiscard]] Result<RecordMetadata> read();

 private:
  std::shared_ptr<producer::FutureLink> link_;  ///< null until setProducer()
  producer::BatchQueue* queue_ = nullptr;
  std::uint64_t batchNumber_ = 0;
  std::atomic<bool> wasAwaited_ = false;
  std::atomic<bool> isReady_ = false;
  bool isReported_ = false;
  RecordMetadata sent_;
  Error error_;
  Mutex mutex_;
  /// Created by the first thread that blocks, because it allocates.
  std::optional<CondVar> completed_ KLAMM_GUARDED_BY(mutex_);
};

}  // namespace klamm::detail

#pragma once
// The queue of delivery reports.

#include <klamm.h>
#include <klamm/record.h>

#include <atomic>
#include <cstddef>
#include <deque>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/mutex.h"
#include "base/ready_signal.h"
#include "error.h"
#include "handle.h"

/// Implements klamm_deliveries_t: the rows and the data they point to. Threading: one thread at a time.
struct klamm_deliveries : klamm::c::Handle<klamm::c::HandleKind::Deliveries> {
  std::vector<klamm_delivery_t> rows = {};
  std::deque<klamm_error> errors = {};  // a deque keeps addresses stable
  std::set<std::string, std::less<>> topics = {};
  std::size_t read = 0;

  /// Adds a copy of a row whose topic is `topic`.
  void add(klamm_delivery_t row, std::string_view topic, const klamm::Error& error);
};

namespace klamm::c {

/// Returns a delivery report without its topic and error object.
[[nodiscard]] inline klamm_delivery_t deliveryOf(const RecordMetadata& sent, const Error& error, void* user) noexcept {
  return {.struct_size = sizeof(klamm_delivery_t),
          .user = user,
          .topic = nullptr,
          .offset = sent.offset,
          .timestamp = sent.timestamp,
          .error = nullptr,
          .error_code = static_cast<std::int32_t>(error.code()),
          .partition = sent.partition};
}

/// Holds delivery reports until they are taken. Each send reserves a slot first, which bounds the queue.
/// Threading: any thread.
class DeliveryQueue {
 public:
  explicit DeliveryQueue(std::size_t limit) : limit_(limit), filling_(std::make_unique<klamm_deliveries>()) {}

  /// Reserves a slot, or returns false at the limit. Follow a successful call with releaseSlot() or push().
  [[nodiscard]] bool reserveSlot() noexcept;
  void releaseSlot() noexcept;
  void push(const RecordMetadata& sent, const Error& error, void* user) noexcept;
  /// Waits for reports and takes them all. The result is empty on timeout, and null once closed and drained.
  [[nodiscard]] std::unique_ptr<klamm_deliveries> take(TimePoint deadline);
  /// Ends current and future waits in take() once all pending sends have their reports.
  void close() noexcept;
  [[nodiscard]] bool isClosed() noexcept;
  /// Returns a descriptor that is readable while there are reports to take.
  [[nodiscard]] int readyDescriptor();

 private:
  [[nodiscard]] bool isEmpty() const noexcept KLAMM_REQUIRES(mutex_) { return filling_->rows.empty() && lost_ == 0; }
  [[nodiscard]] bool isFinished() const noexcept KLAMM_REQUIRES(mutex_) { return closed_ && reserved_.load() == 0; }
  void release(std::size_t count) noexcept KLAMM_REQUIRES(mutex_);
  void updateReady() noexcept KLAMM_REQUIRES(mutex_);

  const std::size_t limit_;
  std::atomic<std::size_t> reserved_ = 0;
  Mutex mutex_;
  CondVar arrived_;
  std::optional<ReadySignal> ready_ KLAMM_GUARDED_BY(mutex_);
  bool closed_ KLAMM_GUARDED_BY(mutex_) = false;
  std::size_t waiting_ KLAMM_GUARDED_BY(mutex_) = 0;  // threads in take()
  std::size_t lost_ KLAMM_GUARDED_BY(mutex_) = 0;     // reports dropped for lack of memory
  std::unique_ptr<klamm_deliveries> filling_ KLAMM_GUARDED_BY(mutex_);
};

}  // namespace klamm::c

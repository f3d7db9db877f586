#pragma once

#include <klamm.h>
#include <klamm/detail/consumer_backend.h>

#include <cstdint>
#include <memory>

#include "base/logging.h"
#include "error.h"
#include "handle.h"
#include "partitions.h"
#include "records.h"
#include "timeout.h"

/// Implements klamm_consumer_t. Threading: as ConsumerBackend.
struct klamm_consumer : klamm::c::Handle<klamm::c::HandleKind::Consumer> {
  int callbackDepth = 0;               // used only by the calling thread
  std::uint64_t interruptedCalls = 0;  // counts the results KLAMM_WAKEUP, on that thread too
  klamm::Log log = {};
  std::unique_ptr<klamm::detail::ConsumerBackend> backend = {};
};

namespace klamm::c {

/// Marks a consumer as being inside a callback.
class CallbackScope {
 public:
  template <class Consumer>
  explicit CallbackScope(Consumer& consumer) noexcept : depth_(consumer.callbackDepth) {
    ++depth_;
  }
  ~CallbackScope() { --depth_; }
  CallbackScope(const CallbackScope&) = delete;
  CallbackScope& operator=(const CallbackScope&) = delete;

 private:
  int& depth_;
};

[[nodiscard]] inline detail::ConsumerBackend::ApiTimeout timeoutOf(std::int64_t milliseconds) {
  if (milliseconds == KLAMM_DEFAULT_TIMEOUT) return std::nullopt;
  return millis(milliseconds);
}

/// Implements the poll of both kinds of consumer.
template <class Consumer>
[[nodiscard]] std::int32_t pollRecords(Consumer* consumer, std::int64_t timeout, klamm_records_t** records,
                                       klamm_error_t** error) {
  return guarded(consumer, error, [&]() -> Status {
    if (records == nullptr) return illegalArgument("the output pointer for the records is NULL");
    auto polled = std::make_unique<klamm_records>();
    KLAMM_TRY(consumer->backend->poll(millis(timeout), polled->result));
    *records = polled.release();
    return {};
  });
}

/// Converts the result of `get()` to a klamm_partitions_t.
template <class Get>
[[nodiscard]] std::int32_t outputList(klamm_consumer_t* consumer, klamm_partitions_t** out, klamm_error_t** error,
                                      Get&& get) noexcept {
  return guarded(consumer, error, [&]() -> Status {
    if (out == nullptr) return illegalArgument("the output pointer for the list is NULL");
    KLAMM_TRY_ASSIGN(const auto result, get());
    *out = listOf(result).release();
    return {};
  });
}

}  // namespace klamm::c

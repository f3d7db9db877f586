#pragma once
// A range of a topic without templates or exceptions. RecordRange and the C API build on it.

#include <klamm/bytes.h>
#include <klamm/detail/consumer_backend.h>
#include <klamm/detail/export.h>
#include <klamm/detail/poll_result.h>
#include <klamm/range_options.h>
#include <klamm/result.h>

#include <atomic>
#include <memory>
#include <stop_token>
#include <string>

namespace klamm::detail {

/// See RecordRange. Its destructor does not use the consumer. Threading: the consumer's thread.
class KLAMM_EXPORT RangeBackend {
 public:
  virtual ~RangeBackend() = default;
  /// Works like ConsumerBackend::poll(), but decodes and returns only the records of the range. It also ends when the
  /// range is complete. The first call replaces the consumer's assignment.
  virtual Status poll(Millis timeout, SharedResult& out, const PollOptions& options = {}) = 0;
  /// Returns true once a poll without records has found that none is left.
  [[nodiscard]] virtual bool isComplete() const noexcept = 0;

  /// Is true while the consumer's wakeup() is pending. A loop can afford to read it for each record.
  [[nodiscard]] virtual const std::atomic<bool>& wakeupFlag() const noexcept = 0;
  /// Fails with Wakeup after a stop request or a wakeup().
  virtual Status takeInterruption(const std::stop_token& stop) = 0;
};

/// Creates the backend. Fails if the options are invalid, or if the consumer subscribes or commits automatically.
[[nodiscard]] KLAMM_EXPORT Result<std::unique_ptr<RangeBackend>> makeRangeBackend(ConsumerBackend& consumer,
                                                                                  std::string topic,
                                                                                  const RangeOptions& options);

}  // namespace klamm::detail

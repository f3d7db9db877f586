#pragma once
// Learns how large a topic's batches may grow when batch.size is not set.

#include <atomic>
#include <cstddef>
#include <cstdint>

#include "base/clock.h"
#include "producer/settings.h"

namespace klamm::producer {

/// A producer cannot ask for a topic's max.message.bytes without another permission, or for the speed of its link. It
/// finds both by trying: each prompt acknowledgement allows a batch of four times that size.
///
///     64 KiB accepted --> 256 KiB accepted --> 1 MB too large --> 256 KiB for the next ten minutes
///
/// All sizes are bytes before compression.
/// Threading: any thread may call ceiling(). The other methods require the sender's lock.
class BatchLimit {
 public:
  /// How long a rejection is remembered. The topic's limit may be raised meanwhile.
  static constexpr Duration kMemory = std::chrono::minutes(10);

  /// Returns the size above which the topic is expected to reject a batch.
  [[nodiscard]] std::size_t ceiling() const noexcept { return ceiling_.load(std::memory_order_relaxed); }
  /// Returns the size of the largest batch that may be sent now.
  [[nodiscard]] std::size_t allowed() const noexcept;
  /// Returns true if the topic has accepted a batch of this size.
  [[nodiscard]] bool isProven(std::size_t size) const noexcept { return size <= accepted_; }

  /// Records an acknowledgement. `share` is the part of request.timeout.ms that it took.
  void onAccepted(std::size_t size, double share, TimePoint now) noexcept;
  /// Records that a batch of several records was too large.
  void onRejected(std::size_t size, TimePoint now) noexcept;
  /// Records that a request timed out, perhaps because the link is too slow for its size.
  void onTimeout() noexcept { prompt_ = 0; }

 private:
  static constexpr std::size_t kBase = ProducerSettings::kDefaultBatchSize;

  std::atomic<std::size_t> ceiling_ = SIZE_MAX;
  std::size_t accepted_ = 0;    ///< the largest batch that was accepted
  std::size_t prompt_ = kBase;  ///< the largest batch that was accepted promptly
  TimePoint forgetAt_ = TimePoint::max();
};

}  // namespace klamm::producer

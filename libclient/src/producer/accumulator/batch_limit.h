#pragma once
// Learns how large a topic's batches may grow when batch.size is not set.

#include <atomic>
#include <cstddef>
#include <cstdint>

#include "base/clock.h"
#include "producer/settings.h"

namespace klamm::producer {

/// A producer cannot ask for a topic's max.message.bytes without another permission. It finds the limit by trying: each
/// acknowledgement allows a batch of four times that size. RequestLimit does the same for the link to a broker.
///
///     64 KiB accepted --> 256 KiB accepted --> 1 MB too large --> 256 KiB for the next ten minutes
///
/// All sizes are bytes before compression.
/// Threading: any thread may call ceiling(). The other methods require the sender's lock.
class BatchLimit {
 public:
  /// How long a rejection is remembered. The topic's limit may be raised meanwhile.
  static constexpr Duration kForgetAfter = std::chrono::minutes(10);

  /// Returns the size above which the topic is expected to reject a batch.
  [[nodiscard]] std::size_t ceiling() const noexcept { return ceiling_.load(std::memory_order_relaxed); }
  /// Returns the size of the largest batch that may be sent now.
  [[nodiscard]] std::size_t allowed() const noexcept;
  /// Returns true if the topic has accepted a batch of this size.
  [[nodiscard]] bool isProven(std::size_t size) const noexcept { return size <= accepted_; }

  /// Records an acknowledgement.
  void onAccepted(std::size_t size, TimePoint now) noexcept;
  /// Records that a batch of several records was too large.
  void onRejected(std::size_t size, TimePoint now) noexcept;

 private:
  static constexpr std::size_t kBase = ProducerSettings::kDefaultBatchSize;

  std::atomic<std::size_t> ceiling_ = SIZE_MAX;
  std::size_t accepted_ = 0;  ///< the largest batch that was accepted
  TimePoint forgetAt_ = TimePoint::max();
};

}  // namespace klamm::producer

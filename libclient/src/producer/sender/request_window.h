#pragma once
// Limits the number of small requests in flight.

#include <cstddef>

#include "base/clock.h"

namespace klamm::producer {

/// A broker handles a connection's requests one at a time, so requests beyond the network's capacity only queue there.
/// A batch that waits in the client instead collects more records. This gives fewer requests and lower latency.
///
///     1 in flight:   |------- alone -------|
///     3 in flight:   |------- alone -------|--- waits for the others ---|      3 × (1 − alone / this one) wait there
///
/// As in TCP Vegas, the window shrinks when many requests queue at the broker and grows when few do. On a high-latency
/// link it reaches max.in.flight.requests.per.connection. It periodically drops to one to remeasure the latency, then
/// tries two. Threading: one thread at a time.
class RequestWindow {
 public:
  static constexpr std::size_t kSmall = 16 * 1024;

  /// Other requests are neither delayed nor measured, because their transfer time distorts the latency. A request with
  /// many tiny batches is small too: they cost both sides more memory and time than their records do.
  [[nodiscard]] static constexpr bool isSmall(std::size_t bytes, std::size_t batches) noexcept {
    constexpr std::size_t kTinyBatch = 512;
    return bytes < kSmall || bytes < batches * kTinyBatch;
  }

  explicit RequestWindow(std::size_t maxSize) noexcept : size_(maxSize), maxSize_(maxSize) {}

  /// Returns how many small requests may be in flight.
  [[nodiscard]] std::size_t size() const noexcept { return size_; }
  /// Records a small request's latency. `inFlight` is the number in flight when it was sent, including itself.
  void onResponse(Duration latency, std::size_t inFlight) noexcept;

 private:
  void resize(std::size_t size) noexcept;

  std::size_t size_;
  std::size_t maxSize_;
  double baseLatency_ = 0;  ///< average latency with nothing else in flight; 0 until measured
  double waiting_ = 0;      ///< average number of requests queued at the broker at this size
  int samples_ = 0;         ///< samples taken since the window size changed
};

}  // namespace klamm::producer

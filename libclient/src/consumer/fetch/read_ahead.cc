// Sizes a consumer's requests and its buffer from the application's rate and the round trip. It runs on the I/O thread.
// Java's consumer always asks each broker for fetch.max.bytes.

#include "consumer/fetch/read_ahead.h"

#include <algorithm>
#include <chrono>
#include <cmath>
#include <cstdint>

namespace klamm::consumer {
namespace {

using Seconds = std::chrono::duration<double>;

/// A connection is idle for one round trip between two responses, so it then transfers for seven eighths of the time.
constexpr int kRoundTrips = 8;
/// The rate is an average over at least this time, because the application takes a whole response at once.
constexpr Duration kShortestAverage = std::chrono::milliseconds(20);
/// After a shorter absence, the application has probably just waited for a processor.
constexpr Duration kShortestAbsence = std::chrono::milliseconds(20);
constexpr Duration kBurstMemory = std::chrono::seconds(10);
/// The broker visits all partitions of a request, which must not cost more than their records.
constexpr std::size_t kBytesPerPartition = std::size_t{16} * 1024;

}  // namespace

void ReadAhead::update(Buffered buffered, Duration roundTrip, TimePoint now) noexcept {
  if (now <= updatedAt_) return;
  const Seconds elapsed = now - updatedAt_;
  const std::size_t left = buffered.readable + buffered.paused;
  const auto taken = static_cast<double>(expected_ - std::min(expected_, left));
  const Duration horizon = kRoundTrips * roundTrip;

  const double weight = -std::expm1(-elapsed / std::max(horizon, kShortestAverage));
  rate_ += (taken / elapsed.count() - rate_) * weight;
  burst_ *= std::exp(-elapsed / kBurstMemory);
  if (buffered.readable == 0 && fullSince_ && now - *fullSince_ >= kShortestAbsence) burst_ = std::max(burst_, taken);

  const double need = std::max(rate_ * Seconds(horizon).count(), burst_);
  need_ = static_cast<std::size_t>(std::clamp<double>(need, kUnit, INT32_MAX));
  fullSince_ = buffered.readable > limit() ? fullSince_.value_or(now) : std::optional<TimePoint>();
  expected_ = left;
  updatedAt_ = now;
}

/// Many partitions make the responses large. With less than those buffered, the application would wait for the next.
std::size_t ReadAhead::limit() const noexcept { return std::max(2 * need_, partitions_ * kBytesPerPartition); }

std::size_t ReadAhead::nextRequestSize(std::size_t partitions, std::size_t sharers, std::size_t lanes) noexcept {
  const std::size_t share = std::max(need_ / std::max(sharers, lanes), partitions * kBytesPerPartition);
  // Apache Kafka cuts off a batch at the limit, so whole units waste the least. The lanes of a broker share the first.
  const std::size_t unit = std::clamp(share, kUnit / lanes, kUnit);
  // A broker fills a response with one partition after another, and the last gets only the rest, but loses its turn.
  // With a constant size, that could be the same partition every time.
  const std::size_t variation = partitions > 1 && coin_() > std::minstd_rand::max() / 2 ? 1 : 0;
  return (std::max<std::size_t>(share / unit, 1) + variation) * unit;
}

}  // namespace klamm::consumer

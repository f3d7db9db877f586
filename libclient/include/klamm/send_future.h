#pragma once
// The result of a send() without a callback.

#include <klamm/detail/cxx23.h>

#include <klamm/detail/export.h>
#include <klamm/detail/producer_backend.h>
#include <klamm/record.h>
#include <klamm/result.h>

#include <chrono>
#include <future>
#include <memory>
#include <stop_token>

namespace klamm {

template <class K, class V>
class Producer;

/// Gives the result of one record. Works like std::future<RecordMetadata>, with two additions:
/// - If linger.ms is not set, a thread that blocks here ends the lingering of the record's batch. Threads that wait at
///   the same time still share requests.
/// - If the record fails and you destroy the future without reading it, the producer logs the failure, at most one
///   line in 10 seconds. A record of a transaction is not logged, because its failure fails the commit.
///
/// A future may outlive its producer. Its failure then goes to standard error, because the log sink may be gone. Do not
/// block on a future in one of the producer's callbacks: the result could never arrive.
///
/// Threading: one thread at a time, except that several may wait.
class KLAMM_EXPORT SendFuture {
 public:
  SendFuture() noexcept = default;
  SendFuture(SendFuture&&) noexcept = default;
  SendFuture& operator=(SendFuture&&) noexcept = default;
  /// Does not wait, and does not cancel the record.
  ~SendFuture() = default;

  /// Returns false for a default-constructed future, after a move, and after get() or result(). The other methods then
  /// throw IllegalStateException.
  [[nodiscard]] bool valid() const noexcept { return state_ != nullptr; }

  /// Blocks like wait(). Then returns the record's metadata or throws its error.
  RecordMetadata get(const std::stop_token& stop = {});

  /// Like get(), but returns the error instead of throwing it. The result is a std::expected.
  [[nodiscard]] Result<RecordMetadata> result(const std::stop_token& stop = {});

  /// Blocks until the record has succeeded or failed, for up to delivery.timeout.ms. A stop request ends the wait
  /// with WakeupException. The future then stays valid, also in get() and result(), and the record may still be sent.
  void wait(const std::stop_token& stop = {}) const;

  /// Like wait(), but returns std::future_status::timeout after `timeout`. With a timeout of 0 it only checks, and the
  /// batch keeps lingering.
  template <class Rep, class Period>
  std::future_status wait_for(const std::chrono::duration<Rep, Period>& timeout) const {
    return waitForSeconds(std::chrono::duration<double>(timeout).count());
  }
  template <class Clock, class Duration>
  std::future_status wait_until(const std::chrono::time_point<Clock, Duration>& deadline) const {
    return wait_for(std::chrono::duration<double>(deadline.time_since_epoch()) - Clock::now().time_since_epoch());
  }

 private:
  template <class K, class V>
  friend class Producer;

  /// Makes this future valid, and returns the callback that completes it.
  [[nodiscard]] SendCallback start();
  [[nodiscard]] detail::SendState& state() const;
  [[nodiscard]] std::future_status waitForSeconds(double seconds) const;

  std::shared_ptr<detail::SendState> state_;
};

}  // namespace klamm

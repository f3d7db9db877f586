#pragma once
// Requests that are being written, or are waiting for a response.

#include <cstdint>
#include <deque>
#include <memory>
#include <vector>

#include "base/clock.h"
#include "base/result.h"
#include "client/network/call.h"

namespace klamm::client {

/// A queue, because a broker answers one connection strictly in order. Threading: one at a time.
class InFlightRequests {
 public:
  struct Request {
    std::int32_t correlationId = 0;
    std::int16_t version = 0;
    TimePoint stalledAt = {};  ///< when the connection counts as stalled if there is no response
    std::unique_ptr<Call> call = {};
    bool anyNode = false;  ///< any broker could have served it
    TimePoint sentAt = {};
  };

  void push(Request request) { requests_.push_back(std::move(request)); }
  /// Removes and returns the oldest request. Fails if its correlation id does not match.
  [[nodiscard]] Result<Request> takeMatching(std::int32_t correlationId);
  /// Returns the request that a response with this id would answer, or null.
  [[nodiscard]] const Request* awaiting(std::int32_t correlationId) const noexcept;
  [[nodiscard]] const Request* oldest() const noexcept { return requests_.empty() ? nullptr : &requests_.front(); }
  [[nodiscard]] bool contains(std::int32_t correlationId) const noexcept;
  /// Returns true if the newest request expects no response. Such a request stays only until it is written.
  [[nodiscard]] bool awaitsWrite() const noexcept {
    return !requests_.empty() && !requests_.back().call->options().expectsResponse;
  }
  /// Removes and returns that request's call. Requires awaitsWrite().
  [[nodiscard]] std::unique_ptr<Call> takeWritten() noexcept;
  [[nodiscard]] std::size_t size() const noexcept { return requests_.size(); }
  [[nodiscard]] bool isStalled(TimePoint now) const noexcept;
  /// Returns the next time at which the connection stalls or a call's deadline passes, or TimePoint::max().
  [[nodiscard]] TimePoint nextExpiry() const noexcept;
  /// Returns the calls whose deadline has passed. Their requests stay in flight, and the responses are discarded.
  [[nodiscard]] std::vector<std::unique_ptr<Call>> abandonExpired(TimePoint now);
  /// Like abandonExpired(), for the calls that any broker can serve.
  [[nodiscard]] std::vector<std::unique_ptr<Call>> abandonAnyNodeCalls();
  /// Adds a throttle time, during which the broker does not read, to the timeout of every request.
  void extendTimeouts(Duration time) noexcept;
  /// Gives every request its full timeout again.
  void restartTimeouts(TimePoint now) noexcept;
  /// Removes and returns the oldest call, or null if there is none.
  [[nodiscard]] std::unique_ptr<Call> takeOldest() noexcept;
  [[nodiscard]] std::deque<Request> takeAll() { return std::exchange(requests_, {}); }

 private:
  std::deque<Request> requests_;
};

}  // namespace klamm::client

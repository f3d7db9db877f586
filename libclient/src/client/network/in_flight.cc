#include "client/network/in_flight.h"

#include <algorithm>

#include "base/check.h"
#include "base/format.h"

namespace klamm::client {
namespace {

/// Takes the place of a call whose caller has stopped waiting.
class AbandonedCall final : public Call {
 public:
  explicit AbandonedCall(const Call& call)
      : Call(call.key(), {}, {.timeout = call.options().timeout, .expectsResponse = call.options().expectsResponse}) {}
  [[nodiscard]] Result<BufferChain> encode(std::int16_t, std::int32_t, const ClientId&) override {
    return klamm::fail(ErrorCode::Cancelled);
  }
  [[nodiscard]] Outcome decode(const Buffer&, std::int16_t) override { return {}; }
  void complete() override {}
  void fail(Error) override {}
};

std::unique_ptr<Call> abandon(InFlightRequests::Request& request) {
  request.anyNode = false;
  return std::exchange(request.call, makeDerived<Call, AbandonedCall>(*request.call));
}

}  // namespace

Result<InFlightRequests::Request> InFlightRequests::takeMatching(std::int32_t correlationId) {
  if (requests_.empty()) {
    return fail(ErrorCode::MalformedResponse, formatted("unexpected response with correlation id {}", correlationId));
  }
  if (requests_.front().correlationId != correlationId) {
    return fail(ErrorCode::MalformedResponse, formatted("a response has correlation id {}, expected {}", correlationId,
                                                        requests_.front().correlationId));
  }
  Request first = std::move(requests_.front());
  requests_.pop_front();
  return first;
}

const InFlightRequests::Request* InFlightRequests::awaiting(std::int32_t correlationId) const noexcept {
  return requests_.empty() || requests_.front().correlationId != correlationId ? nullptr : &requests_.front();
}

bool InFlightRequests::contains(std::int32_t correlationId) const noexcept {
  return std::ranges::find(requests_, correlationId, &Request::correlationId) != requests_.end();
}

std::unique_ptr<Call> InFlightRequests::takeWritten() noexcept {
  KLAMM_CHECK(awaitsWrite());
  std::unique_ptr<Call> call = std::move(requests_.back().call);
  requests_.pop_back();
  return call;
}

std::unique_ptr<Call> InFlightRequests::takeOldest() noexcept {
  if (requests_.empty()) return nullptr;
  std::unique_ptr<Call> call = std::move(requests_.front().call);
  requests_.pop_front();
  return call;
}

bool InFlightRequests::isStalled(TimePoint now) const noexcept {
  return std::any_of(requests_.begin(), requests_.end(),
                     [now](const Request& request) { return request.stalledAt <= now; });
}

TimePoint InFlightRequests::nextExpiry() const noexcept {
  TimePoint next = TimePoint::max();
  for (const Request& request : requests_) next = std::min({next, request.stalledAt, request.call->options().deadline});
  return next;
}

std::vector<std::unique_ptr<Call>> InFlightRequests::abandonExpired(TimePoint now) {
  std::vector<std::unique_ptr<Call>> expired;
  for (Request& request : requests_) {
    if (request.call->options().deadline <= now) expired.push_back(abandon(request));
  }
  return expired;
}

std::vector<std::unique_ptr<Call>> InFlightRequests::abandonAnyNodeCalls() {
  std::vector<std::unique_ptr<Call>> calls;
  calls.reserve(requests_.size());
  for (Request& request : requests_) {
    if (request.anyNode) calls.push_back(abandon(request));
  }
  return calls;
}

void InFlightRequests::extendTimeouts(Duration time) noexcept {
  for (Request& request : requests_) request.stalledAt += time;
}

void InFlightRequests::restartTimeouts(TimePoint now) noexcept {
  for (Request& request : requests_) request.stalledAt = now + request.call->options().timeout;
}

}  // namespace klamm::client

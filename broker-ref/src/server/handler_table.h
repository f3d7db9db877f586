#pragma once
// The table of served APIs, used both to dispatch requests and to build the ApiVersions response.

#include <algorithm>
#include <cstdint>
#include <memory>
#include <span>

#include "base/buffer.h"
#include "base/inline_function.h"
#include "base/result.h"
#include "protocol/api_table.h"
#include "protocol/codec.h"
#include "server/request_context.h"

namespace klamm::broker {
struct BrokerContext;
}

namespace klamm::broker::server {

/// Receives the response to one request. Exactly one of respond(), skipResponse() and close() is called.
/// Threading: any thread; the connection's loop does the work.
class ResponseTarget {
 public:
  virtual ~ResponseTarget() = default;
  virtual void respond(protocol::ConstMessage body, std::int16_t version) = 0;
  /// Like respond(), but may move from `body`.
  virtual void adopt(protocol::MutableMessage body, std::int16_t version) {
    respond({body.object, body.info}, version);
  }
  /// Completes a request that has no response (Produce with acks=0), so that the next one can be served.
  virtual void skipResponse() = 0;
  virtual void close(Error reason) = 0;
  /// Calls `ended` at most once if the client closes its side before the response. A waiting handler should then
  /// respond with what it has, which a half-closed client can still read. Threading: the loop.
  virtual void whenClientEnds(InlineFunction<void(), 64> ended) { (void)ended; }
  /// Lets the connection's next Produce begin. Call it once this request has appended its records and is only waiting
  /// for the followers. Threading: the loop.
  virtual void admitNextProduce() {}
  /// Stops reading the connection for this long (KIP-219).
  virtual void throttle(Millis) {}
  /// Returns the throttle time that the request quota adds to the response.
  [[nodiscard]] virtual Millis requestThrottle() const { return {}; }
};

/// Owns a ResponseTarget. If destroyed without a response, it closes the connection so that the client retries instead
/// of waiting forever. Move-only.
class ResponseSlot {
 public:
  explicit ResponseSlot(std::shared_ptr<ResponseTarget> target) noexcept : target_(std::move(target)) {}
  ResponseSlot(ResponseSlot&&) noexcept = default;
  ResponseSlot& operator=(ResponseSlot&& other) noexcept {
    if (this != &other) {
      drop();
      target_ = std::move(other.target_);
    }
    return *this;
  }
  ~ResponseSlot() { drop(); }

  void respond(protocol::ConstMessage response, std::int16_t version) {
    if (const auto target = std::move(target_)) target->respond(response, version);
  }
  template <class Response>
  void respond(const Response& response, std::int16_t version) {
    respond(protocol::asMessage(response), version);
  }
  template <class Response>
  void respondByMove(Response& response, std::int16_t version) {
    if (const auto target = std::move(target_)) target->adopt({&response, &Response::kInfo}, version);
  }
  void skipResponse() {
    if (const auto target = std::move(target_)) target->skipResponse();
  }
  void close(Error reason) {
    if (const auto target = std::move(target_)) target->close(std::move(reason));
  }
  void whenClientEnds(InlineFunction<void(), 64> ended) {
    if (target_) target_->whenClientEnds(std::move(ended));
  }
  void admitNextProduce() {
    if (target_) target_->admitNextProduce();
  }
  void throttle(Millis time) {
    if (target_ && time > Millis(0)) target_->throttle(time);
  }
  /// Takes a handler's throttle time and returns the one for the response, for which the connection is then not read.
  [[nodiscard]] std::int32_t applyThrottle(std::int32_t millis) {
    const Millis time = std::max(Millis(millis), target_ ? target_->requestThrottle() : Millis(0));
    throttle(time);
    return static_cast<std::int32_t>(time.count());
  }
  [[nodiscard]] bool pending() const noexcept { return target_ != nullptr; }
  /// Returns a reference that keeps the target and request context alive after the response.
  [[nodiscard]] std::shared_ptr<const void> target() const noexcept { return target_; }

 private:
  void drop() noexcept {
    if (const auto target = std::move(target_))
      target->close(Error(ErrorCode::BrokerNotAvailable, "the request was dropped without a response"));
  }
  std::shared_ptr<ResponseTarget> target_;
};

/// One served API. `serve` decodes the body and calls the handler. If decoding fails, it returns an error without
/// responding, and the connection closes.
struct HandlerEntry {
  protocol::ApiKey api = {};
  Status (*serve)(BrokerContext& broker, const RequestContext& request, const Buffer& body,
                  ResponseSlot& slot) = nullptr;

  /// Calls `serve`, and closes `target` if that fails.
  void run(BrokerContext& broker, const RequestContext& request, const Buffer& body,
           std::shared_ptr<ResponseTarget> target) const {
    ResponseSlot slot(std::move(target));
    if (const Status served = serve(broker, request, body, slot); !served) slot.close(served.error());
  }
};

/// The served APIs, ordered by key. Defined by the handlers layer (handlers/handlers.def).
struct HandlerTable {
  std::span<const HandlerEntry* const> entries = {};
  [[nodiscard]] const HandlerEntry* find(protocol::ApiKey api) const noexcept {
    for (const HandlerEntry* entry : entries) {
      if (entry->api == api) return entry;
    }
    return nullptr;
  }
};

}  // namespace klamm::broker::server

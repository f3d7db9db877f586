#pragma once
// A request that is waiting for its response.

#include <functional>
#include <memory>
#include <utility>

#include "protocol/frame.h"
#include "sim/core/link.h"

namespace klamm::sim {

/// Held until the response is sent. As in Kafka, the broker reads a connection's next request only after it has
/// responded to this one. Threading: only the simulation's thread.
class Request {
 public:
  using OnResponse = std::function<void(Result<BufferChain>)>;
  Request(std::shared_ptr<ServerEnd> from, protocol::RequestFrame frame, OnResponse onResponse)
      : from_(std::move(from)), frame_(std::move(frame)), onResponse_(std::move(onResponse)) {}

  [[nodiscard]] protocol::ApiKey api() const noexcept { return frame_.api->key; }
  [[nodiscard]] std::int16_t version() const noexcept { return frame_.version(); }
  [[nodiscard]] std::string client() const { return frame_.header.clientId.value_or("?"); }
  template <class M>
  [[nodiscard]] Result<M> body() const {
    return protocol::decode<M>(frame_.body, version());
  }
  template <class M>
  void respond(const M& response) const {
    onResponse_(protocol::encodeResponse(response, version(), frame_.header.correlationId));
  }
  /// Completes the request without a response, for acks=0.
  void finishWithoutResponse() const { onResponse_(BufferChain()); }
  [[nodiscard]] const std::shared_ptr<ServerEnd>& from() const noexcept { return from_; }

 private:
  const std::shared_ptr<ServerEnd> from_;
  const protocol::RequestFrame frame_;
  const OnResponse onResponse_;
};
using RequestPtr = std::shared_ptr<const Request>;

}  // namespace klamm::sim

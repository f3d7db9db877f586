#pragma once
// The way from a connection to a handler, on which fault injection can take over a request.

#include <functional>
#include <memory>
#include <utility>

#include "protocol/frame.h"
#include "server/handler_table.h"
#include "server/request_metrics.h"

namespace klamm::broker::server {

/// A response target that also accepts a response that is already encoded. Threading: any thread.
class FrameTarget : public ResponseTarget {
 public:
  virtual void sendFrame(BufferChain frame) = 0;
  /// Passes the errors in a response to onError, if that is set.
  void reportErrors(protocol::ConstMessage body, std::int16_t version) const {
    if (!onError) return;
    for (const auto& counted : errorsIn(body, version))
      if (counted.first != ErrorCode::None) onError(counted.first);
  }

  std::function<void(ErrorCode)> onError;  ///< a hook may set this before the handler runs
};

/// A request that is ready for its handler. Threading: the loop.
struct Dispatch {
  const HandlerEntry& handler;
  BrokerContext& broker;
  const RequestContext& request;  ///< lives as long as `target`
  Buffer body;
  std::shared_ptr<FrameTarget> target;

  /// Calls the handler, which responds to `receiver`.
  void serve(std::shared_ptr<ResponseTarget> receiver) const {
    handler.run(broker, request, body, std::move(receiver));
  }
};

/// Sends an encoded response. An error closes the connection instead. Threading: the loop.
using SendResponse = std::function<void(const Result<BufferChain>& frame)>;

/// Threading: the loop.
class RequestHook {
 public:
  virtual ~RequestHook() = default;
  /// Returns true if the hook has taken over the request.
  [[nodiscard]] virtual bool intercept(const Dispatch& dispatch) = 0;
  /// Takes a request with protocol::kPrivateApiKey. Returns false, without calling `send`, if it does not serve it.
  [[nodiscard]] virtual bool servePrivate(BrokerContext& broker, const protocol::RequestFrame& request,
                                          SendResponse send) = 0;
  /// Drops the requests that the hook still holds. It calls no handler after this.
  virtual void close() = 0;
};

/// Runs a request's handler, which responds to `target`. `request` lives as long as `target`. Threading: the loop.
using RunHandler = std::function<void(const HandlerEntry& handler, const RequestContext& request, const Buffer& body,
                                      const std::shared_ptr<FrameTarget>& target)>;

/// The result refers to `broker`, which must be set before the first request. `hook` sees each request first.
[[nodiscard]] RunHandler runHandlersIn(BrokerContext* const& broker, RequestHook* hook = nullptr);

}  // namespace klamm::broker::server

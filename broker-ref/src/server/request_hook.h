#pragma once
// Lets fault injection take over a request before its handler runs.

#include <functional>
#include <memory>
#include <utility>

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
    ResponseSlot slot(std::move(receiver));
    if (const Status served = handler.serve(broker, request, body, slot); !served) slot.close(served.error());
  }
};

/// Threading: the loop.
class RequestHook {
 public:
  virtual ~RequestHook() = default;
  /// Returns true if the hook has taken over the request.
  [[nodiscard]] virtual bool intercept(const Dispatch& dispatch) = 0;
  /// Drops the requests that the hook still holds. It calls no handler after this.
  virtual void close() = 0;
};

}  // namespace klamm::broker::server

#include "handlers/handler.h"

#include <memory>
#include <utility>

namespace klamm::broker::handlers {

void respondOnWorker(Executor& worker, server::ResponseSlot slot, const protocol::MessageInfo& info,
                     OwnedMessage response, std::int16_t version) {
  worker.run(
      [slot = std::move(slot), &info, response = std::move(response), version]() mutable -> Status {
        slot.respond(protocol::ConstMessage{response.get(), &info}, version);
        response.reset();
        return {};
      },
      [](const Status&) {});
}

void serveLarge(const AnyHandler& handler, Context context, const Buffer& body, server::ResponseSlot slot) {
  struct LargeRequest {
    Context context;
    Buffer body;
    std::shared_ptr<const void> held;  ///< keeps the request context alive
    server::ResponseSlot slot;
    OwnedMessage message;
  };
  auto held = slot.target();
  const auto large = std::make_shared<LargeRequest>(
      LargeRequest{.context = context,
                   .body = body,
                   .held = std::move(held),
                   .slot = std::move(slot),
                   .message = OwnedMessage(handler.request.create(), handler.request.destroy)});
  context.broker.compute.run(
      [large, &handler]() -> Status {
        KLAMM_TRY(
            protocol::decodeInto({large->message.get(), &handler.request}, large->body, large->context.version()));
        handler.prepare(large->message.get());
        return {};
      },
      [large, &handler](const Status& decoded) {
        if (!decoded) {
          large->slot.close(decoded.error());
          return;
        }
        handler.call(large->context, large->message.get(), large->slot, &large->context.broker.compute);
      });
}

}  // namespace klamm::broker::handlers

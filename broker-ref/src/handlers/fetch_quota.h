#pragma once
// Applies consumer_byte_rate to the responses of Fetch and ShareFetch.

#include "handlers/handler.h"
#include "server/client_quota_manager.h"

namespace klamm::broker::handlers {

template <class Response>
void chargeFetch(const Context& context, Response& response) {
  const auto size = static_cast<double>(protocol::encodedSize(response, context.version()).value_or(0));
  const Millis throttle =
      context.broker.quotas->record(server::QuotaType::Fetch, context.request, size, context.broker.loop.now());
  response.throttleTimeMs = static_cast<std::int32_t>(throttle.count());
}

}  // namespace klamm::broker::handlers

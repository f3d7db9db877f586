#include "client/network/network_client.h"

#include <utility>

#include "protocol/18_api_versions.h"

namespace klamm::client {

/// A connection builds a request only once it can send it. This one is then withdrawn, so it costs no round trip.
void NetworkClient::awaitConnection(NodeId node, Channel channel, Duration timeout,
                                    std::function<void(const Error&)> done) {
  constexpr ErrorCode kWithdrawn = ErrorCode::WouldBlock;  // no connection fails with this code
  sendBuilt<protocol::ApiVersionsRequest>(
      node, channel, [](std::int16_t) -> Result<protocol::ApiVersionsRequest> { return fail(kWithdrawn); },
      {.timeout = timeout},
      [held = std::make_unique<decltype(done)>(std::move(done))](Result<protocol::ApiVersionsResponse> result) {
        (*held)(result || result.error().code() == kWithdrawn ? Error() : result.error());
      });
}

}  // namespace klamm::client

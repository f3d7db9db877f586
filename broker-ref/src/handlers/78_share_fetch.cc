// ShareFetch: v1-2
// * Applies acknowledgements, waits until they are stored, and then acquires records for the member (KIP-932)
// * Epoch 0 opens a session and -1 ends it. Its end, or that of its connection, releases the member's records
// * Needs Read on the group and the topics, but no membership. consumer_byte_rate applies as in Fetch
// Version notes:
// * v2: the mode record_limit (KIP-1206); renewals (KIP-1222), which must come with limits of 0

#include "protocol/78_share_fetch.h"

#include "handlers/fetch_quota.h"
#include "handlers/share_request.h"

namespace klamm::broker::handlers {
namespace {

struct ShareFetch {
  using Request = protocol::ShareFetchRequest;
  using Response = Request::Response;

  static void handle(Context& context, Request request, Reply<Response> reply) {
    auto limit = static_cast<std::int32_t>(context.broker.config.number("fetch.max.bytes"));
    if (context.broker.quotas->isEnabled(server::QuotaType::Fetch))
      limit = std::min(limit, context.broker.quotas->maxFetchBytes(context.request, context.request.received));
    request.maxBytes = std::min(request.maxBytes, limit);
    if (!request.isRenewAck) request.minBytes = std::min(request.minBytes, request.maxBytes);
    serveShareSession(context, std::move(request), std::move(reply), &charge);
  }

  static Response charge(const Context& context, Response response) {
    if (context.broker.quotas->isEnabled(server::QuotaType::Fetch)) chargeFetch(context, response);
    return response;
  }
};

}  // namespace

KLAMM_HANDLER(ShareFetch)

}  // namespace klamm::broker::handlers

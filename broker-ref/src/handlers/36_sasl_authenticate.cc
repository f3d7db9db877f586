// SaslAuthenticate: v0-2
// * SaslServerAuthenticator handles logins. Any request that gets here is out of place: IllegalSaslState (34)

#include "protocol/36_sasl_authenticate.h"

#include "handlers/handler.h"

namespace klamm::broker::handlers {
namespace {

struct SaslAuthenticate {
  using Request = protocol::SaslAuthenticateRequest;

  static Request::Response handle(Context&, const Request&) {
    Request::Response rejected;
    rejected.errorCode = ErrorCode::IllegalSaslState;
    rejected.errorMessage = "SaslAuthenticate request received after successful authentication";
    return rejected;
  }
};

}  // namespace

KLAMM_HANDLER(SaslAuthenticate)

}  // namespace klamm::broker::handlers

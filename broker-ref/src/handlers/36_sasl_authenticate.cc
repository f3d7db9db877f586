// SaslAuthenticate: v0-2
// * No listener supports SASL yet, so this returns IllegalSaslState (34), as Kafka does on a non-SASL listener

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

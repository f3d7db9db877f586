// SaslHandshake: v0-1
// * SaslServerAuthenticator handles logins. Any handshake that gets here is out of place: IllegalSaslState (34)

#include "protocol/17_sasl_handshake.h"

#include "handlers/handler.h"

namespace klamm::broker::handlers {
namespace {

struct SaslHandshake {
  using Request = protocol::SaslHandshakeRequest;

  static Request::Response handle(Context&, const Request&) {
    Request::Response rejected;
    rejected.errorCode = ErrorCode::IllegalSaslState;
    return rejected;
  }
};

}  // namespace

KLAMM_HANDLER(SaslHandshake)

}  // namespace klamm::broker::handlers

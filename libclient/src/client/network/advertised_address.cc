#include "client/network/advertised_address.h"

#include "base/format.h"
#include "client/errors/cause.h"
#include "net/route.h"

namespace klamm::client {

std::string causeWithoutAddress(std::string_view address, const Error& reason) {
  std::string explanation = causeOf(reason);
  for (const std::string& prefix : {std::string("connecting to "), std::string(address) + ": "}) {
    if (explanation.starts_with(prefix)) explanation.erase(0, prefix.size());
  }
  return explanation;
}

bool suggestsWrongAddress(const Error& reason) noexcept {
  const ErrorCode code = reason.code();
  return code == ErrorCode::ResolveFailed || code == ErrorCode::NetworkException ||
         code == ErrorCode::RequestTimedOut || code == ErrorCode::MalformedResponse ||
         code == ErrorCode::RebootstrapRequired;
}

std::string explainAdvertised(std::string_view responder, std::string_view advertised, const Error& reason) {
  const std::string start = formatted("{} responds, but advertises {}", responder, advertised);
  if (reason.code() == ErrorCode::RebootstrapRequired)
    return start + ", where another broker responds: fix advertised.listeners or klamm.address.map";
  const std::string cause = causeWithoutAddress(advertised, reason);
  if (cause.starts_with(net::Route::kMappedTo))
    return formatted("{}, which cannot be reached ({}): check klamm.address.map and the port forward", start, cause);
  constexpr std::string_view kRemedy = "fix advertised.listeners or set klamm.address.map";
  if (reason.code() == ErrorCode::ResolveFailed || cause.find(kCannotResolve) != std::string::npos)
    return formatted("{}, which does not resolve: {}", start, kRemedy);
  return formatted("{}, which cannot be reached ({}): if that broker is running, {}", start, cause, kRemedy);
}

}  // namespace klamm::client

#include "authentication/sasl_server_authenticator.h"

#include <algorithm>
#include <utility>

#include "base/bytes.h"
#include "base/check.h"
#include "base/format.h"
#include "base/peer_text.h"
#include "base/time_limit.h"
#include "base/utf8.h"
#include "protocol/17_sasl_handshake.h"
#include "protocol/36_sasl_authenticate.h"

namespace klamm::broker::authentication {
namespace {

using protocol::ApiKey;

/// As in Kafka, a connection cannot keep the broker busy with logins.
constexpr auto kMinRenewalInterval = std::chrono::seconds(1);
/// Every request carries the name, and ACLs and quotas store names as strings of the protocol.
constexpr std::size_t kMaxUserName = 32'000;

[[nodiscard]] bool isRequestFor(ApiKey api, const Buffer& frame) {
  return frame.size() >= 2 && loadBigEndian<std::int16_t>(frame.data()) == static_cast<std::int16_t>(api);
}

[[nodiscard]] bool hasKnownVersion(const protocol::RequestFrame& request) {
  return request.api->stableVersions.contains(request.version());
}

/// Checks the API before it parses anything.
[[nodiscard]] Result<protocol::RequestFrame> expectRequest(ApiKey api, const Buffer& frame) {
  const std::string_view name = protocol::apiInfo(api).name;
  if (!isRequestFor(api, frame)) {
    return fail(ErrorCode::IllegalSaslState,
                formatted("the client has not logged in, and sent another request than {}", name));
  }
  KLAMM_TRY_ASSIGN(protocol::RequestFrame request, protocol::parseRequest(frame));
  if (hasKnownVersion(request)) return request;
  return fail(ErrorCode::UnsupportedVersion,
              formatted("{} request with unsupported version {}", name, request.version()));
}

}  // namespace

auto SaslServerAuthenticator::onFrame(const Buffer& frame, TimePoint now, const Clock& clock) -> Verdict {
  switch (state_) {
    case State::LoggedIn:
      return duringSession(frame, now);
    case State::New:
    case State::AwaitingHandshake:
      return beforeHandshake(frame);
    case State::Exchanging:
      return isFramed_ ? exchangeFramed(frame, clock) : exchangeBare(frame, clock);
    case State::Failed:
      break;
  }
  return {.isHandled = true, .failure = Error(ErrorCode::IllegalSaslState, "a request after a failed login")};
}

auto SaslServerAuthenticator::refuse(Error failure, BufferChain response) -> Verdict {
  kStates.move(state_, State::Failed);
  login_.reset();
  return {.isHandled = true, .response = std::move(response), .failure = std::move(failure)};
}

template <class Response>
auto SaslServerAuthenticator::respond(const protocol::RequestFrame& request, const Response& response, Error failure)
    -> Verdict {
  auto frame = protocol::encodeResponse(response, request.version(), request.header.correlationId);
  if (!frame) return refuse(frame.error());
  if (failure) return refuse(std::move(failure), *std::move(frame));
  return {.isHandled = true, .response = *std::move(frame)};
}

auto SaslServerAuthenticator::beforeHandshake(const Buffer& frame) -> Verdict {
  if (state_ == State::New && isRequestFor(ApiKey::ApiVersions, frame)) {
    const auto request = protocol::parseRequest(frame);
    if (!request) return refuse(request.error());
    if (hasKnownVersion(*request)) kStates.move(state_, State::AwaitingHandshake);  // otherwise the client tries again
    return {};
  }
  const auto request = expectRequest(ApiKey::SaslHandshake, frame);
  return request ? handshake(*request) : refuse(request.error());
}

/// A handshake that is let through gets IllegalSaslState from its handler.
auto SaslServerAuthenticator::duringSession(const Buffer& frame, TimePoint now) -> Verdict {
  KLAMM_CHECK(user_.has_value());
  if (sessionEnd_ == TimePoint::max()) return {};
  if (isRequestFor(ApiKey::SaslHandshake, frame) && now >= nextRenewal_) {
    nextRenewal_ = now + kMinRenewalInterval;
    const auto request = expectRequest(ApiKey::SaslHandshake, frame);
    return request ? handshake(*request) : refuse(request.error());
  }
  if (!hasExpired(now)) return {};
  return refuse({ErrorCode::IllegalSaslState, formatted("the session of {} has expired", shortened(*user_))});
}

auto SaslServerAuthenticator::handshake(const protocol::RequestFrame& request) -> Verdict {
  const auto body = protocol::decode<protocol::SaslHandshakeRequest>(request.body, request.version());
  if (!body) return refuse(body.error());
  protocol::SaslHandshakeResponse response;
  const EnabledMechanism* chosen = nullptr;
  for (const EnabledMechanism& mechanism : mechanisms_) {
    response.mechanisms.push_back(mechanism.name);
    if (mechanism.name == body->mechanism) chosen = &mechanism;
  }
  if (chosen == nullptr) {
    response.errorCode = ErrorCode::UnsupportedSaslMechanism;
    return respond(request, response,
                   {response.errorCode, formatted("the mechanism {} is not enabled", shortened(body->mechanism, 30))});
  }
  if (mechanism_ != nullptr && chosen != mechanism_) {
    pendingFailure_ = {ErrorCode::SaslAuthenticationFailed,
                       formatted("Cannot change the SASL mechanism from {} to {} during re-authentication",
                                 mechanism_->name, chosen->name)};
  }
  mechanism_ = chosen;
  login_ = chosen->server->begin();
  isFramed_ = request.version() > 0;
  kStates.move(state_, State::Exchanging);
  return respond(request, response);
}

auto SaslServerAuthenticator::exchangeFramed(const Buffer& frame, const Clock& clock) -> Verdict {
  const auto request = expectRequest(ApiKey::SaslAuthenticate, frame);
  if (!request) return refuse(request.error());
  const auto body = protocol::decode<protocol::SaslAuthenticateRequest>(request->body, request->version());
  if (!body) return refuse(body.error());
  protocol::SaslAuthenticateResponse response;
  const auto challenge = evaluate(body->authBytes.text(), clock);
  if (!challenge && challenge.error().retriable()) return refuse(challenge.error());
  if (!challenge) {
    response.errorCode = ErrorCode::SaslAuthenticationFailed;
    response.errorMessage = shortened(challenge.error().context(), 1000);
    return respond(*request, response, {response.errorCode, *response.errorMessage});
  }
  response.errorMessage = "";
  response.authBytes = Buffer::copyOf(*challenge);
  if (isLoggedIn()) response.sessionLifetimeMs = lifetime_.count();
  return respond(*request, response);
}

auto SaslServerAuthenticator::exchangeBare(const Buffer& frame, const Clock& clock) -> Verdict {
  const auto challenge = evaluate(frame.text(), clock);
  if (!challenge) return refuse({ErrorCode::SaslAuthenticationFailed, shortened(challenge.error().context(), 1000)});
  // Kerberos ends without a message from the broker.
  if (isLoggedIn() && mechanism_->name == "GSSAPI") return {.isHandled = true};
  std::string bytes(sizeof(std::int32_t), '\0');
  storeBigEndian(reinterpret_cast<std::byte*>(bytes.data()), static_cast<std::int32_t>(challenge->size()));
  return {.isHandled = true, .response = Buffer::copyOf(bytes + *challenge)};
}

/// Passes a message to the mechanism, and starts the session if the login is complete.
Result<std::string> SaslServerAuthenticator::evaluate(std::string_view message, const Clock& clock) {
  KLAMM_CHECK(state_ == State::Exchanging && mechanism_ != nullptr);
  if (pendingFailure_) return fail(pendingFailure_);
  KLAMM_TRY_ASSIGN(security::SaslServer::Step step, login_->evaluate(message));
  if (!step.identity) return std::move(step.challenge);
  const std::string& name = step.identity->name;
  if (name.size() > kMaxUserName || !isUtf8(name))
    return fail(ErrorCode::SaslAuthenticationFailed, "Authentication failed: the user name is not valid");
  if (user_ && *user_ != name) {
    return fail(ErrorCode::SaslAuthenticationFailed,
                formatted("Cannot change principals during re-authentication from User.{}: User.{}", *user_, name));
  }
  std::optional<Millis> lifetime;
  if (mechanism_->maxSession > Millis(0)) lifetime = mechanism_->maxSession;
  if (const auto expiry = step.identity->expiresAt) {
    const std::int64_t now = clock.wallMillis();
    lifetime = std::min(lifetime.value_or(Millis::max()), Millis(std::max(*expiry, now) - now));
  }
  lifetime_ = withinLimit(lifetime.value_or(Millis(0)));
  sessionEnd_ = lifetime ? clock.now() + lifetime_ : TimePoint::max();
  user_ = name;
  login_.reset();
  kStates.move(state_, State::LoggedIn);
  return std::move(step.challenge);
}

}  // namespace klamm::broker::authentication

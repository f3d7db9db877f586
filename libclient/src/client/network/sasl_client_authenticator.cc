#include "client/network/sasl_client_authenticator.h"

#include <algorithm>
#include <utility>

#include "base/format.h"
#include "base/peer_text.h"
#include "base/time_limit.h"
#include "client/errors/reaction.h"
#include "protocol/17_sasl_handshake.h"
#include "protocol/36_sasl_authenticate.h"

namespace klamm::client {
namespace {

/// No mechanism needs more than four.
constexpr int kMaxRounds = 10;

/// Any other error code stands for a broker that cannot check logins at the moment.
ErrorCode loginErrorOf(ErrorCode code) { return isLoginFailure(code) ? code : ErrorCode::NetworkException; }

Error handshakeError(const std::string& mechanism, const protocol::SaslHandshakeResponse& response) {
  const ErrorCode code = response.errorCode;
  if (code == ErrorCode::IllegalSaslState)
    return {code, "the broker expects no login there: set security.protocol to PLAINTEXT or SSL, or use another port"};
  if (code != ErrorCode::UnsupportedSaslMechanism)
    return {loginErrorOf(code), formatted("the broker refused the SASL handshake: {}", errorSentence(code))};
  return {code, formatted("the broker does not accept {}: set sasl.mechanism to one of {}", mechanism,
                          printableText(joinedWith(response.mechanisms, ", ")))};
}

}  // namespace

void SaslClientAuthenticator::start(Result<std::unique_ptr<security::SaslClient>> client) {
  if (!client) {
    options_.done(fail(client.error()));
    return;
  }
  client_ = *std::move(client);
  auto onResponse = [self = shared_from_this()](const Result<protocol::SaslHandshakeResponse>& response) {
    const Options& options = self->options_;
    if (!response) {
      options.done(fail(response.error()));
      return;
    }
    if (response->errorCode != ErrorCode::None) {
      options.done(fail(handshakeError(options.mechanism, *response)));
      return;
    }
    self->authenticate(self->client_->firstMessage());
  };
  // After version 0, the messages would have no Kafka framing.
  options_.send(makeCall(protocol::SaslHandshakeRequest{options_.mechanism},
                         {.timeout = options_.timeout, .minVersion = 1}, std::move(onResponse)));
}

void SaslClientAuthenticator::authenticate(const std::string& message) {
  ++rounds_;
  if (rounds_ > kMaxRounds) {
    options_.done(fail(ErrorCode::SaslAuthenticationFailed, "the broker does not complete the login"));
    return;
  }
  auto onResponse = [self = shared_from_this()](const Result<protocol::SaslAuthenticateResponse>& response) {
    const Options& options = self->options_;
    if (!response) {
      options.done(fail(response.error()));
      return;
    }
    if (response->errorCode == ErrorCode::None) {
      self->onChallenge(response->authBytes.text(), withinLimit(Millis(response->sessionLifetimeMs)));
      return;
    }
    std::string reason = self->client_->refusal();
    if (reason.empty()) reason = response->errorMessage.value_or(std::string(errorSentence(response->errorCode)));
    options.done(fail(loginErrorOf(response->errorCode),
                      formatted("the broker refused the {} login: {}", options.mechanism, printableText(reason))));
  };
  options_.send(makeCall(protocol::SaslAuthenticateRequest{Buffer::copyOf(message)}, {.timeout = options_.timeout},
                         std::move(onResponse)));
}

void SaslClientAuthenticator::onChallenge(std::string_view challenge, Millis lifetime) {
  const auto next = client_->respond(challenge);
  if (!next) {
    options_.done(fail(next.error().code(), formatted("the client refused the broker's {} response: {}",
                                                      options_.mechanism, next.error().context())));
    return;
  }
  if (*next) {
    authenticate(**next);
    return;
  }
  options_.done(std::max(lifetime, Millis(0)));
}

}  // namespace klamm::client

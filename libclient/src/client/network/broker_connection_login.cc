// The part of BrokerConnection that logs in: after the versions are known, and again before a session ends (KIP-368).

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "client/errors/cause.h"
#include "client/errors/reaction.h"
#include "client/network/broker_connection.h"
#include "client/network/sasl_client_authenticator.h"
#include "security/login/login_manager.h"

namespace klamm::client {
namespace {

/// A login takes several requests. Java counts it as a part of the connection's setup.
Duration loginTimeout(const ClientSettings& settings) {
  return std::max<Duration>(settings.requestTimeout, settings.connectionSetupTimeout);
}

}  // namespace

bool BrokerConnection::isSessionEndingLocked() const {
  return logInAgainAt_ != BootTime::max() && owner_.loop().clock().bootTime() >= logInAgainAt_;
}

/// An idle connection waits for its next request: brokers accept a handshake even after the session has ended.
bool BrokerConnection::mustLogInAgainLocked() const {
  return state_.isReady() && !isLoggingIn_ && isSessionEndingLocked() && !waiting_.empty() && inFlight_.size() == 0;
}

void BrokerConnection::logIn() {
  std::weak_ptr<net::Connection> socket;
  {
    MutexLock lock(mutex_);
    if (!socket_) return;
    socket = socket_;
    isLoggingIn_ = true;
    negotiationDeadline_ = owner_.loop().now() + loginTimeout(owner_.settings());
    wakeByLocked(negotiationDeadline_);
  }
  auto begun = [weak = weak_from_this(), socket](Result<std::unique_ptr<security::SaslClient>> client) {
    const auto self = weak.lock();
    if (self == nullptr) return;
    if (!client) {
      self->onLoggedIn(socket.lock(), fail(client.error()));
      return;
    }
    self->authenticate(socket, *std::move(client));
  };
  owner_.logins()->begin(this, host_, std::move(begun));
}

void BrokerConnection::authenticate(const std::weak_ptr<net::Connection>& socket,
                                    std::unique_ptr<security::SaslClient> client) {
  const std::weak_ptr<BrokerConnection> weak = weak_from_this();
  auto send = [weak, socket](std::unique_ptr<Call> call) {
    if (const auto self = weak.lock()) self->sendLoginRequest(socket.lock(), std::move(call));
  };
  auto done = [weak, socket](const Result<Millis>& lifetime) {
    if (const auto self = weak.lock()) self->onLoggedIn(socket.lock(), lifetime);
  };
  std::make_shared<SaslClientAuthenticator>(SaslClientAuthenticator::Options{.mechanism = owner_.logins()->mechanism(),
                                                                             .client = std::move(client),
                                                                             .timeout = loginTimeout(owner_.settings()),
                                                                             .send = std::move(send),
                                                                             .done = std::move(done)})
      ->start();
}

void BrokerConnection::sendLoginRequest(const std::shared_ptr<net::Connection>& socket, std::unique_ptr<Call> call) {
  FailedCalls failedCalls;
  {
    MutexLock lock(mutex_);
    if (!socket || socket != socket_) return;
    sendLocked({std::move(call)}, failedCalls);
  }
  failCalls(std::move(failedCalls));
}

void BrokerConnection::onLoggedIn(const std::shared_ptr<net::Connection>& socket, const Result<Millis>& lifetime) {
  bool isRenewal = false;
  std::int16_t version = 0;
  {
    MutexLock lock(mutex_);
    if (!socket || socket != socket_) return;
    isRenewal = state_.isReady();
    version = negotiationVersion_;
    if (lifetime) isLoggingIn_ = false;
  }
  if (lifetime) {
    // As in Java, the next login is due after 85 to 95% of the session.
    const BootTime now = owner_.loop().clock().bootTime();
    const auto perMille = static_cast<std::int64_t>(850 + owner_.random().below(100));
    session_ = *lifetime > Millis(0) ? now + Duration(*lifetime) / 1000 * perMille : BootTime::max();
    // Apache Kafka checks the cluster and node ids only after the login.
    confirmsCluster_ && !isRenewal ? negotiate(version) : becomeReady(socket);
    return;
  }
  if (isLoginFailure(lifetime.error().code())) owner_.logins()->onRefused();
  // A new connection may succeed where a renewal fails, for example with a token for another principal.
  const ErrorCode code = isRenewal ? ErrorCode::NetworkException : lifetime.error().code();
  handleLoss(Error(code, fmt::format("{}{}: {}", kCannotLogIn, address(), causeOf(lifetime.error()))), isRenewal);
}

}  // namespace klamm::client

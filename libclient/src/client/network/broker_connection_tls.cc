// The part of BrokerConnection that picks up renewed certificates.

#include <utility>

#include "client/network/broker_connection.h"
#include "client/network/tls_reloader.h"

namespace klamm::client {

/// Returns false if the TLS files must be read first. drive() then runs again.
bool BrokerConnection::hasFreshCertificates() {
  TlsReloader* const reloader = owner_.tlsReloader();
  if (reloader == nullptr) return true;
  if (reloader->isFresh()) {
    tlsGeneration_ = reloader->generation();
    return true;
  }
  {
    MutexLock lock(mutex_);
    if (std::exchange(awaitsCertificates_, true)) return false;
  }
  reloader->awaitRead([self = shared_from_this()] {
    MutexLock lock(self->mutex_);
    self->awaitsCertificates_ = false;
    self->wakeByLocked(self->owner_.loop().now());
  });
  return false;
}

/// The files may have changed since they were last read. If so, the calls wait for another attempt instead of failing.
void BrokerConnection::handleLossUnlessRenewed(const Error& reason) {
  TlsReloader* const reloader = owner_.tlsReloader();
  std::shared_ptr<net::Connection> socket;
  if (reloader != nullptr) {
    MutexLock lock(mutex_);
    // With TLS 1.3, the broker checks our certificate after our handshake has ended, and may just close the connection.
    const bool mayBeRefused = state_.state() == ConnectionState::State::Negotiating && !isLoggingIn_ &&
                              reason.code() == ErrorCode::NetworkException;
    if (!state_.isReady() && (mayBeRefused || reason.code() == ErrorCode::TlsFailed)) socket = socket_;
  }
  if (reloader == nullptr || socket == nullptr) {
    handleLoss(reason);
    return;
  }
  reloader->awaitNewRead([self = shared_from_this(), reloader, socket, reason] {
    {
      MutexLock lock(self->mutex_);
      if (self->socket_ != socket) return;
    }
    if (reloader->generation() == self->tlsGeneration_) {
      self->handleLoss(reason);
      return;
    }
    self->handleLoss(Error(ErrorCode::Cancelled, "connecting again with new certificates"), /*keepsWaiting=*/true);
  });
}

}  // namespace klamm::client

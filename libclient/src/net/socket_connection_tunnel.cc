// The part of SocketConnection that opens a tunnel through a proxy. `connected_` stays false meanwhile, so no frame and
// no TLS message is written. The connect timer keeps running.

#include <sys/socket.h>

#include <cerrno>
#include <cstdint>
#include <memory>
#include <utility>

#include "base/platform/sockets.h"
#include "net/socket_connection.h"

namespace klamm::net {
namespace {

/// Sends or receives a little. Returns false if the socket is not ready.
Result<bool> exchangeWithProxy(ProxyHandshake& handshake, int socket) {
  std::int64_t count = 0;
  if (const std::string_view request = handshake.toSend(); !request.empty()) {
    iovec slice{const_cast<char*>(request.data()), request.size()};
    msghdr message = {};
    message.msg_iov = &slice;
    message.msg_iovlen = 1;
    count = platform::sendSlices(socket, message, false);
    if (count > 0) handshake.sent(static_cast<std::size_t>(count));
  } else {
    char byte = 0;
    count = ::recv(socket, &byte, 1, MSG_DONTWAIT);
    if (count > 0) KLAMM_TRY(handshake.received(byte));
  }
  if (count > 0) return true;
  if (count < 0 && (errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR)) return false;
  return fail(ErrorCode::NetworkException, handshake.stoppedText("closed the connection"));
}

}  // namespace

void SocketConnection::startTunnel(const Proxy& proxy) {
  auto handshake = ProxyHandshake::start(proxy, options_.route->destination(target_));
  if (!handshake) {
    abandonAttempt(handshake.error().context());
    return;
  }
  tunnel_ = std::make_unique<ProxyHandshake>(*std::move(handshake));
  continueTunnel();
}

void SocketConnection::continueTunnel() {
  int socket = -1;
  {
    MutexLock lock(mutex_);
    if (phase_ == Phase::Closed) return;
    socket = socket_;
  }
  while (!tunnel_->isDone()) {
    const Result<bool> progressed = exchangeWithProxy(*tunnel_, socket);
    if (!progressed) {
      abandonAttempt(progressed.error().context());
      return;
    }
    if (!*progressed) {
      tunnel_->toSend().empty() ? watcher_->wantRead() : watcher_->wantWrite();
      return;
    }
  }
  tunnel_.reset();
  loop_.cancel(timer_);
  open();
}

}  // namespace klamm::net

#pragma once
// Accepting connections.

#include <memory>

#include "net/asio_transport.h"
#include "net/transport.h"
#include "net/watcher.h"

namespace klamm::net {

/// If the process is short of file descriptors, the listener logs that, may close one new connection, and pauses for
/// 100 ms. Other connections wait in the kernel's backlog meanwhile. Threading: see Listener.
class SocketListener final : public Listener, public WatchTarget {
 public:
  /// Implements Transport::listen. With an empty `accept`, the result only reserves the port: connections are refused.
  [[nodiscard]] static Result<std::unique_ptr<Listener>> open(SocketTransport& transport, const Endpoint& at,
                                                              const ListenOptions& options, AcceptHandler accept);
  SocketListener(SocketTransport& transport, int socket, const ListenOptions& options, AcceptHandler accept);
  ~SocketListener() override;

  [[nodiscard]] const Endpoint& local() const override { return local_; }
  void onReadable() override;
  void onWritable() override {}

 private:
  bool acceptOne();
  void pauseAccepting(int error);

  SocketTransport& transport_;
  const int socket_;
  const ListenOptions options_;
  AcceptHandler accept_;
  Endpoint local_;
  std::unique_ptr<Watcher> watcher_;
  TimerId pauseTimer_ = 0;
  bool isPaused_ = false;
};

}  // namespace klamm::net

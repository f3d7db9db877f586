#include "net/asio_transport.h"

#include <utility>

#include "base/never_destroyed.h"
#include "net/listener.h"
#include "net/route.h"

namespace klamm::net {

const std::string& Connection::peerSubject() const {
  static NeverDestroyed<std::string> none;
  return *none;
}

std::unique_ptr<Transport> makeTransport(Loop& loop, Log log) {
  if (SimulatedNetwork* simulated = SimulatedNetwork::current()) return simulated->makeTransport(loop);
  return makeTransport(loop, std::move(log), systemLookUp);
}

std::unique_ptr<Transport> makeTransport(Loop& loop, Log log, LookUp lookUp) {
  return std::make_unique<SocketTransport>(static_cast<AsioLoop&>(loop), std::move(log), std::move(lookUp));
}

SocketTransport::SocketTransport(AsioLoop& loop, Log log, LookUp lookUp)
    : loop_(loop), log_(std::move(log)), resolver_(loop, std::move(lookUp)) {}

SocketTransport::~SocketTransport() {
  std::map<SocketConnection*, std::shared_ptr<SocketConnection>> left;
  {
    MutexLock lock(mutex_);
    left.swap(connections_);
  }
  for (auto& [raw, connection] : left) connection->abandon();
}

std::shared_ptr<SocketConnection> SocketTransport::make(const ConnectionOptions& options,
                                                        std::shared_ptr<ConnectionHandler> handler) {
  auto connection =
      std::make_shared<SocketConnection>(loop_, options, std::move(handler), [this](SocketConnection& ended) {
        MutexLock lock(mutex_);
        connections_.erase(&ended);
      });
  MutexLock lock(mutex_);
  connections_.emplace(connection.get(), connection);
  return connection;
}

std::shared_ptr<Connection> SocketTransport::connect(const Endpoint& to, const ConnectionOptions& options,
                                                     TimePoint deadline, std::shared_ptr<ConnectionHandler> handler) {
  auto connection = make(options, std::move(handler));
  connection->setTarget(to);
  auto hop = std::make_shared<const Endpoint>(options.route ? options.route->firstHop(to) : to);
  loop_.post([this, connection, endpoint = std::move(hop), deadline] { resolve(connection, endpoint, deadline); });
  return connection;
}

void SocketTransport::resolve(const std::weak_ptr<SocketConnection>& weak,
                              const std::shared_ptr<const Endpoint>& endpoint, TimePoint deadline) {
  // A weak pointer keeps a slow lookup from holding an abandoned connection. The deadline also covers the lookup.
  const TimerId timer = loop_.schedule(deadline, [weak, endpoint] {
    if (const auto alive = weak.lock()) {
      alive->failToConnect(ErrorCode::ResolveFailed, endpoint->host + ": the lookup timed out");
    }
  });
  resolver_.resolve(endpoint->host, endpoint->port,
                    [this, weak, endpoint, deadline, timer](Result<std::vector<SocketAddress>> found) {
                      loop_.cancel(timer);
                      const auto alive = weak.lock();
                      if (!alive) return;
                      if (!found) {
                        alive->failToConnect(found.error().code(), found.error().context());
                        return;
                      }
                      alive->startConnecting(*std::move(found), deadline);
                    });
}

Result<std::unique_ptr<Listener>> SocketTransport::listen(const Endpoint& at, const ListenOptions& options,
                                                          AcceptHandler accept) {
  return SocketListener::open(*this, at, options, std::move(accept));
}

}  // namespace klamm::net

// Each connection has a thread and carries one request, so a few idle ones cannot block the others.
#include "http_server/server.h"

#include <netinet/in.h>
#include <netinet/tcp.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <exception>
#include <list>
#include <optional>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/format.h"
#include "base/mutex.h"
#include "base/platform/event.h"
#include "base/platform/sockets.h"
#include "base/process.h"
#include "http_server/bounded_stream.h"
#include "http_server/messages.h"
#include "net/address.h"

namespace klamm::broker::http {
namespace {

constexpr std::size_t kMaxUnsentBytes = 32 * 1024 * 1024;
constexpr Millis kGrace{200};  ///< a connection can be evicted once it has waited this long for its client
constexpr Millis kRetryDelay{20};
constexpr Millis kConnectTimeout{30'000};

/// Returns no addresses for an unknown host.
[[nodiscard]] std::vector<net::SocketAddress> addressesOf(const net::Endpoint& endpoint) {
  return net::systemLookUp(endpoint.host, endpoint.port).value_or(std::vector<net::SocketAddress>());
}

void setOption(int socket, int level, int name, int value) {
  (void)::setsockopt(socket, level, name, &value, sizeof(value));
}

/// Owns a TCP socket that sends without delay. Its descriptor is -1 if the system has none left.
struct Socket {
  explicit Socket(int family) : descriptor(platform::openSocket(family)) {
    if (descriptor >= 0) setOption(descriptor, IPPROTO_TCP, TCP_NODELAY, 1);
  }
  ~Socket() {
    if (descriptor >= 0) ::close(descriptor);
  }
  Socket(const Socket&) = delete;
  Socket& operator=(const Socket&) = delete;

  const int descriptor;
};

/// Returns 0 or the error number.
[[nodiscard]] int listenOn(int socket, const net::SocketAddress& address) {
  if (socket < 0) return errno;
  setOption(socket, SOL_SOCKET, SO_REUSEADDR, 1);
  if (address.family() == AF_INET6) setOption(socket, IPPROTO_IPV6, IPV6_V6ONLY, 0);
  if (::bind(socket, address.get(), address.length) != 0) return errno;
  if (::listen(socket, SOMAXCONN) != 0) return errno;
  return 0;
}

struct Connection {
  enum class Stage { Reading, Writing, Handling, Evicted, Ended };  ///< eviction prefers the first to the second

  explicit Connection(int descriptor) : socket(descriptor) {}
  void enter(Stage next, std::size_t bytes = 0) {
    stage = next;
    since = systemClock().now();
    unsentBytes = bytes;
  }
  void evict() {
    ::shutdown(socket, SHUT_RDWR);
    enter(Stage::Evicted);
  }

  const int socket;
  Thread thread;
  // The server's mutex guards these.
  Stage stage = Stage::Reading;
  TimePoint since = systemClock().now();
  std::size_t unsentBytes = 0;
};
using Stage = Connection::Stage;

class BoundedServer final : public Server {
 public:
  BoundedServer(ServerOptions options, Handler handler) : options_(std::move(options)), handler_(std::move(handler)) {}

  ~BoundedServer() override {
    {
      const MutexLock lock(mutex_);
      isStopping_ = true;
    }
    changed_.notifyAll();
    stop_.signal();
    if (acceptor_.joinable()) acceptor_.join();
    listener_.reset();
    for (Connection& connection : connections_) connection.thread.join();
  }

  [[nodiscard]] Status listen() {
    const char* cause = "this machine has no such address";
    for (const net::SocketAddress& address : addressesOf(endpoint())) {
      listener_.emplace(address.family());
      const int error = listenOn(listener_->descriptor, address);
      if (error == 0) {
        options_.port = net::SocketAddress::localOf(listener_->descriptor).toEndpoint().port;
        acceptor_ = startThread([this] { acceptAll(); });
        return {};
      }
      if (error == EADDRINUSE || error == EACCES || error == EMFILE || error == ENFILE) {
        cause = std::strerror(error);
        break;
      }
    }
    return fail(ErrorCode::IoFailed,
                formatted("cannot listen for {} on {}: {}", options_.purpose, endpoint().toString(), cause));
  }

  std::string url() const override { return "http://" + endpoint().toString(); }

 private:
  [[nodiscard]] net::Endpoint endpoint() const { return {options_.host, options_.port}; }

  void acceptAll() {
    for (;;) {
      pollfd watched[] = {{listener_->descriptor, POLLIN, 0}, {stop_.descriptor(), POLLIN, 0}};
      (void)::poll(watched, 2, -1);
      if (watched[1].revents != 0) return;
      if (!acceptOne()) stop_.wait(kRetryDelay);
    }
  }

  /// Returns false if there is no room, descriptor or thread for a connection. It then waits in the listener's backlog.
  [[nodiscard]] bool acceptOne() {
    const MutexLock lock(mutex_);
    connections_.remove_if([](Connection& connection) {
      if (connection.stage == Stage::Ended) connection.thread.join();
      return connection.stage == Stage::Ended;
    });
    if (connections_.size() >= kMaxConnections) return evictOne();
    const int socket = platform::acceptSocket(listener_->descriptor);
    if (socket < 0) return false;
    try {
      std::list<Connection> added;
      Connection& connection = added.emplace_back(socket);
      connection.thread = startThread([this, &connection] { serve(connection); });
      connections_.splice(connections_.end(), added);
      return true;
    } catch (const std::exception&) {
      ::close(socket);
      return false;
    }
  }

  /// Ends the connection that has waited longest for its client.
  [[nodiscard]] bool evictOne() KLAMM_REQUIRES(mutex_) {
    Connection& oldest = *std::min_element(connections_.begin(), connections_.end(), [](auto& left, auto& right) {
      return std::pair(left.stage, left.since) < std::pair(right.stage, right.since);
    });
    if (oldest.stage > Stage::Writing || systemClock().now() < oldest.since + kGrace) return false;
    oldest.evict();
    changed_.wait(mutex_, [&oldest] { return oldest.stage == Stage::Ended; });
    return true;
  }

  void serve(Connection& connection) {
    try {
      BoundedStream stream(connection.socket, stop_.descriptor());
      if (auto received = readRequest(stream, options_)) {
        Response response =
            received->refusal ? *std::move(received->refusal) : handle(connection, std::move(received->request));
        advance(connection, Stage::Writing, response.body.size());
        writeResponse(stream, std::move(response), received->isHead, options_);
        advance(connection, Stage::Reading);
        stream.finish();
      }
    } catch (const std::exception&) {  // out of memory; the client sees the connection close
    }
    const MutexLock lock(mutex_);
    ::close(connection.socket);
    connection.enter(Stage::Ended);
    changed_.notifyAll();
  }

  /// Also evicts the oldest connections whose responses exceed the memory limit together with this one.
  void advance(Connection& connection, Stage stage, std::size_t unsentBytes = 0) {
    const MutexLock lock(mutex_);
    if (connection.stage == Stage::Evicted) return;
    std::size_t total = unsentBytes;
    for (auto other = connections_.rbegin(); other != connections_.rend(); ++other) {
      // Small responses cannot add up to the limit.
      if (std::min(unsentBytes, other->unsentBytes) < kMaxUnsentBytes / kMaxConnections) continue;
      total += other->unsentBytes;
      if (total > std::max(kMaxUnsentBytes, 3 * unsentBytes)) other->evict();
    }
    connection.enter(stage, unsentBytes);
  }

  [[nodiscard]] bool awaitTurn(Connection& connection) {
    const MutexLock lock(mutex_);
    if (connection.stage == Stage::Evicted) return false;
    connection.enter(Stage::Handling);
    const auto isReady = [this]() KLAMM_REQUIRES(mutex_) { return isStopping_ || running_ < options_.threads; };
    if (!changed_.waitUntil(mutex_, connection.since + options_.timeout, isReady) || isStopping_) return false;
    ++running_;
    return true;
  }

  [[nodiscard]] Response handle(Connection& connection, Request request) {
    Response response{500, "the server failed to handle the request\n"};
    if (!awaitTurn(connection)) return {503, "the server is busy; try again\n"};
    try {
      response = handler_(request);
    } catch (...) {  // its text could hold a secret
    }
    const MutexLock lock(mutex_);
    KLAMM_CHECK(running_ > 0 && running_ <= options_.threads);
    --running_;
    changed_.notifyAll();
    return response;
  }

  ServerOptions options_;
  Handler handler_;
  std::optional<Socket> listener_;
  platform::Event stop_;
  Mutex mutex_;
  CondVar changed_;
  std::list<Connection> connections_ KLAMM_GUARDED_BY(mutex_);  ///< the oldest first
  std::size_t running_ KLAMM_GUARDED_BY(mutex_) = 0;
  bool isStopping_ KLAMM_GUARDED_BY(mutex_) = false;
  Thread acceptor_;
};

}  // namespace

Result<std::unique_ptr<Server>> Server::open(ServerOptions options, Handler handler) {
  if (options.host.empty())
    return fail(ErrorCode::InvalidConfig, formatted("cannot listen for {}: the host is empty", options.purpose));
  auto server = std::make_unique<BoundedServer>(std::move(options), std::move(handler));
  KLAMM_TRY(server->listen());
  return std::unique_ptr<Server>(std::move(server));
}

std::optional<Response> post(const std::string& host, int port, std::string_view path, const std::string& body,
                             std::chrono::seconds timeout) {
  const net::Endpoint endpoint{host, static_cast<std::uint16_t>(port)};
  const std::string head = formatted(
      "POST {} HTTP/1.1\r\nHost: {}\r\nConnection: close\r\nContent-Type: text/plain\r\nContent-Length: {}\r\n\r\n",
      path, endpoint.toString(), body.size());
  for (const net::SocketAddress& address : addressesOf(endpoint)) {
    const Socket socket(address.family());
    if (::connect(socket.descriptor, address.get(), address.length) != 0 && errno != EINPROGRESS) continue;
    BoundedStream stream(socket.descriptor, -1);
    stream.allow(kConnectTimeout);
    if (!stream.await(POLLOUT) || !stream.send(head)) continue;
    stream.send(body);  // a server that refuses the body may stop reading it
    return readResponse(stream, timeout);
  }
  return std::nullopt;
}

}  // namespace klamm::broker::http

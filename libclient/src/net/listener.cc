#include "net/listener.h"

#include <netinet/in.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <optional>
#include <utility>

#include "base/format.h"
#include "base/platform/sockets.h"

namespace klamm::net {
namespace {

constexpr int kAcceptsPerTurn = 32;
constexpr auto kAcceptPause = std::chrono::milliseconds(100);

void allowReuse(int socket, bool isAllowed) {
  const int value = isAllowed ? 1 : 0;
  (void)::setsockopt(socket, SOL_SOCKET, SO_REUSEADDR, &value, sizeof(value));
}

/// Linux lets sockets that do not listen share a port if they allow reuse when they bind. So this allows reuse only if
/// the port is taken, perhaps just by the closed connections of an earlier process.
bool bindExclusively(int socket, const SocketAddress& address) {
  if (::bind(socket, address.get(), address.length) == 0) return true;
  allowReuse(socket, /*isAllowed=*/true);
  if (::bind(socket, address.get(), address.length) != 0) return false;
  allowReuse(socket, /*isAllowed=*/false);
  return true;
}

bool bindAndListen(int socket, const SocketAddress& address, int backlog) {
  allowReuse(socket, /*isAllowed=*/true);
  return ::bind(socket, address.get(), address.length) == 0 && ::listen(socket, backlog) == 0;
}

/// Without a backlog, the socket is only bound.
Result<int> openSocket(const SocketAddress& address, std::optional<int> backlog) {
  const auto systemFailure = [&address](const char* operation) {
    return fail(ErrorCode::IoFailed,
                formatted("cannot {} {}: {}", operation, address.toEndpoint().toString(), std::strerror(errno)));
  };
  const int socket = platform::openSocket(address.family());
  if (socket < 0) return systemFailure("create a socket for");
  const int on = 1;
  if (address.family() == AF_INET6) (void)::setsockopt(socket, IPPROTO_IPV6, IPV6_V6ONLY, &on, sizeof(on));
  const bool isBound = backlog ? bindAndListen(socket, address, *backlog) : bindExclusively(socket, address);
  if (!isBound) {
    const auto error = systemFailure("listen on");
    ::close(socket);
    return error;
  }
  return socket;
}

/// Keeps a port from other sockets. The kernel refuses connections to it.
class ReservedPort final : public Listener {
 public:
  explicit ReservedPort(int socket) : socket_(socket), local_(SocketAddress::localOf(socket).toEndpoint()) {}
  ~ReservedPort() override {
    allowReuse(socket_, /*isAllowed=*/true);  // frees the port even if a forked child holds the descriptor
    ::close(socket_);
  }
  [[nodiscard]] const Endpoint& local() const override { return local_; }

 private:
  const int socket_;
  const Endpoint local_;
};

bool isShortage(int error) { return error == EMFILE || error == ENFILE || error == ENOBUFS || error == ENOMEM; }

/// The highest descriptors are kept for files and outgoing connections, without which a node would stop. The system
/// hands out the lowest free one, so a connection gets one of these only if all others are taken.
bool isReserved(int descriptor) {
  rlimit limit = {};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) return false;
  return static_cast<rlim_t>(descriptor) >= limit.rlim_cur - std::min<rlim_t>(limit.rlim_cur / 8, 1024);
}

}  // namespace

Result<std::unique_ptr<Listener>> SocketListener::open(SocketTransport& transport, const Endpoint& at,
                                                       const ListenOptions& options, AcceptHandler accept) {
  const std::string host = at.host.empty() ? "0.0.0.0" : at.host;
  auto addresses = numericAddress(host, at.port);
  if (addresses.empty()) {  // a host name in `listeners`; resolved once, at startup
    KLAMM_TRY_ASSIGN(addresses, systemLookUp(host, at.port));
  }
  KLAMM_TRY_ASSIGN(const int socket,
                   openSocket(addresses.front(), accept ? std::optional(options.backlog) : std::nullopt));
  if (!accept) return Result<std::unique_ptr<Listener>>(std::make_unique<ReservedPort>(socket));
  auto listener = std::make_unique<SocketListener>(transport, socket, options, std::move(accept));
  KLAMM_TRY_ASSIGN(listener->watcher_, Watcher::watch(transport.asioLoop(), socket, *listener));
  listener->watcher_->wantRead();
  return Result<std::unique_ptr<Listener>>(std::move(listener));
}

SocketListener::SocketListener(SocketTransport& transport, int socket, const ListenOptions& options,
                               AcceptHandler accept)
    : transport_(transport),
      socket_(socket),
      options_(options),
      accept_(std::move(accept)),
      local_(SocketAddress::localOf(socket).toEndpoint()) {}

SocketListener::~SocketListener() {
  transport_.loop().cancel(pauseTimer_);
  watcher_.reset();
  (void)::shutdown(socket_, SHUT_RDWR);  // frees the port even if a forked child holds the descriptor
  ::close(socket_);
}

void SocketListener::onReadable() {
  for (int i = 0; i < kAcceptsPerTurn; ++i) {
    if (!acceptOne()) break;
  }
  if (!isPaused_) watcher_->wantRead();
}

/// Returns false if no connection is pending or no descriptor can be spared.
bool SocketListener::acceptOne() {
  const int socket = platform::acceptSocket(socket_);
  if (socket < 0) {
    const int error = errno;
    if (isShortage(error)) pauseAccepting(error);
    return error == ECONNABORTED || error == EINTR || error == EPROTO;
  }
  if (isReserved(socket)) {
    ::close(socket);
    pauseAccepting(EMFILE);
    return false;
  }
  const auto connection = transport_.make(options_.connection, nullptr);
  if (const Status adopted = connection->adopt(socket); !adopted) {
    transport_.log().warn("listener {}: refused a connection: {}", local_.toString(), adopted.error().message());
    connection->close(adopted.error());
    return true;
  }
  auto handler = accept_(connection);
  if (!handler) {
    connection->close(Error(ErrorCode::Cancelled, "refused"));
    return true;
  }
  connection->setHandler(std::move(handler));
  connection->open();
  return true;
}

void SocketListener::pauseAccepting(int error) {
  isPaused_ = true;
  transport_.log().warn("listener {}: temporarily cannot accept connections: {}", local_.toString(),
                        std::strerror(error));
  pauseTimer_ = transport_.loop().schedule(transport_.loop().now() + kAcceptPause, [this] {
    isPaused_ = false;
    watcher_->wantRead();
  });
}

}  // namespace klamm::net

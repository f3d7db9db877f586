// httplib parses requests and formats responses. This file accepts the connections, because httplib's pool lets a few
// idle ones block all others. Each connection has a thread and carries one request.
#include "http/server.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <httplib.h>

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <csignal>
#include <cstring>
#include <exception>
#include <list>
#include <optional>
#include <type_traits>
#include <utility>

#include "base/mutex.h"
#include "base/platform/files.h"
#include "base/platform/sockets.h"
#include "base/process.h"
#include "http/bounded_stream.h"
#include "http/host.h"

namespace klamm::broker::http {
namespace {

constexpr std::size_t kMaxUnsentBytes = 32 * 1024 * 1024;
constexpr Millis kGrace{200};  ///< a connection can be evicted once it has waited this long for its client
constexpr Millis kRetryDelay{20};

/// Opens httplib's protected members.
struct Protocol final : httplib::Server {
  [[nodiscard]] int releaseListener() { return svr_sock_.exchange(-1); }

  template <class Self>
  static void serve(Self& self, httplib::Stream& stream, const std::function<void(httplib::Request&)>& prepare) {
    bool isClosed = false;
    if constexpr (kTakesAddresses<decltype(&Self::process_request)>)
      self.process_request(stream, "", 0, "", 0, true, isClosed, prepare);
    else
      self.process_request(stream, true, isClosed, prepare);
  }

  template <class Function>  // true since version 0.18
  static constexpr bool kTakesAddresses =
      !std::is_invocable_v<Function, httplib::Server&, httplib::Stream&, bool, bool&, std::nullptr_t>;
};

/// httplib's constructor makes the process ignore SIGPIPE. This undoes that; our threads block all signals anyway.
[[nodiscard]] std::unique_ptr<Protocol> makeProtocol() {
  static Mutex mutex;
  const MutexLock lock(mutex);
  struct sigaction before = {};
  ::sigaction(SIGPIPE, nullptr, &before);
  auto protocol = std::make_unique<Protocol>();
  ::sigaction(SIGPIPE, &before, nullptr);
  return protocol;
}

/// Replaces httplib's default of SO_REUSEPORT, which would let two servers share a port.
void setSocketOptions(int socket) {
  const int on = 1;
  (void)::setsockopt(platform::withFlags(socket, O_NONBLOCK), SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
}

[[nodiscard]] std::optional<Response> refusalOf(const httplib::Request& request, const ServerOptions& options) {
  if (request.get_header_value_count("Host") != 1) return Response{400, "the request must have one Host header\n"};
  if (!isAllowedHost(request.get_header_value("Host"), options))
    return Response{403, "the name in the Host header is not allowed; send 'Host: localhost'\n"};
  const std::string methods = options.allowsPutAndDelete ? "GET, HEAD, POST, PUT, DELETE" : "GET, HEAD, POST";
  if (std::ranges::count(splitList(methods), request.method) == 0)
    return Response{.status = 405, .body = "use one of " + methods + "\n", .headers = {{"Allow", methods}}};
  if (request.has_header("Content-Encoding") || request.is_multipart_form_data())
    return Response{415, "the body must not be compressed or a multipart form\n"};
  return std::nullopt;
}

[[nodiscard]] Request convert(const httplib::Request& parsed) {
  Request request{
      parsed.method == "HEAD" ? "GET" : parsed.method, parsed.path, {parsed.params.begin(), parsed.params.end()}};
  request.segments = segmentsOf(parsed.target);
  for (const auto& [name, value] : parsed.headers) {
    if (const auto [entry, isNew] = request.headers.emplace(lowerCase(name), value); !isNew)
      entry->second.append(", ").append(value);
  }
  return request;
}

struct Connection {
  enum class Stage { Reading, Writing, Handling, Evicted, Ended };  ///< eviction prefers the first to the second

  Connection(int descriptor, const platform::Event& stop, const ServerOptions& options)
      : socket(descriptor), stream(descriptor, stop, options) {}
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
  // Only the connection's thread uses these.
  BoundedStream stream;
  Request request;
  std::optional<Response> refusal;
  // The server's mutex guards these.
  Stage stage = Stage::Reading;
  TimePoint since = systemClock().now();
  std::size_t unsentBytes = 0;
};
using Stage = Connection::Stage;

class BoundedServer final : public Server {
 public:
  BoundedServer(ServerOptions options, Handler handler) : options_(std::move(options)), handler_(std::move(handler)) {
    protocol_->set_socket_options(setSocketOptions);
    protocol_->set_tcp_nodelay(true);
    protocol_->set_default_headers({options_.headers.begin(), options_.headers.end()});
    protocol_->set_payload_max_length(SIZE_MAX);  // readBody() has the limit
    protocol_->Post("/", [this](const httplib::Request& request, httplib::Response& response,
                                const httplib::ContentReader& read) { respond(request, response, &read); });
    protocol_->set_pre_routing_handler([this](const httplib::Request& request, httplib::Response& response) {
      const bool hasBody = request.has_header("Transfer-Encoding") ||
                           (request.has_header("Content-Length") && request.get_header_value("Content-Length") != "0");
      if (request.method == "POST" && hasBody) return Protocol::HandlerResponse::Unhandled;
      respond(request, response, nullptr);
      return Protocol::HandlerResponse::Handled;
    });
  }

  ~BoundedServer() override {
    {
      const MutexLock lock(mutex_);
      isStopping_ = true;
    }
    changed_.notifyAll();
    stop_.signal();
    if (acceptor_.joinable()) acceptor_.join();
    if (listener_ >= 0) ::close(listener_);
    for (Connection& connection : connections_) connection.thread.join();
  }

  [[nodiscard]] Status listen() {
    errno = 0;
    const int port = options_.port == 0 ? protocol_->bind_to_any_port(options_.host)
                                        : (protocol_->bind_to_port(options_.host, options_.port) ? options_.port : -1);
    listener_ = protocol_->releaseListener();
    if (port < 0 || ::listen(listener_, SOMAXCONN) != 0) {  // httplib's backlog is 5
      const bool isKnown = errno == EADDRINUSE || errno == EACCES || errno == EMFILE || errno == ENFILE;
      const char* cause = isKnown ? std::strerror(errno) : "this machine has no such address";
      return fail(ErrorCode::IoFailed,
                  fmt::format("cannot listen for {} on {}: {}", options_.purpose, address(), cause));
    }
    options_.port = static_cast<std::uint16_t>(port);
    acceptor_ = startThread([this] { acceptAll(); });
    return {};
  }

  std::string url() const override { return "http://" + address(); }

 private:
  [[nodiscard]] std::string address() const {
    if (options_.host.find(':') == std::string::npos) return fmt::format("{}:{}", options_.host, options_.port);
    return fmt::format("[{}]:{}", options_.host, options_.port);
  }

  void acceptAll() {
    for (;;) {
      pollfd watched[] = {{listener_, POLLIN, 0}, {stop_.descriptor(), POLLIN, 0}};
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
    const int socket = platform::acceptSocket(listener_);
    if (socket < 0) return false;
    try {
      std::list<Connection> added;
      Connection& connection = added.emplace_back(socket, stop_, options_);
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
      if (const auto head = connection.stream.readHead(); head != BoundedStream::Head::Missing) {
        Protocol::serve(*protocol_, connection.stream, [&](httplib::Request& request) {
          connection.refusal = refusalOf(request, options_);
          if (head == BoundedStream::Head::TooLarge) connection.refusal = {431, "the headers exceed 32 KiB\n"};
          connection.request = convert(request);
          if (request.method == "PUT") request.method = "POST";  // one route reads all bodies
          request.path = "/";                       // routing uses std::regex, which recurses for each character
          request.remote_port = connection.socket;  // for connectionOf(); a request has no field for user data
        });
        advance(connection, Stage::Reading);
        connection.stream.finish();
      }
    } catch (const std::exception&) {  // out of memory; the client sees the connection close
    }
    connection.request = {};
    const MutexLock lock(mutex_);
    ::close(connection.socket);
    connection.enter(Stage::Ended);
    changed_.notifyAll();
  }

  [[nodiscard]] Connection& connectionOf(const httplib::Request& request) {
    const MutexLock lock(mutex_);
    return *std::find_if(connections_.rbegin(), connections_.rend(),  // an older one may have had the same descriptor
                         [&request](const Connection& connection) { return connection.socket == request.remote_port; });
  }

  /// Also evicts the oldest connections whose responses exceed the memory limit together with this one.
  void advance(Connection& connection, Stage stage, std::size_t unsentBytes = 0) {
    const MutexLock lock(mutex_);
    if (connection.stage == Stage::Evicted) return;
    std::size_t total = unsentBytes;
    for (auto other = connections_.rbegin(); other != connections_.rend(); ++other) {
      // Small responses cannot add up to the limit.
      if (std::min(unsentBytes, other->unsentBytes) < kMaxUnsentBytes / kMaxConnections) continue;
      if ((total += other->unsentBytes) > std::max(kMaxUnsentBytes, 3 * unsentBytes)) other->evict();
    }
    connection.enter(stage, unsentBytes);
  }

  void respond(const httplib::Request& request, httplib::Response& output, const httplib::ContentReader* read) {
    Connection& connection = connectionOf(request);
    if (!connection.refusal && read != nullptr) connection.refusal = readBody(*read, connection.request.body);
    Response response = connection.refusal ? *connection.refusal : handle(connection);
    advance(connection, Stage::Writing, response.body.size());
    connection.stream.allow(options_.timeout);
    output.status = response.status;
    output.body = std::move(response.body);
    response.headers.emplace("Content-Type", response.contentType);
    for (const auto& [name, value] : response.headers) {
      output.headers.erase(name);
      output.set_header(name, value);
    }
  }

  /// Returns a response if the body is refused.
  [[nodiscard]] std::optional<Response> readBody(const httplib::ContentReader& read, std::string& body) const {
    const std::size_t limit = options_.maxBodyBytes;
    if (read([&](const char* data, std::size_t size) { return body.append(data, size).size() <= limit; })) return {};
    if (body.size() > limit) return Response{413, fmt::format("the body must have at most {} bytes\n", limit)};
    return Response{400, "the body is incomplete\n"};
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

  [[nodiscard]] Response handle(Connection& connection) {
    Response response{500, "the server failed to handle the request\n"};
    if (!awaitTurn(connection)) return {503, "the server is busy; try again\n"};
    try {
      response = handler_(connection.request);
    } catch (...) {  // its text could hold a secret
    }
    const MutexLock lock(mutex_);
    --running_;
    changed_.notifyAll();
    return response;
  }

  ServerOptions options_;
  Handler handler_;
  std::unique_ptr<Protocol> protocol_ = makeProtocol();
  int listener_ = -1;
  platform::Event stop_;
  Mutex mutex_;
  CondVar changed_;
  std::list<Connection> connections_ KLAMM_GUARDED_BY(mutex_);  ///< the oldest first
  std::size_t running_ KLAMM_GUARDED_BY(mutex_) = 0;
  bool isStopping_ KLAMM_GUARDED_BY(mutex_) = false;
  Thread acceptor_;
};

}  // namespace

std::vector<std::string> segmentsOf(std::string_view target) {
  std::string_view path = target.substr(0, target.find('?'));
  while (path.starts_with('/')) path.remove_prefix(1);
  while (path.ends_with('/')) path.remove_suffix(1);
  std::vector<std::string> segments(path.empty() ? 0 : 1);
  for (const char *next = path.data(), *end = next + path.size(); next != end; ++next) {
    if (unsigned char byte = 0;
        *next == '%' && end - next > 2 && std::from_chars(next + 1, next + 3, byte, 16).ptr == next + 3) {
      segments.back() += static_cast<char>(byte);
      next += 2;
    } else if (*next == '/') {
      segments.emplace_back();
    } else {
      segments.back() += *next;
    }
  }
  return segments;
}

Result<std::unique_ptr<Server>> Server::open(ServerOptions options, Handler handler) {
  if (options.host.empty())
    return fail(ErrorCode::InvalidConfig, fmt::format("cannot listen for {}: the host is empty", options.purpose));
  auto server = std::make_unique<BoundedServer>(std::move(options), std::move(handler));
  KLAMM_TRY(server->listen());
  return std::unique_ptr<Server>(std::move(server));
}

std::optional<Response> post(const std::string& host, int port, const std::string& body, std::chrono::seconds timeout) {
  const WithoutSigpipe withoutSigpipe;
  httplib::Client client(host, port);
  client.set_tcp_nodelay(true);
  client.set_connection_timeout(std::chrono::seconds(30));
  client.set_read_timeout(timeout);
  const auto response = client.Post("/", body, "text/plain");
  if (!response) return std::nullopt;
  return Response{response->status, response->body};
}

}  // namespace klamm::broker::http

#pragma once
// The broker's listeners, connections and connection limits.

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <unordered_map>
#include <vector>

#include "base/lifetime.h"
#include "base/logging.h"
#include "net/transport.h"
#include "server/handler_table.h"
#include "server/line_limiter.h"
#include "server/listener_config.h"
#include "server/request_hook.h"
#include "server/stage.h"
#include "work/timer.h"

namespace klamm::broker::server {

class ClientConnection;
class ClientQuotaManager;

/// Counts connections and enforces their limits. Uses no sockets. Threading: one thread.
class ConnectionCounts {
 public:
  struct Limits {
    std::uint64_t total = 0x7FFFFFFF;
    std::uint64_t perIp = 0x7FFFFFFF;
    std::map<std::string, std::uint64_t> perIpOverrides = {};
  };
  explicit ConnectionCounts(Limits limits) : limits_(std::move(limits)) {}
  /// Counts a new connection and returns an empty string, or returns the reason to reject it.
  [[nodiscard]] std::string admit(const std::string& ip, bool ignoresTotal = false);
  void leave(const std::string& ip);
  [[nodiscard]] std::uint64_t total() const noexcept { return total_; }

 private:
  Limits limits_;
  std::uint64_t total_ = 0;
  std::unordered_map<std::string, std::uint64_t> perIp_;
};

/// Accepts connections and serves their requests from the handler table.
///
/// Each connection's requests are served one at a time. Reading pauses while a request is pending, which applies
/// backpressure. Connections that are idle, violate the protocol or exceed a limit are closed and logged.
///
/// Clients cannot lock other brokers out of the peer listener. A connection beyond the limits stays open there until
/// its first request, and is served if that carries a broker's client id. If the peer listener is not the only one,
/// max.connections does not apply to it at all, as in Kafka.
///
/// Threading: the loop. Responses may come from any thread.
class Server {
 public:
  struct Options {
    std::vector<ListenerConfig> listeners = {};
    ConnectionLimits limits = {};
    ConnectionCounts::Limits counts = {};
    std::string peerListener = {};  ///< the listener that other brokers connect to, if any
    net::SocketOptions socket = {};
    int backlog = 50;
    Log requests = {};                  ///< one line per request
    RequestMetrics* metrics = nullptr;  ///< null: nothing is counted
    /// See RequestHook::servePrivate(). If this is unset, the private API is unsupported like any unknown one.
    std::function<bool(const protocol::RequestFrame&, SendResponse)> servePrivate = {};
  };
  /// Clients can trigger lines in `log`; see limitLines().
  Server(net::Transport& transport, const HandlerTable& handlers, RunHandler runHandler, Options options, Log log);
  ~Server();
  Server(const Server&) = delete;
  Server& operator=(const Server&) = delete;

  /// Reserves the port of every listener. Connections are refused until start(), so that clients try another broker. If
  /// a port is in use, the error names it.
  [[nodiscard]] Status bind();
  /// Enforces the quotas on requests and new connections. `quotas` must outlive the server.
  void setQuotas(ClientQuotaManager* quotas) noexcept { quotas_ = quotas; }
  /// Starts accepting connections. Later calls do nothing.
  [[nodiscard]] Status start();
  /// Starts only the listeners with these names. start() starts the others.
  [[nodiscard]] Status startEarly(const std::vector<std::string>& names);
  /// Call it before starting. Without an authorizer, every request is allowed.
  void setAuthorizer(const Authorizer* authorizer) noexcept { authorizer_ = authorizer; }
  /// Returns the listener's first bound address, with the actual port if 0 was configured.
  [[nodiscard]] const net::Endpoint* boundAddress(std::string_view listener) const;
  [[nodiscard]] const std::vector<ListenerConfig>& listeners() const noexcept { return options_.listeners; }
  [[nodiscard]] std::size_t connectionCount() const noexcept { return connections_.size(); }

  /// Stops listening, sends queued responses until `deadline`, and closes all connections.
  void close(TimePoint deadline);
  /// Returns true once every connection has ended after close().
  [[nodiscard]] bool isDrained() const;

 private:
  friend class ClientConnection;
  struct BoundSocket {
    const ListenerConfig* listener = nullptr;  ///< in options_
    std::unique_ptr<net::Listener> socket = {};
    bool isListening = false;
  };
  [[nodiscard]] Status bindListener(ListenerConfig& listener);
  [[nodiscard]] Status listen(BoundSocket& bound);
  [[nodiscard]] std::shared_ptr<net::ConnectionHandler> acceptFrom(const ListenerConfig& listener,
                                                                   const std::shared_ptr<net::Connection>& connection);
  void awaitIdentity(ClientConnection& connection, std::string excess, Millis delay);
  /// Returns whether a request claims to come from another broker.
  [[nodiscard]] bool isPeer(std::string_view listener, std::string_view clientId) const;
  /// Returns whether a connection beyond the limits may be served, given the client id of its first request.
  [[nodiscard]] bool admitPeer(const ClientConnection& connection, std::string_view clientId);
  void forget(ClientConnection& connection, const std::string& ip);
  void sweepIdle();
  void continueSweep();
  void scheduleSweep();

  net::Transport& transport_;
  HandlerTable handlers_;
  RunHandler runHandler_;
  Options options_;
  Log log_;
  ConnectionCounts counts_;
  ClientQuotaManager* quotas_ = nullptr;
  std::vector<BoundSocket> bound_;
  std::map<std::uint64_t, std::weak_ptr<ClientConnection>> connections_;  ///< in the order of their arrival
  std::uint64_t accepted_ = 0;
  // The numbers of the connections beyond the limits, which counts_ does not include.
  std::set<std::uint64_t> unidentified_;
  std::set<std::uint64_t> extraPeers_;
  std::vector<std::weak_ptr<ClientConnection>> closing_;
  std::vector<std::weak_ptr<ClientConnection>> sweeping_;  ///< connections left to check in the current sweep
  const Authorizer* authorizer_ = nullptr;
  Timer sweepTimer_;
  bool started_ = false;
  Lifetime lifetime_;
};

}  // namespace klamm::broker::server

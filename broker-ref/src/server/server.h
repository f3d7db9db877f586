#pragma once
// The broker's listeners, connections and connection limits.

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <unordered_map>
#include <vector>

#include "base/lifetime.h"
#include "base/logging.h"
#include "net/transport.h"
#include "server/handler_table.h"
#include "server/line_limiter.h"
#include "server/listener_config.h"
#include "server/stage.h"

namespace klamm::broker::server {

class ClientConnection;
class RequestHook;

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
  [[nodiscard]] std::string admit(const std::string& ip);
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
/// Threading: the loop. Responses may come from any thread.
class Server {
 public:
  struct Options {
    std::vector<ListenerConfig> listeners = {};
    ConnectionLimits limits = {};
    ConnectionCounts::Limits counts = {};
    net::SocketOptions socket = {};
    int backlog = 50;
    Log requests = {};            ///< one line per request
    RequestHook* hook = nullptr;  ///< sees each request before its handler
  };
  /// Set `broker` before start(). Clients can trigger lines in `log`; see limitLines().
  Server(net::Transport& transport, const HandlerTable& handlers, BrokerContext*& broker, Options options, Log log);
  ~Server();
  Server(const Server&) = delete;
  Server& operator=(const Server&) = delete;

  /// Binds every listener. Connections wait until start(). If a port is in use, the error names it.
  [[nodiscard]] Status bind();
  /// Starts serving requests, including those that arrived earlier.
  void start();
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
  struct Bound {
    std::string listener = {};
    std::unique_ptr<net::Listener> socket = {};
  };
  [[nodiscard]] Status bindOne(ListenerConfig& listener);
  [[nodiscard]] Result<std::unique_ptr<net::Listener>> listenAt(const ListenerConfig& listener,
                                                                const net::Endpoint& at);
  [[nodiscard]] std::shared_ptr<net::ConnectionHandler> acceptFrom(const ListenerConfig& listener,
                                                                   const std::shared_ptr<net::Connection>& connection);
  void forget(ClientConnection& connection, const std::string& ip);
  void sweepIdle();
  void continueSweep();
  void scheduleSweep();

  net::Transport& transport_;
  HandlerTable handlers_;
  BrokerContext*& broker_;
  Options options_;
  Log log_;
  ConnectionCounts counts_;
  std::vector<Bound> bound_;
  std::map<std::uint64_t, std::weak_ptr<ClientConnection>> connections_;  ///< in the order of their arrival
  std::uint64_t accepted_ = 0;
  std::vector<std::weak_ptr<ClientConnection>> closing_;
  std::vector<std::weak_ptr<ClientConnection>> sweeping_;  ///< connections left to check in the current sweep
  net::TimerId sweep_ = 0;
  bool started_ = false;
  bool closed_ = false;
  Lifetime lifetime_;
};

}  // namespace klamm::broker::server

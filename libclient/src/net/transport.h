#pragma once
// The network interface: framed connections and listeners. Implemented by Asio and by the simulator.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "base/buffer_chain.h"
#include "base/logging.h"
#include "base/result.h"
#include "net/loop.h"
#include "net/tls/empty_subject.h"

namespace klamm::net {

class Connection;
class Route;
class TlsContext;

struct Endpoint {
  std::string host = {};  ///< a name or a numeric IPv4 or IPv6 address, without brackets
  std::uint16_t port = 0;
  /// Returns "host:port", with brackets around an IPv6 address.
  [[nodiscard]] std::string toString() const;
  friend bool operator==(const Endpoint&, const Endpoint&) = default;
};

struct SocketOptions {
  int sendBuffer = -1;     ///< SO_SNDBUF; -1 leaves it to the system
  int receiveBuffer = -1;  ///< SO_RCVBUF; -1 leaves it to the system
  /// TCP congestion control for peers on the loopback interface; empty leaves it to the system.
  std::string loopbackCongestion = {};
  int maxUnsent = -1;  ///< TCP_NOTSENT_LOWAT: the bytes that may wait in the kernel, apart from those on their way
};

struct ConnectionOptions {
  SocketOptions socket = {};
  /// Maximum frame size, excluding the 4-byte length. A larger frame closes the connection before any allocation.
  std::size_t maxFrame = 100 * 1024 * 1024;
  /// send() closes the connection if more than this is already queued, because the peer is not reading.
  std::size_t maxQueued = std::size_t{256} * 1024 * 1024;
  /// If set, the connection opens after a TLS handshake. A client's connect() deadline includes the handshake.
  std::shared_ptr<const TlsContext> tls = {};
  Duration tlsHandshakeTimeout = std::chrono::seconds(30);  ///< on the accepting side
  /// Index of the resolved address to try first, modulo the number of addresses. Increment it to skip an unusable
  /// server.
  std::size_t firstAddress = 0;
  /// If set, connect() reaches the endpoint at another address or through a proxy. TLS still checks the endpoint's
  /// name.
  std::shared_ptr<const Route> route = {};
};

/// Receives a connection's events on the loop's thread. onClosed is called exactly once, and last.
class ConnectionHandler {
 public:
  virtual ~ConnectionHandler() = default;
  /// The connection can carry frames. On the accepting side this is the first call, unless a TLS handshake fails.
  virtual void onOpen(Connection&) {}
  /// Receives one frame, without its length, as a slice of a ref-counted read buffer. The handler may pause reading,
  /// send or close.
  virtual void onFrame(Connection&, Buffer frame) = 0;
  /// Receives the first part of a large frame (over 64 KiB), without its length, after each read that leaves it
  /// incomplete. The view is valid only during the call. Not called for a frame that arrives in one read.
  virtual void onFrameBegun(Connection&, BytesView /*front*/) {}
  /// Called when a backlog of sent data has been fully written to the socket.
  virtual void onDrained(Connection&) {}
  /// Called when the peer has closed its sending side and all frames are delivered. The connection then closes, unless
  /// the handler pauses reading to finish its responses. After resumeReading(), this is called again.
  virtual void onPeerEnded(Connection&) {}
  /// Reports why the connection ended. An orderly close is NetworkException "the peer closed the connection". If it
  /// never opened, `reason` gives the cause: refused, no such host, or RequestTimedOut for a setup timeout.
  virtual void onClosed(Connection&, const Error& reason) = 0;
};

/// A byte stream of frames, each an int32 length followed by that many bytes.
///
///     connect(): Connecting --onOpen--> Open --+-- close(), error, peer --> Closed (onClosed)
///     accept:    Open                          +-- closeWhenSent() --> Draining --> Closed
///
/// On both sides, the TLS handshake is part of Connecting. If it fails, onClosed gets TlsFailed, which is not
/// retriable. The message names the peer, the cause and the fix.
///
/// The connection keeps its handler until onClosed has returned, and the loop keeps the connection until then.
/// Threading: send(), close(), closeWhenSent() and the getters from any thread; pauseReading, resumeReading and
/// setMaxFrame on the loop's thread only.
class Connection {
 public:
  virtual ~Connection() = default;

  /// Sends a frame that already includes its length. Frames are sent in call order, and are queued before onOpen. If
  /// the queue is empty, the calling thread writes without blocking (gather write, sendfile) and the loop sends the
  /// remainder. The parts are held until written and released under the connection's lock, so their deleters must not
  /// send. Fails if the connection is closed or draining, or has more than maxQueued bytes queued.
  virtual Status send(BufferChain frame) = 0;
  /// Discards unsent data and closes. onClosed gets `reason` later on the loop's thread, never inside this call.
  virtual void close(Error reason) = 0;
  /// Stops reading, sends the queued data and closes. Closes at `deadline` even if data remains.
  virtual void closeWhenSent(Error reason, TimePoint deadline) = 0;

  /// Stops delivering frames, including those already read, and applies backpressure to the peer. Inside onFrame, it
  /// takes effect from the next frame.
  virtual void pauseReading() = 0;
  virtual void resumeReading() = 0;
  /// Sets the limit for later frames, e.g. to raise it after authentication.
  virtual void setMaxFrame(std::size_t bytes) = 0;

  /// Returns the bytes accepted by send() but not yet written to the socket.
  [[nodiscard]] virtual std::size_t queuedBytes() const = 0;
  [[nodiscard]] virtual bool isClosed() const = 0;
  /// Returns the time of the last read or write, for idle timeouts.
  [[nodiscard]] virtual TimePoint lastActive() const = 0;
  /// Returns when the system last took bytes to send.
  [[nodiscard]] virtual TimePoint lastWritten() const { return lastActive(); }
  /// Returns the round trip of TCP's handshake, in which the peer's process has no part. It is zero before onOpen, on
  /// the accepting side, and if the system does not tell.
  [[nodiscard]] virtual Duration roundTrip() const { return {}; }
  /// Returns true if the peer has closed or half-closed the connection. Unread data may remain. Use this while reading
  /// is paused; otherwise onClosed reports the end.
  [[nodiscard]] virtual bool hasPeerEnded() const { return false; }
  /// Returns the peer certificate's subject ("CN=app,O=Example"). Empty before onOpen or without a certificate.
  [[nodiscard]] virtual const std::string& peerSubject() const;
  /// Returns when the peer's certificate expires, in milliseconds since the Unix epoch. Empty like peerSubject().
  [[nodiscard]] virtual std::optional<std::int64_t> peerExpiry() const { return std::nullopt; }
  /// Return the numeric addresses of both ends. The host is empty before onOpen.
  [[nodiscard]] virtual const Endpoint& remote() const = 0;
  [[nodiscard]] virtual const Endpoint& local() const = 0;
};

/// Accepts connections until it is destroyed. Threading: created and destroyed on the loop's thread (or before run(),
/// or after it); local() from any thread.
class Listener {
 public:
  virtual ~Listener() = default;
  /// Returns the bound address, with the actual port if 0 was requested.
  [[nodiscard]] virtual const Endpoint& local() const = 0;
};

struct ListenOptions {
  ConnectionOptions connection = {};
  int backlog = 50;  ///< Kafka's socket.listen.backlog.size
};

/// Returns the handler for a new connection, or null to close it. The connection's addresses are already known.
using AcceptHandler = std::function<std::shared_ptr<ConnectionHandler>(const std::shared_ptr<Connection>&)>;

/// Makes connections that live on one loop.
/// Threading: connect() from any thread; listen() on the loop's thread or before run().
class Transport {
 public:
  virtual ~Transport() = default;
  [[nodiscard]] virtual Loop& loop() = 0;
  /// Resolves the host if necessary and tries each address until `deadline`. Does not block; onOpen or onClosed reports
  /// the result.
  virtual std::shared_ptr<Connection> connect(const Endpoint& to, const ConnectionOptions& options, TimePoint deadline,
                                              std::shared_ptr<ConnectionHandler> handler) = 0;
  /// Listens on one address. An empty host or "0.0.0.0" means all IPv4 interfaces, and "::" all IPv6 ones (without
  /// IPv4). Port 0 picks a free port. Fails with a specific message if the address is in use, not local or not
  /// permitted.
  virtual Result<std::unique_ptr<Listener>> listen(const Endpoint& at, const ListenOptions& options,
                                                   AcceptHandler accept) = 0;
};

/// Makes the loops and the connections of a Simulation. Threading: as Simulation.
class SimulatedNetwork {
 public:
  virtual ~SimulatedNetwork() = default;
  [[nodiscard]] virtual std::unique_ptr<Loop> makeLoop() = 0;
  [[nodiscard]] virtual std::unique_ptr<Transport> makeTransport(Loop& loop) = 0;

  /// Null outside of tests.
  [[nodiscard]] static SimulatedNetwork* current() noexcept { return current_; }
  static void install(SimulatedNetwork* network) noexcept { current_ = network; }

 private:
  static inline constinit SimulatedNetwork* current_ = nullptr;
};

/// These create an Asio loop and transport, or simulated ones if a SimulatedNetwork is installed. Stop the loop, then
/// destroy the transport, then the loop.
[[nodiscard]] std::unique_ptr<Loop> makeLoop(const Clock& clock = systemClock());
[[nodiscard]] std::unique_ptr<Transport> makeTransport(Loop& loop, Log log = {});

}  // namespace klamm::net

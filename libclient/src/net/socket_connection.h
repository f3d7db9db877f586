#pragma once
// Connection over a TCP socket.

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "base/mutex.h"
#include "base/state_table.h"
#include "net/address.h"
#include "net/asio_loop.h"
#include "net/frame_reader.h"
#include "net/output_queue.h"
#include "net/proxy_handshake.h"
#include "net/tls_stream.h"
#include "net/transport.h"
#include "net/watcher.h"

namespace klamm::net {

/// Applies SocketOptions, TCP_NODELAY and keep-alive. Ignores failures, since the system defaults also work.
///
/// Do not add SO_RCVLOWAT to save wakeups. Linux sizes the receive window by how much is read in a round trip, so on a
/// long link the window could stay at that threshold for seconds.
void applyOptions(int socket, const SocketOptions& options, const SocketAddress& peer) noexcept;

/// A connection passes through these phases:
///
///     Connecting                 -> Open       connected or accepted, and any TLS handshake is complete
///     Connecting, Open           -> Draining   closeWhenSent() with unsent data
///     Connecting, Open, Draining -> Closed     close(), an error, the peer closed, or draining ended
///
/// Only the loop's thread reads. Any thread that holds `mutex_` may write, and does so directly if nothing is queued.
///
/// To close, a thread sets `phase_` to Closed under the lock and posts finish(). finish() closes the descriptor on the
/// loop's thread and calls onClosed, so the descriptor is never closed during a write.
///
/// Both directions share one TLS session, also guarded by `mutex_`. Decryption can delay a writer by a few TLS records.
///
/// Threading: see Connection.
class SocketConnection final : public Connection,
                               public WatchTarget,
                               public std::enable_shared_from_this<SocketConnection> {
 public:
  enum class Phase { Connecting, Open, Draining, Closed };
  static constexpr StateTable<Phase, 4> kPhases = {
      "SocketConnection",
      {
          {Phase::Connecting, "Connecting", {Phase::Open, Phase::Draining, Phase::Closed}},
          {Phase::Open, "Open", {Phase::Draining, Phase::Closed}},
          {Phase::Draining, "Draining", {Phase::Closed}},
          {Phase::Closed, "Closed", {}},
      },
  };

  /// Called when the connection has ended and may be forgotten.
  using EndedCallback = std::function<void(SocketConnection&)>;

  SocketConnection(AsioLoop& loop, ConnectionOptions options, std::shared_ptr<ConnectionHandler> handler,
                   EndedCallback onEnded);
  ~SocketConnection() override;

  // Setup, on the loop's thread.
  /// Tries the addresses in turn, dividing the time until `deadline` among them.
  void startConnecting(std::vector<SocketAddress> addresses, TimePoint deadline);
  /// Sets the endpoint for TLS host verification and errors. Call it before sharing the connection.
  void setTarget(Endpoint target) { target_ = std::move(target); }
  /// Closes a connection that never opened. `cause` starts with the host or the address that was dialled.
  void failToConnect(ErrorCode code, const std::string& cause);
  /// Takes ownership of an accepted socket. Set the handler next, then call open().
  [[nodiscard]] Status adopt(int socket);
  void setHandler(std::shared_ptr<ConnectionHandler> handler) { handler_ = std::move(handler); }
  void open();
  /// Releases everything without callbacks, for use when the loop has stopped or is being destroyed.
  void abandon();

  Status send(BufferChain frame) override;
  void close(Error reason) override;
  void closeWhenSent(Error reason, TimePoint deadline) override;
  void pauseReading() override { paused_ = true; }
  void resumeReading() override;
  void setMaxFrame(std::size_t bytes) override { reader_.setMaxFrame(bytes); }
  [[nodiscard]] std::size_t queuedBytes() const override;
  [[nodiscard]] bool isClosed() const override;
  [[nodiscard]] TimePoint lastActive() const override;
  [[nodiscard]] TimePoint lastWritten() const override {
    return TimePoint(lastWritten_.load(std::memory_order_relaxed));
  }
  [[nodiscard]] Duration roundTrip() const override { return roundTrip_.load(std::memory_order_relaxed); }
  [[nodiscard]] bool hasPeerEnded() const override;
  [[nodiscard]] const std::string& peerSubject() const override { return peerSubject_; }
  [[nodiscard]] std::optional<std::int64_t> peerExpiry() const override { return peerExpiry_; }
  [[nodiscard]] const Endpoint& remote() const override { return remote_; }
  [[nodiscard]] const Endpoint& local() const override { return local_; }

  void onReadable() override;
  void onWritable() override;

 private:
  [[nodiscard]] bool isOpen() const;
  /// Returns true if the connection is open or in a TLS handshake, even if the handler has paused reading.
  [[nodiscard]] bool readsLocked() const KLAMM_REQUIRES(mutex_);
  [[nodiscard]] bool mayRead() const;
  /// Returns true if the loop has data to write once the socket is writable.
  [[nodiscard]] bool unsentLocked() const KLAMM_REQUIRES(mutex_);
  /// Returns true if all queued data has been written.
  [[nodiscard]] bool sentLocked() const KLAMM_REQUIRES(mutex_);
  void tryNextAddress();
  void finishConnect();
  void onAttemptFailed(const std::string& reason);
  /// Gives up the current address, and tries the next.
  void abandonAttempt(const std::string& reason);
  void startTunnel(const Proxy& proxy);
  void continueTunnel();
  /// Closes the socket if it cannot be watched.
  [[nodiscard]] Status takeSocket(int socket);
  void releaseSocket() noexcept;
  void startHandshake();
  void onOpened();
  void readSome();
  /// The result of a read: more data may be ready, the socket is probably empty, the peer has sent its last frame, or
  /// reading has ended.
  enum class ReadStatus { Filled, Emptied, PeerEnded, Ended };
  ReadStatus readOnce();
  ReadStatus readPlain(int socket);
  ReadStatus readTls();
  void onEndOfStream();
  void deliverFrames();
  void startWriting();
  void writeSome();
  void closeLocked(Error reason) KLAMM_REQUIRES(mutex_);
  [[nodiscard]] Status flushLocked() KLAMM_REQUIRES(mutex_);
  void finish();
  void touch() noexcept { lastActive_.store(loop_.now().time_since_epoch(), std::memory_order_relaxed); }

  AsioLoop& loop_;
  const ConnectionOptions options_;
  EndedCallback onEnded_;

  // Loop thread only.
  std::shared_ptr<ConnectionHandler> handler_;
  std::unique_ptr<Watcher> watcher_;
  FrameReader reader_;
  std::vector<SocketAddress> addresses_;
  std::size_t nextAddress_ = 0;
  std::string attempts_;  ///< errors from the addresses tried so far
  TimePoint connectDeadline_ = {};
  TimerId timer_ = 0;  ///< connect timeout, and later the drain timeout
  TimerId handshakeTimer_ = 0;
  std::unique_ptr<ProxyHandshake> tunnel_;  ///< set until the proxy has opened the tunnel
  bool connected_ = false;                  ///< TCP and any tunnel are connected; a TLS handshake may follow
  bool handshaking_ = false;
  bool paused_ = false;
  bool reading_ = false;  ///< readSome() is on the stack
  Endpoint target_;
  Endpoint remote_;
  Endpoint local_;
  std::string peerSubject_;
  std::optional<std::int64_t> peerExpiry_;

  mutable Mutex mutex_;
  Phase phase_ KLAMM_GUARDED_BY(mutex_) = Phase::Connecting;
  int socket_ KLAMM_GUARDED_BY(mutex_) = -1;
  OutputQueue output_ KLAMM_GUARDED_BY(mutex_);
  std::unique_ptr<TlsStream> tls_ KLAMM_GUARDED_BY(mutex_);  ///< created for the handshake if options_.tls is set
  bool waitingToWrite_ KLAMM_GUARDED_BY(mutex_) = false;     ///< while set, only the loop thread may write
  Error reason_ KLAMM_GUARDED_BY(mutex_);
  std::atomic<Duration> lastActive_;
  std::atomic<Duration> lastWritten_ = Duration::zero();
  std::atomic<Duration> roundTrip_ = Duration::zero();
};

}  // namespace klamm::net

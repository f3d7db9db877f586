#pragma once
// A TLS session that works on memory buffers instead of a socket.

#include <klamm/bytes.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/result.h"
#include "net/tls/context.h"

namespace klamm::net {

/// The owner moves bytes between the engine and the socket:
///
///     socket --onReceived()--> | engine | --read()-->   frames
///     socket <--toSend()---- |        | <--write()--  frames
///
///     Handshaking --handshake()--> Established --read() gave something--> Flowing
///
/// A failure during the handshake is TlsFailed, which is not retriable. The same applies until the peer's first data
/// arrives, because that is when a TLS 1.3 server rejects a client certificate. Later failures are NetworkException, as
/// are a peer's close and internal-error alerts. After a failure, toSend() holds the alert for the peer.
///
/// Limits: a handshake may use 256 KiB. Unread input is at most one onReceived() call plus one 16 KiB record. Output is
/// the caller's data plus TLS replies, which can be about ten times the input, so check toSend() after each read(). A
/// renegotiation request fails the session, as in Kafka.
///
/// Threading: one thread at a time (the connection's lock).
class TlsEngine {
 public:
  /// Creates a session. For a client, `host` is the name or IP address to match against the certificate; a name is also
  /// sent as SNI. `peer` identifies the other side in errors.
  [[nodiscard]] static Result<std::unique_ptr<TlsEngine>> make(std::shared_ptr<const TlsContext> context,
                                                               const std::string& host, std::string peer);
  /// Runs a handshake between two contexts in memory, without checking the host name.
  [[nodiscard]] static Status tryHandshake(std::shared_ptr<const TlsContext> client,
                                           std::shared_ptr<const TlsContext> server);
  ~TlsEngine();
  TlsEngine(const TlsEngine&) = delete;
  TlsEngine& operator=(const TlsEngine&) = delete;

  /// Feeds in bytes from the peer. Continues the handshake if one is in progress.
  [[nodiscard]] Status onReceived(BytesView bytes);
  /// Starts or continues the handshake. For a client, this produces the first bytes.
  [[nodiscard]] Status handshake();
  [[nodiscard]] bool established() const noexcept { return established_; }
  /// Returns true once the peer has sent application data, which shows that it accepted us.
  [[nodiscard]] bool flowing() const noexcept { return flowing_; }

  /// Decrypts into `room`. Returns 0 if no data is available or peerClosed().
  [[nodiscard]] Result<std::size_t> read(std::span<std::byte> room);
  /// Returns true if the peer has sent close_notify.
  [[nodiscard]] bool peerClosed() const noexcept { return peerClosed_; }
  /// Encrypts all of `plain`. If a TLS protocol message from the peer is incomplete, holds the data back until read()
  /// has seen the rest. Requires established().
  [[nodiscard]] Status write(BytesView plain);
  /// Returns true if write() is holding data back. The caller should read first.
  [[nodiscard]] bool holdsBack() const noexcept { return !heldBack_.empty(); }
  [[nodiscard]] std::size_t heldBackBytes() const noexcept { return heldBack_.size(); }

  /// Returns the encrypted bytes to send. They are valid until the next call.
  [[nodiscard]] BytesView toSend() const;
  void onSent(std::size_t count);
  /// Sends close_notify.
  void sendCloseNotify();

  /// Returns the error for an end of stream in the current state.
  [[nodiscard]] Error endOfStream() const;
  /// Returns the peer certificate's subject in Java's RFC 2253 format, or an empty string if there is no certificate.
  [[nodiscard]] std::string peerSubject() const;
  /// Returns when the peer's certificate expires, in milliseconds since the Unix epoch.
  [[nodiscard]] std::optional<std::int64_t> peerExpiry() const;

 private:
  struct Session;
  TlsEngine(std::shared_ptr<const TlsContext> context, std::unique_ptr<Session> session, std::string peer);
  [[nodiscard]] Status writeHeldBack();
  [[nodiscard]] Error failure() const;

  const std::shared_ptr<const TlsContext> context_;
  const std::unique_ptr<Session> session_;
  const std::string peer_;
  std::vector<std::byte> heldBack_;  ///< plaintext that write() has not encrypted yet
  std::size_t handshakeBytes_ = 0;
  std::size_t sent_ = 0;  ///< bytes of the output buffer already sent
  bool established_ = false;
  bool flowing_ = false;
  bool peerClosed_ = false;
};

}  // namespace klamm::net

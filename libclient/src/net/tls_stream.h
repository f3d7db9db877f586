#pragma once
// A TLS session on a socket: the driver around TlsEngine.

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "base/result.h"
#include "net/frame_reader.h"
#include "net/output_queue.h"
#include "net/tls/engine.h"

namespace klamm::net {

/// Moves bytes between a socket, a TlsEngine, a FrameReader and an OutputQueue without blocking. Buffers about 64 KiB
/// of encrypted data plus 256 KiB of TLS replies, and fails beyond that.
/// Threading: guarded by the connection's lock. read() must run on the loop's thread, which owns the FrameReader.
class TlsStream {
 public:
  [[nodiscard]] static Result<std::unique_ptr<TlsStream>> make(std::shared_ptr<const TlsContext> context,
                                                               const std::string& host, std::string peer);

  struct ReadResult {
    std::size_t bytes = 0;  ///< read from the socket
    bool more = false;      ///< call again without waiting for the socket
    bool ended = false;     ///< the peer closed its side; earlier calls returned all its data
  };
  /// Reads the socket once and decrypts into `reader` until its frame is full. The next call returns the rest.
  [[nodiscard]] Result<ReadResult> read(int socket, FrameReader& reader);
  /// Sends pending bytes, then encrypts and sends about `budget` bytes from `queue`. Stops at a file range unless
  /// `files` is true. Returns the bytes written to the socket.
  [[nodiscard]] Result<std::uint64_t> write(int socket, OutputQueue& queue, std::uint64_t budget, bool files);
  /// Returns true if there are encrypted bytes to send, or data in `queue` that can be encrypted now.
  [[nodiscard]] bool unsent(const OutputQueue& queue) const {
    return hasWaitingBytes() || (!hasWriteFailed_ && engine_->established() && !engine_->holdsBack() && !queue.empty());
  }
  /// Returns true if the socket has accepted everything that write() consumed.
  [[nodiscard]] bool isEmpty() const { return !hasWaitingBytes() && (hasWriteFailed_ || !engine_->holdsBack()); }
  /// Returns true if encrypted bytes are waiting to be sent.
  [[nodiscard]] bool hasWaitingBytes() const { return !hasWriteFailed_ && !engine_->toSend().empty(); }
  [[nodiscard]] std::size_t waitingBytes() const { return engine_->toSend().size(); }
  /// Also counts the bytes that cannot be encrypted yet.
  [[nodiscard]] std::size_t unsentBytes() const { return waitingBytes() + engine_->heldBackBytes(); }
  /// Sends the pending alert or close_notify, then ends the stream. Drains the input, because closing a socket with
  /// unread data would discard what we just sent.
  void shutDown(int socket);

  [[nodiscard]] TlsEngine& engine() noexcept { return *engine_; }
  [[nodiscard]] const TlsEngine& engine() const noexcept { return *engine_; }

 private:
  explicit TlsStream(std::unique_ptr<TlsEngine> engine, TlsRole role) : engine_(std::move(engine)), role_(role) {}
  [[nodiscard]] Status checkWaiting() const;
  [[nodiscard]] Status decrypt(FrameReader& reader);
  [[nodiscard]] Result<std::uint64_t> sendWaiting(int socket);
  [[nodiscard]] Status encryptSome(OutputQueue& queue, bool files);

  std::unique_ptr<TlsEngine> engine_;
  TlsRole role_;
  bool hasUnreadInput_ = false;  ///< decrypting stopped because a frame was full
  bool hasWriteFailed_ = false;
};

}  // namespace klamm::net

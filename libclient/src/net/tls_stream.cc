#include "net/tls_stream.h"

#include <sys/socket.h>

#include <array>
#include <cerrno>
#include <cstring>

namespace klamm::net {
namespace {

constexpr std::size_t kBytesPerRead = 32 * 1024;
constexpr std::size_t kRecord = 16 * 1024;          ///< maximum TLS record size
constexpr std::size_t kEncryptAhead = 3 * kRecord;  ///< keep encrypting until this much is pending
/// Limit on unsent output: our encrypted data plus 256 KiB of TLS replies (alerts, key updates). Exceeding it means
/// that the peer is not reading.
constexpr std::size_t kMaxWaiting = kEncryptAhead + 2 * kRecord + 256 * 1024;
constexpr int kMaxReadsAtClose = 8;

[[nodiscard]] bool wouldBlock(int error) noexcept { return error == EAGAIN || error == EWOULDBLOCK || error == EINTR; }

}  // namespace

Result<std::unique_ptr<TlsStream>> TlsStream::make(std::shared_ptr<const TlsContext> context, const std::string& host,
                                                   std::string peer) {
  const TlsRole role = context->role();
  KLAMM_TRY_ASSIGN(auto engine, TlsEngine::make(std::move(context), host, std::move(peer)));
  return std::unique_ptr<TlsStream>(new TlsStream(std::move(engine), role));
}

Result<TlsStream::ReadResult> TlsStream::read(int socket, FrameReader& reader) {
  ReadResult result;
  if (engine_->peerClosed()) {
    result.ended = true;
    return result;
  }
  KLAMM_TRY(checkWaiting());
  if (!hasUnreadInput_) {
    std::array<std::byte, kBytesPerRead> cipher;
    const ssize_t count = ::recv(socket, cipher.data(), cipher.size(), MSG_DONTWAIT);
    if (count < 0) {
      if (wouldBlock(errno)) return result;
      if (errno == ECONNRESET && !engine_->flowing()) return fail(engine_->endOfStream());
      return fail(ErrorCode::NetworkException, std::strerror(errno));
    }
    if (count == 0) {
      result.ended = true;
      return result;
    }
    result.bytes = static_cast<std::size_t>(count);
    result.more = result.bytes == cipher.size();
    KLAMM_TRY(engine_->onReceived({cipher.data(), result.bytes}));
  }
  if (engine_->established()) KLAMM_TRY(decrypt(reader));
  result.more =
      result.more || hasUnreadInput_ || engine_->peerClosed();  // report the end only after delivering the data
  return result;
}

Status TlsStream::checkWaiting() const {
  if (waitingBytes() <= kMaxWaiting) return {};
  return fail(ErrorCode::NetworkException, "the peer triggers TLS responses but does not read them");
}

Status TlsStream::decrypt(FrameReader& reader) {
  hasUnreadInput_ = false;
  while (!engine_->peerClosed()) {
    if (reader.full()) {
      hasUnreadInput_ = true;
      return {};
    }
    KLAMM_TRY_ASSIGN(const std::size_t count, engine_->read(reader.room()));
    KLAMM_TRY(checkWaiting());
    if (count == 0) return {};
    reader.onReceived(count);
  }
  return {};
}

Result<std::uint64_t> TlsStream::write(int socket, OutputQueue& queue, std::uint64_t budget, bool files) {
  std::uint64_t total = 0;
  while (!hasWriteFailed_) {
    KLAMM_TRY_ASSIGN(const std::uint64_t sent, sendWaiting(socket));
    total += sent;
    if (hasWaitingBytes() || !engine_->established() || queue.empty() || total >= budget) break;
    const std::uint64_t before = queue.bytes();
    KLAMM_TRY(encryptSome(queue, files));
    if (queue.bytes() == before) break;  // stopped at a file range, which another thread must read
  }
  return total;
}

/// A TLS 1.3 server rejects a client certificate with an alert that the client must still read. The client therefore
/// keeps reading after a failed write, unless the server has already sent application data.
Result<std::uint64_t> TlsStream::sendWaiting(int socket) {
  std::uint64_t total = 0;
  for (BytesView bytes = engine_->toSend(); !bytes.empty(); bytes = engine_->toSend()) {
    const ssize_t count = ::send(socket, bytes.data(), bytes.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
    if (count < 0 && errno == EINTR) continue;
    if (count < 0 && wouldBlock(errno)) break;
    if (count < 0) {
      if (role_ == TlsRole::Server || engine_->flowing())
        return fail(ErrorCode::NetworkException, std::strerror(errno));
      hasWriteFailed_ = true;
      break;
    }
    engine_->onSent(static_cast<std::size_t>(count));
    total += static_cast<std::uint64_t>(count);
  }
  return total;
}

/// Small parts are gathered into one record.
Status TlsStream::encryptSome(OutputQueue& queue, bool files) {
  std::array<std::byte, kRecord> plain;
  while (!queue.empty() && waitingBytes() < kEncryptAhead && !engine_->holdsBack()) {
    KLAMM_TRY_ASSIGN(const std::size_t count, queue.copyTo(plain, files));
    if (count == 0) break;
    KLAMM_TRY(engine_->write({plain.data(), count}));
  }
  return {};
}

void TlsStream::shutDown(int socket) {
  const bool orderly = engine_->established() && engine_->toSend().empty();
  if (orderly) engine_->sendCloseNotify();
  (void)sendWaiting(socket);
  (void)::shutdown(socket, SHUT_WR);
  std::array<std::byte, kBytesPerRead> dropped;
  for (int i = 0; i < kMaxReadsAtClose && ::recv(socket, dropped.data(), dropped.size(), MSG_DONTWAIT) > 0; ++i) {
  }
}

}  // namespace klamm::net

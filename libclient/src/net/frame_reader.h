#pragma once
// Splits a byte stream into frames.

#include <cstddef>
#include <cstdint>
#include <memory>
#include <new>
#include <optional>
#include <span>

#include "base/buffer.h"
#include "base/result.h"
#include "net/frame_pool.h"

namespace klamm::net {

/// Thrown by FrameReader if it cannot allocate a large frame's buffer. Threading: value type.
struct NoMemoryForFrame : std::bad_alloc {};

/// Each frame is an int32 length followed by that many bytes. Frames are returned without the length, as slices of the
/// read buffer:
///
///     chunk:   [ frame 1 | frame 2 | first bytes of frame 3 ....room.... ]     small frames share a chunk
///     large:   [ frame 4, first bytes ........... room ................. ]     a large frame has memory of its own
///
/// Memory grows with the bytes received, not with the declared length. A chunk grows from 4 KiB to 64 KiB. A large
/// frame's buffer starts at 256 KiB and doubles, or comes from the bounded FramePool. A slice keeps its whole chunk
/// alive, so copy any data that you keep for a long time.
///
/// Threading: one thread. The slices may be passed to any thread.
class FrameReader {
 public:
  explicit FrameReader(std::size_t maxFrame, std::shared_ptr<FramePool> pool = std::make_shared<FramePool>()) noexcept
      : maxFrame_(maxFrame), pool_(std::move(pool)) {}

  FrameReader(const FrameReader&) = delete;
  FrameReader& operator=(const FrameReader&) = delete;
  ~FrameReader() { pool_->giveBack(std::move(large_)); }

  /// Returns the buffer for the next read. It is empty only if full().
  [[nodiscard]] std::span<std::byte> room();
  /// Records that `count` bytes were written to the start of room().
  void onReceived(std::size_t count);
  /// Returns the next complete frame, if any. A negative, zero or oversized length is an unrecoverable error.
  [[nodiscard]] Result<std::optional<Buffer>> next();
  /// Disables the check for a TLS record at the start of the stream, for input that is already decrypted.
  void expectNoTls() noexcept { mayBeTls_ = false; }
  /// Applies to frames whose length has not been parsed yet.
  void setMaxFrame(std::size_t bytes) noexcept { maxFrame_ = bytes; }
  /// Returns true if a large frame is complete. Call next() before reading more.
  [[nodiscard]] bool full() const noexcept { return largeLength_ != 0 && largeFilled_ == largeLength_; }
  /// Returns the received part of a large frame, without its length, or an empty view. Valid until room().
  [[nodiscard]] BytesView begun() const noexcept { return {large_.bytes.get(), largeLength_ != 0 ? largeFilled_ : 0}; }
  /// Returns the number of bytes received but not yet returned in a frame.
  [[nodiscard]] std::size_t pending() const noexcept { return largeLength_ != 0 ? largeFilled_ : end_ - begin_; }

 private:
  static constexpr std::size_t kFirstChunk = 4 * 1024;
  static constexpr std::size_t kMaxChunkSize = 64 * 1024;
  static constexpr std::size_t kFirstLargeBlock = 256 * 1024;
  static constexpr std::size_t kLargeBlockStep = 64 * 1024;

  void startChunk(std::size_t capacity);
  void startLargeFrame(std::size_t length);
  void growLargeFrame();
  [[nodiscard]] Buffer takeLargeFrame();

  std::size_t maxFrame_;
  bool atStart_ = true;  ///< no length has been parsed yet
  bool mayBeTls_ = true;
  std::shared_ptr<std::byte[]> chunk_;
  std::size_t capacity_ = 0;
  std::size_t begin_ = 0;  ///< first byte not handed out
  std::size_t end_ = 0;    ///< past the last byte received
  bool filled_ = false;    ///< the last read filled the buffer, so grow the next chunk

  std::shared_ptr<FramePool> pool_;
  FramePool::Block large_;
  std::size_t largeFilled_ = 0;
  std::size_t largeLength_ = 0;  ///< length of the frame being read into large_, or 0
};

}  // namespace klamm::net

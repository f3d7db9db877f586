#include "net/frame_reader.h"

#include <algorithm>
#include <cstdlib>
#include <cstring>
#include <utility>

#include "base/bytes.h"
#include "base/check.h"
#include "base/format.h"
#include "base/http_peer.h"

namespace klamm::net {
namespace {

constexpr std::size_t kPrefix = sizeof(std::int32_t);

/// Returns true if no slice refers to the chunk. use_count() does not order memory accesses, but copying the pointer
/// does. That ensures that the last reader has finished before we overwrite the chunk.
[[nodiscard]] bool isFree(const std::shared_ptr<std::byte[]>& chunk) noexcept {
  if (chunk.use_count() != 1) return false;
  const std::shared_ptr<std::byte[]> again = chunk;
  return true;
}

}  // namespace

std::span<std::byte> FrameReader::room() {
  if (largeLength_ != 0) {
    const std::size_t wanted = largeLength_ - largeFilled_;
    if (largeFilled_ == large_.capacity && wanted != 0) growLargeFrame();
    return {large_.bytes.get() + largeFilled_, std::min(large_.capacity - largeFilled_, wanted)};
  }
  if (begin_ == end_ && isFree(chunk_)) {  // reuse the chunk
    begin_ = 0;
    end_ = 0;
  }
  const std::size_t wanted = filled_ && capacity_ < kMaxChunkSize ? capacity_ * 2 : std::max(capacity_, kFirstChunk);
  const bool smallTail = capacity_ - end_ < capacity_ / 4;
  if (!chunk_ || smallTail || (wanted > capacity_ && begin_ == end_)) startChunk(wanted);
  return {chunk_.get() + end_, capacity_ - end_};
}

void FrameReader::onReceived(std::size_t count) {
  if (largeLength_ != 0) {
    largeFilled_ += count;
    KLAMM_CHECK(largeFilled_ <= large_.capacity);
    return;
  }
  end_ += count;
  KLAMM_CHECK(begin_ <= end_ && end_ <= capacity_);
  filled_ = end_ == capacity_;
}

Result<std::optional<Buffer>> FrameReader::next() {
  if (largeLength_ != 0) {
    if (largeFilled_ < largeLength_) return std::nullopt;
    return takeLargeFrame();
  }
  if (end_ - begin_ < kPrefix) return std::nullopt;
  const auto claimed = loadBigEndian<std::int32_t>(chunk_.get() + begin_);
  // A TLS record starts with | type | 3 | minor version |. Detect an alert (21) or handshake (22) in the first length.
  const bool first = std::exchange(atStart_, false);
  if (first && mayBeTls_ && claimed >> 16 == 0x1503)
    return fail(ErrorCode::TlsFailed, "the peer responded with TLS: set security.protocol=SSL");
  if (first && mayBeTls_ && claimed >> 16 == 0x1603)
    return fail(ErrorCode::MalformedResponse, "the peer is using TLS on a plaintext port");
  if (claimed <= 0) return fail(ErrorCode::MalformedResponse, formatted("invalid frame length {}", claimed));
  const auto length = static_cast<std::size_t>(claimed);
  if (length > maxFrame_) {
    if (first && beginsHttpResponse({chunk_.get() + begin_, kPrefix}))
      return fail(ErrorCode::MalformedResponse, std::string(kPortSpeaksHttp));
    return fail(ErrorCode::MalformedResponse,
                formatted("a frame of {} bytes exceeds the limit of {}", length, maxFrame_));
  }
  if (end_ - begin_ - kPrefix >= length) {
    const BytesView frame{chunk_.get() + begin_ + kPrefix, length};
    begin_ += kPrefix + length;
    return Buffer(chunk_, frame);
  }
  if (length + kPrefix > kMaxChunkSize) startLargeFrame(length);
  return std::nullopt;
}

/// Moves the pending bytes to a new chunk with room to continue the current frame.
void FrameReader::startChunk(std::size_t capacity) {
  const std::size_t kept = end_ - begin_;
  while (capacity < kept * 2) capacity *= 2;
  auto fresh = allocateShared(capacity);
  if (kept != 0) std::memcpy(fresh.get(), chunk_.get() + begin_, kept);
  chunk_ = std::move(fresh);
  capacity_ = capacity;
  begin_ = 0;
  end_ = kept;
  filled_ = false;
}

void FrameReader::startLargeFrame(std::size_t length) {
  const std::size_t kept = end_ - begin_ - kPrefix;
  large_ = pool_->take(length);
  largeLength_ = length;
  while (large_.capacity < kept || large_.capacity == 0) growLargeFrame();
  std::memcpy(large_.bytes.get(), chunk_.get() + begin_ + kPrefix, kept);
  largeFilled_ = kept;
  begin_ = end_;
}

void FrameReader::growLargeFrame() {
  // Round the frame size up to a multiple of kLargeBlockStep, so that the next frame is likely to fit in the same
  // block.
  const std::size_t needed = (largeLength_ + kLargeBlockStep - 1) / kLargeBlockStep * kLargeBlockStep;
  const std::size_t larger =
      std::min(std::max(kFirstLargeBlock, large_.capacity * 2), std::max(kFirstLargeBlock, needed));
  auto* moved = static_cast<std::byte*>(std::realloc(large_.bytes.get(), larger));
  if (moved == nullptr) throw NoMemoryForFrame();
  (void)large_.bytes.release();
  large_.bytes.reset(moved);
  large_.capacity = larger;
}

Buffer FrameReader::takeLargeFrame() {
  largeFilled_ = 0;
  return pool_->frame(std::exchange(large_, {}), std::exchange(largeLength_, 0));
}

}  // namespace klamm::net

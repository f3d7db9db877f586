#include "net/frame_pool.h"

#include <utility>

#include "base/platform/pages.h"

// Poison cached blocks, so that ASan detects use of a record after its ConsumerRecords is destroyed.
#if defined(__SANITIZE_ADDRESS__)
#define KLAMM_FRAME_POOL_POISONS 1
#elif defined(__has_feature)
#if __has_feature(address_sanitizer)
#define KLAMM_FRAME_POOL_POISONS 1
#endif
#endif
#ifdef KLAMM_FRAME_POOL_POISONS
#include <sanitizer/asan_interface.h>
#else
#define ASAN_POISON_MEMORY_REGION(address, size) (static_cast<void>(address), static_cast<void>(size))
#define ASAN_UNPOISON_MEMORY_REGION(address, size) (static_cast<void>(address), static_cast<void>(size))
#endif

namespace klamm::net {
namespace {

void discardBlock(FramePool::Block block) noexcept {
  ASAN_UNPOISON_MEMORY_REGION(block.bytes.get(), block.capacity);
  platform::discardPages(block.bytes.get(), block.capacity);
}

}  // namespace

FramePool::~FramePool() {
  const MutexLock lock(mutex_);
  for (const Block& block : blocks_) ASAN_UNPOISON_MEMORY_REGION(block.bytes.get(), block.capacity);
}

FramePool::Block FramePool::take(std::size_t bytes) {
  const MutexLock lock(mutex_);
  isIdle_ = false;
  // The spare may exceed kMaxLent, so it counts as kByteLimit, and only until its frame is complete.
  const bool spareFits = bytes > kByteLimit && spare_.capacity > 0 && spare_.capacity / kMaxWaste <= bytes;
  if (spareFits && lent_ + kByteLimit <= kMaxLent) {
    spare_.lent = kByteLimit;
    lent_ += spare_.lent;
    ASAN_UNPOISON_MEMORY_REGION(spare_.bytes.get(), spare_.capacity);
    return std::exchange(spare_, {});
  }
  std::size_t best = blocks_.size();
  for (std::size_t i = blocks_.size(); i-- > 0;) {  // newest first, since it is most likely to be in the CPU cache
    const std::size_t capacity = blocks_[i].capacity;
    if (capacity / kMaxWaste > bytes || lent_ + capacity > kMaxLent) continue;
    const std::size_t known = best == blocks_.size() ? 0 : blocks_[best].capacity;
    if (known >= bytes ? capacity >= bytes && capacity < known : capacity > known) best = i;
  }
  if (best == blocks_.size()) return {};
  std::swap(blocks_[best], blocks_.back());
  Block block = std::move(blocks_.back());
  blocks_.pop_back();
  bytes_ -= block.capacity;
  block.lent = block.capacity;
  lent_ += block.lent;
  ASAN_UNPOISON_MEMORY_REGION(block.bytes.get(), block.capacity);
  return block;
}

void FramePool::giveBack(Block block) noexcept {
  const MutexLock lock(mutex_);
  lent_ -= std::exchange(block.lent, 0);
  if (isIdle_) return discardBlock(std::move(block));
  if (block.capacity == 0 || blocks_.size() == kMaxBlocks || bytes_ + block.capacity > kByteLimit) return;
  ASAN_POISON_MEMORY_REGION(block.bytes.get(), block.capacity);
  bytes_ += block.capacity;
  blocks_.push_back(std::move(block));
}

void FramePool::releaseLargeFrame(Block block) noexcept {
  Block previous;  // freed after unlocking
  const MutexLock lock(mutex_);
  previous = std::exchange(spare_, {});
  ASAN_UNPOISON_MEMORY_REGION(previous.bytes.get(), previous.capacity);
  if (--largeFrames_ == 0 || isIdle_) return;
  ASAN_POISON_MEMORY_REGION(block.bytes.get(), block.capacity);
  spare_ = std::move(block);
}

void FramePool::freeSpares() noexcept {
  const MutexLock lock(mutex_);
  isIdle_ = true;
  for (Block& block : blocks_) discardBlock(std::move(block));
  blocks_.clear();
  bytes_ = 0;
  discardBlock(std::exchange(spare_, {}));
}

Buffer FramePool::frame(Block block, std::size_t length) {
  if (block.capacity > kByteLimit) {
    const MutexLock lock(mutex_);
    ++largeFrames_;
    lent_ -= std::exchange(block.lent, 0);
  }
  const BytesView bytes{block.bytes.get(), length};
  const auto giveBack = [pool = shared_from_this(), capacity = block.capacity,
                         lent = block.lent](std::byte* memory) noexcept {
    Block released{std::unique_ptr<std::byte, Free>(memory), capacity, lent};
    if (capacity > kByteLimit)
      pool->releaseLargeFrame(std::move(released));
    else
      pool->giveBack(std::move(released));
  };
  return {std::shared_ptr<const void>(block.bytes.release(), giveBack), bytes};
}

}  // namespace klamm::net

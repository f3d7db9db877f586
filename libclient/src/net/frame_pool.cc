#include "net/frame_pool.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/check.h"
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

void discardBlock(FramePool::Block block) noexcept { platform::discardPages(block.bytes.get(), block.capacity); }

}  // namespace

FramePool::FramePool(std::function<void()> scheduleTrim) : scheduleTrim_(std::move(scheduleTrim)) {
  blocks_.reserve(kMaxBlocks);
}

FramePool::~FramePool() {
  const MutexLock lock(mutex_);
  for (const Block& block : blocks_) ASAN_UNPOISON_MEMORY_REGION(block.bytes.get(), block.capacity);
}

bool FramePool::isTrimmed() {
  const MutexLock lock(mutex_);
  return limit_ < kMaxBytes;
}

FramePool::Block FramePool::take(std::size_t bytes) {
  if (isTrimmed()) scheduleTrim_();
  const MutexLock lock(mutex_);
  limit_ = kMaxBytes;
  std::size_t best = blocks_.size();
  // The newest block comes first, since it is most likely to be in the CPU cache.
  for (std::size_t age = 0; age < blocks_.size(); ++age) {
    const std::size_t i = blocks_.size() - 1 - age;
    const std::size_t capacity = blocks_[i].capacity;
    if (capacity / kMaxWaste > bytes || lent_ + capacity > kMaxBytes) continue;
    const std::size_t known = best == blocks_.size() ? 0 : blocks_[best].capacity;
    const bool isTighterFit = capacity >= bytes && capacity < known;
    const bool isCloserToFitting = known < bytes && capacity > known;
    if (isTighterFit || isCloserToFitting) best = i;
  }
  if (best == blocks_.size()) return {};
  Block block = remove(best);
  block.lent = block.capacity;
  lent_ += block.lent;
  return block;
}

FramePool::Block FramePool::remove(std::size_t index) noexcept {
  Block block = std::move(blocks_[index]);
  blocks_.erase(blocks_.begin() + static_cast<std::ptrdiff_t>(index));
  KLAMM_CHECK(block.capacity <= bytes_);
  bytes_ -= block.capacity;
  ASAN_UNPOISON_MEMORY_REGION(block.bytes.get(), block.capacity);
  return block;
}

void FramePool::giveBack(Block block) noexcept {
  if (block.capacity == 0) return;
  {
    const MutexLock lock(mutex_);
    KLAMM_CHECK(block.lent <= lent_);
    lent_ -= std::exchange(block.lent, 0);
    if (blocks_.size() < kMaxBlocks && bytes_ + block.capacity <= limit_) {
      ASAN_POISON_MEMORY_REGION(block.bytes.get(), block.capacity);
      bytes_ += block.capacity;
      blocks_.push_back(std::move(block));
      return;
    }
  }
  if (isTrimmed()) discardBlock(std::move(block));  // under load, malloc() will soon reuse its pages
}

void FramePool::trim() noexcept {
  std::array<Block, kMaxBlocks> surplus;
  {
    const MutexLock lock(mutex_);
    limit_ = std::min(limit_, kByteLimit);
    for (std::size_t count = 0; bytes_ > limit_; ++count) surplus[count] = remove(0);
  }
  for (Block& block : surplus) discardBlock(std::move(block));
}

void FramePool::freeSpares() noexcept {
  {
    const MutexLock lock(mutex_);
    limit_ = 0;
  }
  trim();
}

Buffer FramePool::frame(Block block, std::size_t length) {
  if (block.lent > 0) {
    const MutexLock lock(mutex_);
    lent_ -= block.lent;
  }
  const BytesView bytes{block.bytes.get(), length};
  const auto giveBack = [pool = shared_from_this(), capacity = block.capacity](std::byte* memory) noexcept {
    pool->giveBack({std::unique_ptr<std::byte, Free>(memory), capacity});
  };
  return {std::shared_ptr<const void>(block.bytes.release(), giveBack), bytes};
}

}  // namespace klamm::net

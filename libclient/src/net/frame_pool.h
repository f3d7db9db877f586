#pragma once
// Recycles the memory of large frames while it is still in the cache.

#include <cstddef>
#include <cstdlib>
#include <memory>
#include <vector>

#include "base/buffer.h"
#include "base/mutex.h"

namespace klamm::net {

/// Recently used memory is already mapped and in the CPU cache. A fresh megabyte causes 256 page faults, which cost
/// more than reading the data. A large frame therefore returns its memory when its last slice is released, for any
/// connection on the same loop to reuse.
///
/// A block is lent as soon as a frame's 4-byte length arrives. The total lent is limited, so peers that send only
/// lengths cannot tie up unbounded memory. A client caches up to kByteLimit until it is idle.
///
/// A backlog of many partitions arrives in larger frames. The pool keeps one such block as a spare, but only while
/// another such frame is in use.
///
/// Threading: any thread.
class FramePool : public std::enable_shared_from_this<FramePool> {
 public:
  /// Limits on cached memory.
  static constexpr std::size_t kByteLimit = std::size_t{8} * 1024 * 1024;
  static constexpr std::size_t kMaxBlocks = 16;
  /// Limit on memory lent at one time.
  static constexpr std::size_t kMaxLent = 2 * kByteLimit;
  /// Maximum ratio of block size to frame size. Any retained slice pins the whole block.
  static constexpr std::size_t kMaxWaste = 4;

  struct Free {
    void operator()(std::byte* memory) const noexcept { std::free(memory); }
  };
  /// Threading: value type.
  struct Block {
    std::unique_ptr<std::byte, Free> bytes = {};  ///< from malloc, so that growing need not copy
    std::size_t capacity = 0;
    std::size_t lent = 0;  ///< the amount that the pool counts as lent
  };

  FramePool() { blocks_.reserve(kMaxBlocks); }
  FramePool(const FramePool&) = delete;
  FramePool& operator=(const FramePool&) = delete;
  ~FramePool();

  /// Returns the smallest block that holds `bytes`, or else the largest one. Returns an empty block if none is suitable
  /// or the lending limit is reached. The caller must always give the block back.
  [[nodiscard]] Block take(std::size_t bytes);
  void giveBack(Block block) noexcept;
  /// Wraps the first `length` bytes of a block. The block returns to the pool when the last slice is released.
  [[nodiscard]] Buffer frame(Block block, std::size_t length);
  /// Frees the cached blocks. Until the next take(), it also frees each block that comes back.
  void freeSpares() noexcept;

 private:
  void releaseLargeFrame(Block block) noexcept;

  Mutex mutex_;
  std::vector<Block> blocks_ KLAMM_GUARDED_BY(mutex_);
  std::size_t bytes_ KLAMM_GUARDED_BY(mutex_) = 0;  ///< total size of blocks_
  std::size_t lent_ KLAMM_GUARDED_BY(mutex_) = 0;
  bool isIdle_ KLAMM_GUARDED_BY(mutex_) = false;
  Block spare_ KLAMM_GUARDED_BY(mutex_);
  std::size_t largeFrames_ KLAMM_GUARDED_BY(mutex_) = 0;  ///< frames in use whose blocks exceed kByteLimit
};

}  // namespace klamm::net

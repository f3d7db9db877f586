#pragma once
// Recycles the memory of large frames while it is still in the cache.

#include <cstddef>
#include <cstdlib>
#include <functional>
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
/// lengths cannot tie up unbounded memory.
///
/// A backlog from several brokers needs many megabytes, but only while it lasts. So take() raises the limit of the
/// cache to kMaxBytes, and the pool's owner lowers it again with trim().
///
/// Threading: the loop's thread. Blocks may come back on any thread.
class FramePool : public std::enable_shared_from_this<FramePool> {
 public:
  /// Limit on cached memory after trim().
  static constexpr std::size_t kByteLimit = std::size_t{8} * 1024 * 1024;
  /// Limit on cached memory before trim(), and on memory lent to incomplete frames.
  static constexpr std::size_t kMaxBytes = 8 * kByteLimit;
  static constexpr std::size_t kMaxBlocks = 16;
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

  /// take() calls `scheduleTrim` before it raises the limit.
  explicit FramePool(std::function<void()> scheduleTrim = [] {});
  FramePool(const FramePool&) = delete;
  FramePool& operator=(const FramePool&) = delete;
  ~FramePool();

  /// Returns the smallest block that holds `bytes`, or else the largest one. Returns an empty block if none is suitable
  /// or the lending limit is reached. The caller must always give the block back.
  [[nodiscard]] Block take(std::size_t bytes);
  void giveBack(Block block) noexcept;
  /// Wraps the first `length` bytes of a block. The block returns to the pool when the last slice is released.
  [[nodiscard]] Buffer frame(Block block, std::size_t length);
  /// Caches at most kByteLimit until the next take().
  void trim() noexcept;
  /// Frees the cached blocks. Until the next take(), it also frees each block that comes back.
  void freeSpares() noexcept;

 private:
  [[nodiscard]] bool isTrimmed();
  [[nodiscard]] Block remove(std::size_t index) noexcept KLAMM_REQUIRES(mutex_);

  const std::function<void()> scheduleTrim_;
  Mutex mutex_;
  std::vector<Block> blocks_ KLAMM_GUARDED_BY(mutex_);  ///< the oldest first
  std::size_t bytes_ KLAMM_GUARDED_BY(mutex_) = 0;      ///< total size of blocks_
  std::size_t lent_ KLAMM_GUARDED_BY(mutex_) = 0;
  std::size_t limit_ KLAMM_GUARDED_BY(mutex_) = kByteLimit;  ///< on bytes_
};

}  // namespace klamm::net

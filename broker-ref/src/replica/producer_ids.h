#pragma once
// Allocates producer ids from blocks that the controller assigns to this broker.

#include <cstdint>
#include <deque>
#include <functional>
#include <optional>

#include "base/inline_function.h"
#include "base/result.h"

namespace klamm::broker {

/// Takes ids from the current block and requests another when it runs out. A block is committed before it is used, so
/// no id is ever issued twice. A crash loses the rest of the block.
///
///     block [1000, 2000):  1000 1001 ... 1999 | take() requests a block, waits | [2000, 3000): 2000 ...
///
/// Threading: the loop.
class ProducerIds {
 public:
  using IdCallback = InlineFunction<void(Result<std::int64_t>), 64>;
  /// Requests a block from the controller. onBlockArrived() or onBlockRejected() follows, possibly before it returns.
  using RequestBlock = std::function<void()>;

  /// Calls `done` with an id, immediately or when the next block arrives.
  void take(const RequestBlock& requestBlock, IdCallback done);
  /// Returns an id if the current block has one. Otherwise requests the next block.
  [[nodiscard]] std::optional<std::int64_t> tryTake(const RequestBlock& requestBlock);
  /// Puts an unused id back. Has no effect if another one has been taken since.
  void giveBack(std::int64_t id) noexcept {
    if (id == next_ - 1) next_ = id;
  }
  void onBlockArrived(std::int64_t first, std::int32_t count, const RequestBlock& requestBlock);
  void onBlockRejected(const Error& error);
  [[nodiscard]] std::size_t waiting() const noexcept { return waiting_.size(); }

 private:
  static constexpr std::size_t kMaxBacklog = 10'000;

  /// Requests a block, unless a request is under way.
  void requestOnce(const RequestBlock& requestBlock);

  std::int64_t next_ = 0;
  std::int64_t end_ = 0;
  bool isRequested_ = false;
  std::deque<IdCallback> waiting_;
};

}  // namespace klamm::broker

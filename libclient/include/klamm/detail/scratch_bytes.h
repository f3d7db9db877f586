#pragma once
// The buffers that serializers write to.

#include <klamm/bytes.h>
#include <klamm/detail/thread_spare.h>

#include <cstddef>
#include <utility>

namespace klamm::detail {

/// Two empty buffers for one send(). They are borrowed from the thread, so that most sends allocate nothing. A send
/// from inside a serializer or a callback finds none to borrow, and gets its own. Threading: one thread.
class ScratchBytes {
 public:
  ~ScratchBytes() {
    if (key().capacity() + value().capacity() > kMaxSpareBytes) *buffers_ = {};
    key().clear();
    value().clear();
  }

  [[nodiscard]] Bytes& key() noexcept { return buffers_->first; }
  [[nodiscard]] Bytes& value() noexcept { return buffers_->second; }

 private:
  static constexpr std::size_t kMaxSpareBytes = std::size_t{4} * 1024 * 1024;

  ThreadSpare<std::pair<Bytes, Bytes>> buffers_;
};

}  // namespace klamm::detail

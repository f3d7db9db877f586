#pragma once
// The buffers that serializers write to.

#include <klamm/bytes.h>

#include <cstddef>
#include <utility>

namespace [[gnu::visibility("default")]] klamm {
namespace detail {

/// Two empty buffers for one send(). They are borrowed from the thread, so that most sends allocate nothing. A send
/// from inside a serializer or a callback finds none to borrow, and gets its own. Threading: one thread.
class ScratchBytes {
 public:
  ScratchBytes() noexcept { swapWithSpare(); }
  ~ScratchBytes();
  ScratchBytes(const ScratchBytes&) = delete;
  ScratchBytes& operator=(const ScratchBytes&) = delete;

  Bytes key;
  Bytes value;

 private:
  static constexpr std::size_t kMaxSpareBytes = std::size_t{4} * 1024 * 1024;

  void swapWithSpare() noexcept;
};

// Implementation details follow.

inline ScratchBytes::~ScratchBytes() {
  if (key.capacity() + value.capacity() > kMaxSpareBytes) return;
  key.clear();
  value.clear();
  swapWithSpare();
}

inline void ScratchBytes::swapWithSpare() noexcept {
  thread_local bool isDestroyed = false;  // the destructor of a global object may still send
  struct Spare {
    Bytes key;
    Bytes value;
    ~Spare() { isDestroyed = true; }
  };
  if (isDestroyed) return;
  thread_local Spare spare;
  std::swap(key, spare.key);
  std::swap(value, spare.value);
}

}  // namespace detail
}  // namespace klamm

#pragma once
// Counts, measures and fails allocations. Link klamm_test_allocations, which replaces operator new. ThreadSanitizer has
// its own operator new, so that build omits the tests that use this header.

#include <cstddef>

namespace klamm::test {

/// Returns the number of calls to operator new so far. Threading: any thread.
[[nodiscard]] std::size_t allocationCount() noexcept;

/// Lets this thread's next `after` allocations succeed, and makes the following `count` throw std::bad_alloc.
void failAllocations(int after, int count = 1) noexcept;
/// Cancels this thread's remaining failures. Returns true if an allocation has failed since the last call.
bool stopFailingAllocations() noexcept;

/// Measures the process's memory from operator new during its lifetime. Threading: one instance at a time.
class MemoryWatch {
 public:
  MemoryWatch() noexcept;
  ~MemoryWatch();
  MemoryWatch(const MemoryWatch&) = delete;
  MemoryWatch& operator=(const MemoryWatch&) = delete;
  /// Returns the peak growth in bytes, including the allocator's rounding.
  [[nodiscard]] std::size_t grown() const noexcept;
  /// Returns the growth that remains now.
  [[nodiscard]] std::size_t held() const noexcept;
};

}  // namespace klamm::test

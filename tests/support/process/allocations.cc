#include "support/process/allocations.h"

#ifdef __APPLE__
#include <malloc/malloc.h>
#define malloc_usable_size malloc_size
#else
#include <malloc.h>
#endif

#include <algorithm>
#include <atomic>
#include <cstdlib>
#include <new>
#include <utility>

namespace {

constexpr auto kRelaxed = std::memory_order_relaxed;

std::atomic<std::size_t> calls = 0;
// Bytes are counted only for a MemoryWatch, because that would distort the benchmarks.
std::atomic<bool> isWatching = false;
std::atomic<std::ptrdiff_t> growth = 0;
std::atomic<std::ptrdiff_t> peakGrowth = 0;

thread_local int successesLeft = 0;
thread_local int failuresLeft = 0;
thread_local bool hasFailed = false;

std::ptrdiff_t sizeOf(void* memory) noexcept { return static_cast<std::ptrdiff_t>(malloc_usable_size(memory)); }

void* tryAllocate(std::size_t size, std::align_val_t alignment = {}) noexcept {
  calls.fetch_add(1, kRelaxed);
  if (failuresLeft > 0 && successesLeft-- <= 0) {
    --failuresLeft;
    hasFailed = true;
    return nullptr;
  }
  size = std::max<std::size_t>(size, 1);
  const auto step = static_cast<std::size_t>(alignment);
  void* memory = step == 0 ? std::malloc(size) : std::aligned_alloc(step, (size + step - 1) / step * step);
  if (memory == nullptr || !isWatching.load(kRelaxed)) return memory;
  const std::ptrdiff_t now = growth.fetch_add(sizeOf(memory), kRelaxed) + sizeOf(memory);
  std::ptrdiff_t peak = peakGrowth.load(kRelaxed);
  while (now > peak && !peakGrowth.compare_exchange_weak(peak, now, kRelaxed)) {
  }
  return memory;
}

void* allocate(std::size_t size, std::align_val_t alignment = {}) {
  if (void* memory = tryAllocate(size, alignment)) return memory;
  throw std::bad_alloc();
}

void release(void* memory) noexcept {
  if (memory != nullptr && isWatching.load(kRelaxed)) growth.fetch_sub(sizeOf(memory), kRelaxed);
  std::free(memory);
}

}  // namespace

// AddressSanitizer defines each form separately. The nothrow forms keep its memory from reaching release().
void* operator new(std::size_t size) { return allocate(size); }
void* operator new[](std::size_t size) { return allocate(size); }
void* operator new(std::size_t size, std::align_val_t alignment) { return allocate(size, alignment); }
void* operator new[](std::size_t size, std::align_val_t alignment) { return allocate(size, alignment); }
void* operator new(std::size_t size, const std::nothrow_t&) noexcept { return tryAllocate(size); }
void* operator new[](std::size_t size, const std::nothrow_t&) noexcept { return tryAllocate(size); }
void operator delete(void* memory) noexcept { release(memory); }
void operator delete[](void* memory) noexcept { release(memory); }
void operator delete(void* memory, std::size_t) noexcept { release(memory); }
void operator delete[](void* memory, std::size_t) noexcept { release(memory); }
void operator delete(void* memory, std::align_val_t) noexcept { release(memory); }
void operator delete[](void* memory, std::align_val_t) noexcept { release(memory); }
void operator delete(void* memory, std::size_t, std::align_val_t) noexcept { release(memory); }
void operator delete[](void* memory, std::size_t, std::align_val_t) noexcept { release(memory); }
void operator delete(void* memory, const std::nothrow_t&) noexcept { release(memory); }
void operator delete[](void* memory, const std::nothrow_t&) noexcept { release(memory); }

namespace klamm::test {

std::size_t allocationCount() noexcept { return calls.load(kRelaxed); }

void failAllocations(int after, int count) noexcept {
  successesLeft = after;
  failuresLeft = count;
}

bool stopFailingAllocations() noexcept {
  failuresLeft = 0;
  return std::exchange(hasFailed, false);
}

MemoryWatch::MemoryWatch() noexcept {
  growth = 0;
  peakGrowth = 0;
  isWatching = true;
}

MemoryWatch::~MemoryWatch() { isWatching = false; }

std::size_t MemoryWatch::grown() const noexcept { return static_cast<std::size_t>(peakGrowth.load(kRelaxed)); }

std::size_t MemoryWatch::held() const noexcept {
  return static_cast<std::size_t>(std::max<std::ptrdiff_t>(0, growth.load(kRelaxed)));
}

}  // namespace klamm::test

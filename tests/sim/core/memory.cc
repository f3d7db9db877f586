#include "sim/core/memory.h"

#ifdef __APPLE__
#include <malloc/malloc.h>
#define malloc_usable_size malloc_size
#else
#include <malloc.h>
#endif

#include <algorithm>
#include <cstddef>
#include <cstdlib>
#include <new>
#include <utility>

#include "sim/core/sanitizer.h"

namespace {

#ifdef KLAMM_ADDRESS_SANITIZER
constexpr bool kIsSanitized = true;
#else
constexpr bool kIsSanitized = false;
#endif

/// Allocates small blocks much faster than malloc(), using a region and a free list for each size.
/// Threading: only the simulation's thread.
class SmallBlocks {
 public:
  /// Returns null for a large block, and when the region is full.
  void* take(std::size_t bytes) noexcept {
    const std::size_t size = (bytes - 1) / kStep;
    if (size >= kSizes) return nullptr;
    if (FreeBlock* first = free_[size]) return std::exchange(free_[size], first->next);
    const std::size_t end = used_[size] + (size + 1) * kStep;
    return end > kRegion ? nullptr : &regions_[size][std::exchange(used_[size], end)];
  }
  /// Returns false for a block that take() did not hand out.
  bool giveBack(void* block) noexcept {
    const std::size_t size = regionOf(block);
    if (size >= kSizes) return false;
    free_[size] = ::new (block) FreeBlock{free_[size]};
    return true;
  }
  /// Also accepts a block from malloc().
  std::int64_t bytesOf(void* block) const noexcept {
    const std::size_t size = regionOf(block);
    return static_cast<std::int64_t>(size < kSizes ? (size + 1) * kStep : malloc_usable_size(block));
  }

 private:
  std::size_t regionOf(void* block) const noexcept {
    return (reinterpret_cast<std::uintptr_t>(block) - reinterpret_cast<std::uintptr_t>(regions_)) / kRegion;
  }

  static constexpr std::size_t kStep = alignof(std::max_align_t);
  static constexpr std::size_t kSizes = 64;
  static constexpr std::size_t kRegion = std::size_t{2} << 20;
  struct FreeBlock {
    FreeBlock* next;
  };
  FreeBlock* free_[kSizes];
  std::size_t used_[kSizes];
  alignas(kStep) std::byte regions_[kSizes][kRegion];
};

SmallBlocks smallBlocks;  // zeroed before any constructor runs
klamm::sim::MemoryWatch* watch = nullptr;

void* tryAllocate(std::size_t bytes) noexcept {
  if (klamm::sim::Memory::fails()) return nullptr;
  void* memory = kIsSanitized ? nullptr : smallBlocks.take(bytes);
  if (memory == nullptr) memory = std::malloc(bytes == 0 ? 1 : bytes);
  if (watch != nullptr && memory != nullptr) {
    ++watch->allocations;
    watch->held += smallBlocks.bytesOf(memory);
    watch->peak = std::max(watch->peak, watch->held);
  }
  return memory;
}

void* allocate(std::size_t bytes) {
  void* memory = tryAllocate(bytes);
  if (memory == nullptr) throw std::bad_alloc();
  return memory;
}

void release(void* memory) noexcept {
  if (watch != nullptr && memory != nullptr) watch->held -= smallBlocks.bytesOf(memory);
  if (!smallBlocks.giveBack(memory)) std::free(memory);
}

}  // namespace

// Not inline, so that its callers link this file even if a sanitizer already defines operator new.
void klamm::sim::Memory::failAfter(std::uint32_t others) noexcept {
  others_ = others;
  isArmed_ = true;
}

klamm::sim::MemoryWatch::MemoryWatch() noexcept { watch = this; }
klamm::sim::MemoryWatch::~MemoryWatch() { watch = nullptr; }

void* operator new(std::size_t bytes) { return allocate(bytes); }
void* operator new[](std::size_t bytes) { return allocate(bytes); }
void* operator new(std::size_t bytes, const std::nothrow_t&) noexcept { return tryAllocate(bytes); }
void* operator new[](std::size_t bytes, const std::nothrow_t&) noexcept { return tryAllocate(bytes); }
void operator delete(void* memory, const std::nothrow_t&) noexcept { release(memory); }
void operator delete[](void* memory, const std::nothrow_t&) noexcept { release(memory); }
void operator delete(void* memory) noexcept { release(memory); }
void operator delete[](void* memory) noexcept { release(memory); }
void operator delete(void* memory, std::size_t) noexcept { release(memory); }
void operator delete[](void* memory, std::size_t) noexcept { release(memory); }

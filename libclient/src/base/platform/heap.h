#pragma once
// The allocator's settings, in the platform layer (see system.h). They affect the process, so only programs use them.

#include <cstdlib>

#ifdef __GLIBC__
#include <malloc.h>
#endif

namespace klamm::platform {

/// Trades speed for memory. By default, glibc has a heap for each thread, and each stays near its own peak.
inline void preferSmallHeap() noexcept {
#ifdef __GLIBC__
  ::mallopt(M_ARENA_MAX, 1);
  ::mallopt(M_MMAP_THRESHOLD, 1 << 20);
#endif
}

}  // namespace klamm::platform

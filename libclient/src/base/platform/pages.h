#pragma once
// Returns a buffer's pages to the system, in the platform layer (see system.h).

#include <sys/mman.h>
#include <unistd.h>

#include <cstddef>
#include <memory>

namespace klamm::platform {

/// Discards the whole pages of a buffer that is about to be freed. glibc shrinks a heap only from its end, so one small
/// object would keep all freed memory before it resident.
inline void discardPages(void* buffer, std::size_t size) noexcept {
  const auto page = static_cast<std::size_t>(::sysconf(_SC_PAGESIZE));
  if (std::align(page, page, buffer, size) != nullptr) (void)::madvise(buffer, size / page * page, MADV_DONTNEED);
}

}  // namespace klamm::platform

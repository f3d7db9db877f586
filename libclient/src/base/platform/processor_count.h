#pragma once
// The number of processors, in the platform layer (see system.h).

#ifdef __linux__
#include <sched.h>
#endif

#include <algorithm>
#include <cstddef>
#include <thread>

#include "base/platform/system.h"

namespace klamm::platform {

/// Returns how many processors the calling thread may run on. The portable form counts all those of the machine.
[[nodiscard]] inline std::size_t processorCount() noexcept {
#ifdef __linux__
  cpu_set_t allowed;
  if (usesLinuxCalls() && ::sched_getaffinity(0, sizeof(allowed), &allowed) == 0)
    return static_cast<std::size_t>(CPU_COUNT(&allowed));
#endif
  return std::max(1U, std::thread::hardware_concurrency());
}

}  // namespace klamm::platform

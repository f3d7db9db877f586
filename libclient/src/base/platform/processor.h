#pragma once
// The features of an ARM64 processor, which only the operating system knows (see system.h).

#if defined(__aarch64__)
#ifdef __linux__
#include <sys/auxv.h>
#endif

namespace klamm::platform {

/// Returns true if the processor has the CRC-32C instructions. They are optional before ARMv8.1.
[[nodiscard]] inline bool hasCrcInstructions() noexcept {
#if defined(__ARM_FEATURE_CRC32)
  return true;
#elif defined(__linux__)
  return (::getauxval(AT_HWCAP) & HWCAP_CRC32) != 0;
#else
  return false;
#endif
}

}  // namespace klamm::platform
#endif

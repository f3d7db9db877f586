#pragma once
// Injects an allocation failure into a single call on one thread, and measures allocations.

#include <cstdint>

namespace klamm::sim {

/// Consulted by this program's operator new. Threading: only the simulation's thread.
class Memory {
 public:
  /// Lets `others` allocations succeed, then makes the next one throw std::bad_alloc.
  static void failAfter(std::uint32_t others) noexcept;
  static void disarm() noexcept { isArmed_ = false; }
  [[nodiscard]] static bool isArmed() noexcept { return isArmed_; }
  /// Returns true once, for the allocation that should fail.
  [[nodiscard]] static bool fails() noexcept {
    if (!isArmed_) [[likely]]
      return false;
    const bool isDue = others_ == 0;
    --others_;
    if (!isDue) return false;
    isArmed_ = false;
    return true;
  }

  /// Disables failures in its scope, to protect the allocations of the simulation and of other threads. Threading: made
  /// and destroyed by one thread.
  class NoFailureScope {
   public:
    NoFailureScope() noexcept : before_(isArmed_) { isArmed_ = false; }
    ~NoFailureScope() { isArmed_ = before_; }
    NoFailureScope(const NoFailureScope&) = delete;
    NoFailureScope& operator=(const NoFailureScope&) = delete;

   private:
    const bool before_;
  };

 private:
  static inline constinit bool isArmed_ = false;
  static inline constinit std::uint32_t others_ = 0;
};

/// Measures the program's use of operator new during its lifetime. Threading: only the simulation's thread, and one
/// instance at a time.
struct MemoryWatch {
  MemoryWatch() noexcept;
  ~MemoryWatch();
  MemoryWatch(const MemoryWatch&) = delete;
  MemoryWatch& operator=(const MemoryWatch&) = delete;

  std::int64_t allocations = 0;
  std::int64_t held = 0;  ///< the growth in bytes, including the allocator's rounding
  std::int64_t peak = 0;
};

}  // namespace klamm::sim

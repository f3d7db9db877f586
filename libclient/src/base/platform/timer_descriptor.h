#pragma once
// The platform layer's timerfd (see system.h). ReadySignal has the portable form.

#include <chrono>

namespace klamm::platform {

/// Creates a descriptor that becomes readable at a set time. Requires usesLinuxCalls().
[[nodiscard]] int openTimerDescriptor() noexcept;

/// Sets that time, as a time of steady_clock since its epoch. Zero disarms the timer. Safe in a signal handler.
void setTimerDescriptor(int descriptor, std::chrono::nanoseconds time) noexcept;

}  // namespace klamm::platform

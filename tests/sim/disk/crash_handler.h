#pragma once
// Reports the current history if the broker crashes or hangs, which ends the whole program.

#include <chrono>
#include <cstdint>

namespace klamm::disk_sim {

/// If the program crashes, or `limit` passes without another call, prints the command that reproduces this history and
/// exits. A zero limit means no limit. Threading: one thread of the process.
void armCrashHandler(std::uint64_t seed, std::chrono::seconds limit);

}  // namespace klamm::disk_sim

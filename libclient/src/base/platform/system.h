#pragma once
// The platform layer. This directory holds every call that Linux has and macOS lacks, each beside a portable form.
// Unless noted, its functions run on any thread, and report a failure as the system does: with -1 and errno.

#include <ctime>
#include <optional>
#include <string>

namespace klamm::platform {

/// Returns true if the layer uses Linux's own calls. The environment variable KLAMM_PORTABLE=1 selects the portable
/// forms instead, so that tests can run them. It is read once.
[[nodiscard]] bool usesLinuxCalls() noexcept;

/// Cheaper forms of steady_clock and system_clock, which lag by a few milliseconds.
struct CoarseClocks {
  clockid_t steady;
  clockid_t wall;
};
/// Returns the coarse clocks, if the system has them.
[[nodiscard]] std::optional<CoarseClocks> coarseClocks() noexcept;
/// Returns a monotonic clock that keeps running while the machine is suspended.
[[nodiscard]] clockid_t bootClock() noexcept;

/// Returns a text that changes when the machine boots, or an empty string if the system has none.
[[nodiscard]] std::string bootId();
/// Returns the path of this program with all links resolved, or an empty string if it is unknown.
[[nodiscard]] std::string programPath();
/// Returns the process's NAME=VALUE entries. A null pointer follows the last one.
[[nodiscard]] char** environment() noexcept;
/// Returns an environment variable. Returns null if it is unset, or if the program has more privileges than its caller.
[[nodiscard]] const char* trustedVariable(const char* name) noexcept;
/// Names the calling thread for debuggers. The name may be shortened.
void nameThread(const std::string& name);
/// Discards a pending SIGPIPE without waiting. The calling thread must have blocked that signal.
void discardSigpipe() noexcept;

}  // namespace klamm::platform

#include "base/platform/system.h"

#include <pthread.h>
#include <unistd.h>

#include <array>
#include <climits>
#include <csignal>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <string_view>
#include <system_error>

#ifdef __APPLE__
#include <crt_externs.h>
#include <mach-o/dyld.h>
#endif

namespace klamm::platform {

bool usesLinuxCalls() noexcept {
#ifdef __linux__
  static const bool uses = [] {
    const char* portable = ::secure_getenv("KLAMM_PORTABLE");
    return portable == nullptr || std::string_view(portable) != "1";
  }();
  return uses;
#else
  return false;
#endif
}

std::optional<CoarseClocks> coarseClocks() noexcept {
#ifdef __linux__
  if (usesLinuxCalls()) return CoarseClocks{CLOCK_MONOTONIC_COARSE, CLOCK_REALTIME_COARSE};
#endif
  return std::nullopt;
}

clockid_t bootClock() noexcept {
#ifdef __linux__
  return CLOCK_BOOTTIME;
#else
  return CLOCK_MONOTONIC;  // on macOS, it counts the time asleep
#endif
}

std::string bootId() {
  std::FILE* file = usesLinuxCalls() ? std::fopen("/proc/sys/kernel/random/boot_id", "re") : nullptr;
  if (file == nullptr) return {};
  std::array<char, 64> id{};
  const std::size_t size = std::fread(id.data(), 1, id.size(), file);
  std::fclose(file);
  return {id.data(), size};
}

const char* trustedVariable(const char* name) noexcept {
#if defined(__linux__)
  if (usesLinuxCalls()) return ::secure_getenv(name);
#elif defined(__APPLE__)
  if (::issetugid() != 0) return nullptr;
#endif
  return ::getuid() == ::geteuid() && ::getgid() == ::getegid() ? std::getenv(name) : nullptr;
}

// POSIX has no form of the next three, so each system uses its own.

std::string programPath() {
  std::error_code unknown;
#ifdef __APPLE__
  std::array<char, PATH_MAX> path{};
  std::uint32_t size = path.size();
  if (::_NSGetExecutablePath(path.data(), &size) != 0) return {};
  return std::filesystem::canonical(path.data(), unknown);
#else
  return std::filesystem::read_symlink("/proc/self/exe", unknown);
#endif
}

char** environment() noexcept {
#ifdef __APPLE__
  return *::_NSGetEnviron();  // a shared library has no `environ`
#else
  return ::environ;
#endif
}

void nameThread(const std::string& name) {
#ifdef __APPLE__
  ::pthread_setname_np(name.substr(0, 63).c_str());
#else
  ::pthread_setname_np(::pthread_self(), name.substr(0, 15).c_str());
#endif
}

void discardSigpipe() noexcept {
  sigset_t pipe;
  sigemptyset(&pipe);
  sigaddset(&pipe, SIGPIPE);
#ifdef __linux__
  if (usesLinuxCalls()) {
    constexpr timespec kNoWait = {};
    while (::sigtimedwait(&pipe, nullptr, &kNoWait) == SIGPIPE) {
    }
    return;
  }
#endif
  sigset_t pending;
  if (::sigpending(&pending) != 0 || sigismember(&pending, SIGPIPE) != 1) return;
  // Another thread could take the pending signal first, and sigwait() would block. This one merges with ours.
  ::pthread_kill(::pthread_self(), SIGPIPE);
  int taken = 0;
  ::sigwait(&pipe, &taken);
}

}  // namespace klamm::platform

#pragma once
// Finds the processes that a child has left behind. Only programs use this (see children.h). All functions are safe
// between fork and exec.

#include <fcntl.h>
#include <unistd.h>

#include <charconv>
#include <csignal>
#include <cstring>

#include "base/platform/system.h"

#ifdef __linux__
#include <sys/prctl.h>
#include <sys/syscall.h>
#else
extern "C" char** environ;
#endif

namespace klamm::platform {

/// Replaces the variables that execvp() passes on.
inline void setEnvironment(char** variables) noexcept { environ = variables; }

#ifdef __linux__

/// Makes this process the parent of all its descendants whose parent ends. Returns false if the system cannot do that.
[[nodiscard]] inline bool adoptOrphans() noexcept {
  return usesLinuxCalls() && ::prctl(PR_SET_CHILD_SUBREAPER, 1) == 0;
}

namespace detail {

[[nodiscard]] inline pid_t leadingId(const char* text) noexcept {
  pid_t id = 0;
  std::from_chars(text, text + std::strlen(text), id);
  return id;
}

[[nodiscard]] inline pid_t parentOf(int processes, const char* name) noexcept {
  const int directory = ::openat(processes, name, O_RDONLY);
  const int file = ::openat(directory, "stat", O_RDONLY);
  char line[256] = {};  // "ID (NAME) STATE PARENT ..."
  const char* end = ::read(file, line, sizeof(line) / 2) > 0 ? std::strrchr(line, ')') : nullptr;
  ::close(file);
  ::close(directory);
  return end == nullptr ? 0 : leadingId(end + std::strlen(") S "));
}

}  // namespace detail

/// Sends SIGKILL to all children. Call it only if adoptOrphans() has succeeded.
inline void killChildren() noexcept {
  constexpr long kLengthOffset = 16;  // in struct linux_dirent64; opendir() would allocate
  constexpr long kNameOffset = 19;
  const int processes = ::open("/proc", O_RDONLY);
  char entries[4096];
  for (;;) {
    const long size = ::syscall(SYS_getdents64, processes, entries, sizeof(entries));
    if (size <= 0) break;
    unsigned short length = 0;
    for (long at = 0; at < size; at += length) {
      std::memcpy(&length, entries + at + kLengthOffset, sizeof(length));
      const char* name = entries + at + kNameOffset;
      if (const pid_t id = detail::leadingId(name); id > 0 && detail::parentOf(processes, name) == ::getpid())
        ::kill(id, SIGKILL);
    }
  }
  ::close(processes);
}

#else

[[nodiscard]] inline bool adoptOrphans() noexcept { return false; }
inline void killChildren() noexcept {}

#endif

}  // namespace klamm::platform

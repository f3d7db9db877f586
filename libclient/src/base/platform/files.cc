#include "base/platform/files.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/utsname.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>

#include "base/platform/system.h"

#ifdef __linux__
#include <sys/syscall.h>
#endif

namespace klamm::platform {

int withFlags(int descriptor, int flags) noexcept {
  if (descriptor < 0) return descriptor;
  ::fcntl(descriptor, F_SETFD, FD_CLOEXEC);
  ::fcntl(descriptor, F_SETFL, ::fcntl(descriptor, F_GETFL) | flags);
  return descriptor;
}

int openPipe(int ends[2], int flags) noexcept {
#ifdef __linux__
  if (usesLinuxCalls()) return ::pipe2(ends, O_CLOEXEC | flags);
#endif
  if (::pipe(ends) != 0) return -1;
  withFlags(ends[0], flags);
  withFlags(ends[1], flags);
  return 0;
}

int openAnonymousFile([[maybe_unused]] const char* label) noexcept {
#ifdef __linux__
  if (usesLinuxCalls()) return ::memfd_create(label, MFD_CLOEXEC);
#endif
  std::FILE* file = std::tmpfile();
  if (file == nullptr) return -1;
  const int descriptor = ::fcntl(::fileno(file), F_DUPFD_CLOEXEC, 0);
  std::fclose(file);
  return descriptor;
}

void closeFrom(int first) noexcept {
#ifdef SYS_close_range  // Linux 5.9; musl and glibc before 2.34 have no function for it
  if (usesLinuxCalls() && ::syscall(SYS_close_range, first, ~0U, 0) == 0) return;
#endif
  // The limit can be a billion. The system assigns the lowest free number, so a tool stays far below this one.
  constexpr int kMaxDescriptors = 65536;
  for (const int end = std::min(::getdtablesize(), kMaxDescriptors); first < end; ++first) ::close(first);
}

int syncData(int file) noexcept {
#ifdef __linux__
  if (usesLinuxCalls()) return ::fdatasync(file);
#endif
  return syncFile(file);
}

int syncFile(int file) noexcept {
#ifdef __APPLE__
  // Its fsync() leaves the data in the drive's cache, but some file systems offer nothing else.
  if (::fcntl(file, F_FULLFSYNC) != -1) return 0;
  if (errno != ENOTSUP && errno != ENOTTY && errno != EINVAL) return -1;
#endif
  return ::fsync(file);
}

bool canSyncFileSystem() noexcept {
  static const bool can = usesLinuxCalls() && [] {
    utsname system{};
    int major = 0;
    int minor = 0;
    if (::uname(&system) != 0 || std::sscanf(system.release, "%d.%d", &major, &minor) != 2) return false;
    return major > 5 || (major == 5 && minor >= 8);  // before that, syncfs() hides failures
  }();
  return can;
}

int syncFileSystem([[maybe_unused]] int file) noexcept {
#ifdef __linux__
  if (usesLinuxCalls()) return ::syncfs(file);
#endif
  errno = ENOTSUP;
  return -1;
}

int reserveSpace([[maybe_unused]] int file, [[maybe_unused]] std::uint64_t size) noexcept {
#ifdef __linux__
  if (usesLinuxCalls()) return ::fallocate(file, FALLOC_FL_KEEP_SIZE, 0, static_cast<off_t>(size));
#endif
  errno = ENOTSUP;
  return -1;
}

timespec modifiedAt(const struct stat& info) noexcept {
#ifdef __APPLE__
  return info.st_mtimespec;
#else
  return info.st_mtim;
#endif
}

}  // namespace klamm::platform

#pragma once
// Pipes and files of the platform layer (see system.h). Every new descriptor is closed on exec.

#include <sys/stat.h>

#include <cstdint>
#include <ctime>

namespace klamm::platform {

/// Marks a new descriptor as close-on-exec, adds status flags such as O_NONBLOCK, and returns it. Passes -1 through.
/// A program that another thread starts just before this call inherits the descriptor.
int withFlags(int descriptor, int flags) noexcept;
/// Creates a pipe. `flags` is 0 or O_NONBLOCK.
[[nodiscard]] int openPipe(int ends[2], int flags = 0) noexcept;
/// Creates an empty file without a path, for memory that processes share. `label` is for diagnostics.
[[nodiscard]] int openAnonymousFile(const char* label) noexcept;
/// Closes all descriptors from `first` on. Safe between fork and exec.
void closeFrom(int first) noexcept;

/// Writes a file's data and size to the storage device.
[[nodiscard]] int syncData(int file) noexcept;
/// Writes a file or a directory, with all its attributes, to the storage device.
[[nodiscard]] int syncFile(int file) noexcept;
/// Returns true if syncFileSystem() works and reports failures.
[[nodiscard]] bool canSyncFileSystem() noexcept;
/// Writes the whole file system that holds `file` to the storage device.
[[nodiscard]] int syncFileSystem(int file) noexcept;
/// Allocates the first `size` bytes of a file without changing its size. The portable form fails with ENOTSUP.
[[nodiscard]] int reserveSpace(int file, std::uint64_t size) noexcept;
/// Returns a file's modification time with its full precision.
[[nodiscard]] timespec modifiedAt(const struct stat& info) noexcept;

}  // namespace klamm::platform

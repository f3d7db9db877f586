#pragma once
// The file system interface for the log. There is a real implementation, and an in-memory one that tests can corrupt.

#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "base/buffer.h"
#include "base/buffer_chain.h"
#include "base/result.h"

namespace klamm::broker::log {

/// An open file. Every failure is a KafkaStorageError that names the file and the system's reason.
/// Threading: the calls that change the file from one thread at a time; the others from any thread.
class File {
 public:
  virtual ~File() = default;
  /// Reads at `offset`. Returns fewer bytes than requested only at the end of the file.
  [[nodiscard]] virtual Result<std::size_t> readAt(std::uint64_t offset, std::span<std::byte> into) const = 0;
  /// Writes all pieces consecutively, starting at `offset`.
  [[nodiscard]] virtual Status writeAt(std::uint64_t offset, std::span<const BytesView> pieces) = 0;
  [[nodiscard]] virtual Status truncate(std::uint64_t size) = 0;
  [[nodiscard]] virtual Result<std::uint64_t> size() const = 0;
  /// Blocks until the file's data is on disk. Do not call it on an event loop.
  [[nodiscard]] virtual Status sync() = 0;
  /// Reserves disk space for the first `size` bytes, without changing the file's size. This is only a hint: it does
  /// nothing if the file system does not support it, or if it would take more than a tenth of the free space.
  virtual void reserve(std::uint64_t /*size*/) {}
  /// Frees the space that is reserved past the end of the file.
  virtual void releaseReserved() {}
  /// Returns the handle for sendfile, or null for an in-memory file.
  [[nodiscard]] virtual std::shared_ptr<const FileHandle> handle() const = 0;
};

/// Locks a directory against other processes for the lifetime of this object.
class DirectoryLock {
 public:
  virtual ~DirectoryLock() = default;
};

enum class OpenMode {
  Read,    ///< must exist
  Write,   ///< read and write; must exist
  Create,  ///< read and write; created if missing
};

struct DirectoryEntry {
  std::string name = {};
  bool isDirectory = false;
  std::uint64_t size = 0;  ///< only meaningful for files
};

/// A file system with native paths. All failures, including a missing file, are KafkaStorageError.
///
/// Some failures are transient: a full disk, too many open files, a missing file. All others, such as an unreadable
/// sector or a failed sync, mean that the device may have lost data. They are reported to the watcher, which must stop
/// using the directory. Never retry a failed sync: the kernel may have dropped the data and would report success.
///
/// Threading: any thread.
class Disk {
 public:
  /// Receives the path and the failure, on the thread where it occurred.
  using Watcher = std::function<void(const std::string& path, const Error& failure)>;

  virtual ~Disk() = default;
  /// Sets the watcher for permanent failures. The previous one is not called after this returns.
  virtual void watch(Watcher watcher) = 0;
  [[nodiscard]] virtual Result<std::shared_ptr<File>> open(const std::string& path, OpenMode mode) = 0;
  /// Atomically replaces a file's content, even across a power loss. It syncs, so do not call it on an event loop.
  [[nodiscard]] virtual Status replace(const std::string& path, BytesView content) = 0;
  /// Makes files and directories durable, skipping any that no longer exist. Do not call it on an event loop.
  [[nodiscard]] virtual Status sync(std::span<const std::string> paths) = 0;
  [[nodiscard]] virtual Status rename(const std::string& from, const std::string& to) = 0;
  /// Removes a file. Succeeds if it does not exist.
  [[nodiscard]] virtual Status remove(const std::string& path) = 0;
  /// Removes a directory recursively.
  [[nodiscard]] virtual Status removeAll(const std::string& path) = 0;
  /// Creates a directory that only this user can enter, and its parents. An existing directory keeps its mode.
  [[nodiscard]] virtual Status createDirectory(const std::string& path) = 0;
  /// Lists a directory's entries, sorted by name.
  [[nodiscard]] virtual Result<std::vector<DirectoryEntry>> list(const std::string& path) = 0;
  [[nodiscard]] virtual Result<bool> exists(const std::string& path) = 0;
  /// Returns when a file was last written, in milliseconds since the Unix epoch.
  [[nodiscard]] virtual Result<std::int64_t> modificationTime(const std::string& path) = 0;
  [[nodiscard]] virtual Status setModificationTime(const std::string& path, std::int64_t millis) = 0;
  /// Locks `path`, creating it if necessary. Fails if any process, including this one, holds the lock.
  [[nodiscard]] virtual Result<std::unique_ptr<DirectoryLock>> lock(const std::string& path) = 0;

  /// Reads the whole file into memory.
  [[nodiscard]] Result<std::string> readText(const std::string& path);
  /// Writes a file in place; sync() makes it durable. A crash may leave it incomplete, so readers must detect that.
  [[nodiscard]] Status write(const std::string& path, BytesView content);
};

/// Returns the real file system. Pass `syncs` = false to skip syncing for temporary directories.
[[nodiscard]] std::unique_ptr<Disk> makeSystemDisk(bool syncs);
/// Returns a shared Disk with no watcher, for use outside a broker.
[[nodiscard]] Disk& systemDisk() noexcept;

}  // namespace klamm::broker::log

#include "log/disk.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <set>
#include <system_error>

#include "base/mutex.h"
#include "base/platform/files.h"

namespace klamm::broker::log {

namespace fs = std::filesystem;

namespace {

/// Returns true for errors that do not indicate a bad device: transient conditions and invalid requests.
bool isRetriableFailure(int reason) noexcept {
  for (const int transient : {ENOSPC, EDQUOT, EFBIG, EMFILE, ENFILE, ENOMEM, ENOENT, ENOTDIR, EISDIR, EEXIST, ENOTEMPTY,
                              EACCES, EPERM, ENAMETOOLONG, EBUSY, EINVAL, EAGAIN})
    if (reason == transient) return true;
  return false;
}

/// Reports permanent failures. Threading: any thread. set() waits for running calls to the previous watcher.
class FailureReporter {
 public:
  void set(Disk::Watcher watcher) {
    const MutexLock lock(mutex_);
    watcher_ = std::move(watcher);
  }
  /// Builds the error for a failed call on `path`. Notifies the watcher unless it is transient.
  [[nodiscard]] std::unexpected<Error> failed(const char* operation, const std::string& path, int reason,
                                              bool mayBeTransient = true) const {
    Error error(ErrorCode::KafkaStorageError, std::string(operation) + " '" + path +
                                                  "': " + std::error_code(reason, std::generic_category()).message());
    if (mayBeTransient && isRetriableFailure(reason)) return std::unexpected(std::move(error));
    const MutexLock lock(mutex_);
    if (watcher_) watcher_(path, error);
    return std::unexpected(std::move(error));
  }
  [[nodiscard]] Status check(const char* operation, const std::string& path, const std::error_code& error) const {
    if (error) return failed(operation, path, error.value());
    return {};
  }

 private:
  mutable Mutex mutex_;
  Disk::Watcher watcher_ KLAMM_GUARDED_BY(mutex_);
};

/// Threading: as File.
class SystemFile final : public File {
 public:
  SystemFile(std::shared_ptr<const FailureReporter> reporter, std::string path, int descriptor, bool syncs)
      : reporter_(std::move(reporter)),
        path_(std::move(path)),
        handle_(std::make_shared<FileHandle>(descriptor)),
        syncs_(syncs) {}

  Result<std::size_t> readAt(std::uint64_t offset, std::span<std::byte> into) const override {
    std::size_t done = 0;
    while (done < into.size()) {
      const ssize_t got =
          ::pread(descriptor(), into.data() + done, into.size() - done, static_cast<off_t>(offset + done));
      if (got < 0 && errno == EINTR) continue;
      if (got < 0) return reporter_->failed("cannot read", path_, errno);
      if (got == 0) break;
      done += static_cast<std::size_t>(got);
    }
    return done;
  }

  Status writeAt(std::uint64_t offset, std::span<const BytesView> pieces) override {
    constexpr std::size_t kMax = 64;
    iovec vectors[kMax];
    std::size_t skip = 0;  // bytes of pieces.front() that are written already
    while (!pieces.empty()) {
      std::size_t count = 0;
      for (; count < std::min(kMax, pieces.size()); ++count) {
        const BytesView piece = count == 0 ? pieces[0].subspan(skip) : pieces[count];
        vectors[count] = {const_cast<std::byte*>(piece.data()), piece.size()};  // NOLINT: iovec has no const form
      }
      const ssize_t put = ::pwritev(descriptor(), vectors, static_cast<int>(count), static_cast<off_t>(offset));
      if (put < 0 && errno == EINTR) continue;
      if (put < 0) return reporter_->failed("cannot write", path_, errno);
      offset += static_cast<std::uint64_t>(put);
      skip += static_cast<std::size_t>(put);
      while (!pieces.empty() && skip >= pieces.front().size()) {
        skip -= pieces.front().size();
        pieces = pieces.subspan(1);
      }
    }
    return {};
  }

  Status truncate(std::uint64_t size) override {
    if (::ftruncate(descriptor(), static_cast<off_t>(size)) != 0)
      return reporter_->failed("cannot truncate", path_, errno);
    return {};
  }
  Result<std::uint64_t> size() const override {
    struct stat info{};
    if (::fstat(descriptor(), &info) != 0) return reporter_->failed("cannot stat", path_, errno);
    return static_cast<std::uint64_t>(info.st_size);
  }
  Status sync() override {
    if (syncs_ && platform::syncData(descriptor()) != 0)
      return reporter_->failed("cannot sync", path_, errno, /*mayBeTransient=*/false);
    return {};
  }
  void reserve(std::uint64_t size) override {
    struct statvfs space{};
    if (::fstatvfs(descriptor(), &space) != 0 || size > std::uint64_t{space.f_bavail} * space.f_frsize / 10) return;
    // A call that fails may have reserved a part of the space.
    if (platform::reserveSpace(descriptor(), size) != 0) releaseReserved();
  }
  void releaseReserved() override {
    constexpr off_t kBlockBytes = 512;  // the unit of st_blocks
    struct stat info{};
    if (::fstat(descriptor(), &info) != 0 || info.st_blocks * kBlockBytes <= info.st_size + info.st_blksize) return;
    // Retention may depend on the modification time, so restore it.
    const timespec times[] = {{0, UTIME_OMIT}, platform::modifiedAt(info)};
    if (truncate(static_cast<std::uint64_t>(info.st_size))) (void)::futimens(descriptor(), times);
  }
  std::shared_ptr<const FileHandle> handle() const override { return handle_; }

 private:
  [[nodiscard]] int descriptor() const noexcept { return handle_->descriptor(); }
  std::shared_ptr<const FailureReporter> reporter_;
  std::string path_;
  std::shared_ptr<FileHandle> handle_;
  bool syncs_;
};

/// Threading: any thread.
class SystemDirectoryLock final : public DirectoryLock {
 public:
  explicit SystemDirectoryLock(int descriptor) : file_(descriptor) {}
  /// Unlock explicitly, because a forked child holds a copy of the descriptor until it calls exec.
  ~SystemDirectoryLock() override {
    struct flock whole{};
    whole.l_type = F_UNLCK;
    whole.l_whence = SEEK_SET;
    (void)::fcntl(file_.descriptor(), F_OFD_SETLK, &whole);
  }

 private:
  FileHandle file_;
};

/// Threading: any thread.
class SystemDisk final : public Disk {
 public:
  explicit SystemDisk(bool syncs) : syncs_(syncs) {}

  void watch(Watcher watcher) override { reporter_->set(std::move(watcher)); }

  Result<std::shared_ptr<File>> open(const std::string& path, OpenMode mode) override {
    int flags = mode == OpenMode::Read ? O_RDONLY : O_RDWR;
    if (mode == OpenMode::Create) flags |= O_CREAT;
    const int descriptor = ::open(path.c_str(), flags | O_CLOEXEC, 0644);
    if (descriptor < 0) return reporter_->failed("cannot open", path, errno);
    return std::make_shared<SystemFile>(reporter_, path, descriptor, syncs_);
  }

  Status replace(const std::string& path, BytesView content) override {
    const std::string temporary = path + ".tmp";
    {
      KLAMM_TRY_ASSIGN(const auto file, open(temporary, OpenMode::Create));
      KLAMM_TRY(file->truncate(0));
      const BytesView pieces[] = {content};
      KLAMM_TRY(file->writeAt(0, pieces));
      KLAMM_TRY(file->sync());
    }
    KLAMM_TRY(rename(temporary, path));
    const std::string directory = fs::path(path).parent_path().string();
    return sync({&directory, 1});
  }

  Status sync(std::span<const std::string> paths) override {
    if (!syncs_) return {};
    if (paths.size() >= kSyncAllThreshold && platform::canSyncFileSystem()) return syncAll(paths);
    for (const std::string& path : paths) {
      const int descriptor = ::open(path.empty() ? "." : path.c_str(), O_RDONLY | O_CLOEXEC);
      if (descriptor < 0 && errno == ENOENT) continue;
      if (descriptor < 0) return reporter_->failed("cannot open", path, errno);
      const FileHandle close(descriptor);
      struct stat info{};
      // file timestamps need not be synced
      const bool isFile = ::fstat(descriptor, &info) == 0 && S_ISREG(info.st_mode);
      const int result = isFile ? platform::syncData(descriptor) : platform::syncFile(descriptor);
      if (result == 0) continue;
      // Some file systems, such as those that a VM shares with its host, cannot sync a directory.
      if (isFile || errno != EINVAL) return reporter_->failed("cannot sync", path, errno, /*mayBeTransient=*/false);
    }
    return {};
  }

  Status rename(const std::string& from, const std::string& to) override {
    std::error_code error;
    fs::rename(from, to, error);
    return reporter_->check("cannot rename", from, error);
  }
  Status remove(const std::string& path) override {
    std::error_code error;
    fs::remove(path, error);
    return reporter_->check("cannot remove", path, error);
  }
  Status removeAll(const std::string& path) override {
    std::error_code error;
    fs::remove_all(path, error);
    return reporter_->check("cannot remove", path, error);
  }
  Status createDirectory(const std::string& path) override {
    std::error_code error;
    const fs::path parent = fs::path(path.substr(0, path.find_last_not_of('/') + 1)).parent_path();
    if (!parent.empty()) fs::create_directories(parent, error);
    // The metadata log has SCRAM's keys, which allow guessing passwords offline, and records would bypass their ACLs.
    if (!error && ::mkdir(path.c_str(), S_IRWXU) != 0) {
      const std::error_code reason(errno, std::generic_category());
      if (!fs::is_directory(path, error)) error = reason;
    }
    return reporter_->check("cannot create the directory", path, error);
  }

  Result<std::vector<DirectoryEntry>> list(const std::string& path) override {
    std::error_code error;
    std::vector<DirectoryEntry> entries;
    for (fs::directory_iterator it(path, error), end; !error && it != end; it.increment(error)) {
      std::error_code unreadable;
      DirectoryEntry entry{.name = it->path().filename().string(), .isDirectory = it->is_directory(unreadable)};
      if (!unreadable && !entry.isDirectory && it->is_regular_file(unreadable)) entry.size = it->file_size(unreadable);
      // Skip entries that were just removed. Any other failure must not look like an empty file.
      if (unreadable == std::errc::no_such_file_or_directory) continue;
      if (unreadable) return reporter_->failed("cannot stat", it->path().string(), unreadable.value());
      entries.push_back(std::move(entry));
    }
    if (error) return reporter_->failed("cannot list", path, error.value());
    std::sort(entries.begin(), entries.end(), [](const auto& a, const auto& b) { return a.name < b.name; });
    return entries;
  }

  Result<bool> exists(const std::string& path) override {
    std::error_code error;
    const bool found = fs::exists(path, error);
    if (error) return reporter_->failed("cannot stat", path, error.value());
    return found;
  }

  Result<std::int64_t> modificationTime(const std::string& path) override {
    struct stat info{};
    if (::stat(path.c_str(), &info) != 0) return reporter_->failed("cannot stat", path, errno);
    const timespec time = platform::modifiedAt(info);
    return std::int64_t{time.tv_sec} * 1000 + time.tv_nsec / 1'000'000;
  }
  Status setModificationTime(const std::string& path, std::int64_t millis) override {
    const timespec times[] = {{0, UTIME_OMIT}, {millis / 1000, millis % 1000 * 1'000'000}};
    // Some shared file systems do not allow this. Records without timestamps then only expire later.
    if (::utimensat(AT_FDCWD, path.c_str(), times, 0) == 0 || errno == EPERM || errno == ENOTSUP) return {};
    return reporter_->failed("cannot set the time of", path, errno);
  }

  Result<std::unique_ptr<DirectoryLock>> lock(const std::string& path) override {
    const int descriptor = ::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0644);
    if (descriptor < 0) return reporter_->failed("cannot open", path, errno);
    auto held = std::make_unique<SystemDirectoryLock>(descriptor);
    struct flock whole{};
    whole.l_type = F_WRLCK;
    whole.l_whence = SEEK_SET;
    // An open file description lock also excludes a second broker in this process. It conflicts with the traditional
    // POSIX locks that Apache Kafka uses, too.
    if (::fcntl(descriptor, F_OFD_SETLK, &whole) != 0) {
      if (errno == EAGAIN || errno == EACCES)
        return fail(ErrorCode::KafkaStorageError, "'" + path + "' is locked: another broker is using this directory");
      return reporter_->failed("cannot lock", path, errno);
    }
    return held;
  }

 private:
  /// With this many files, syncing the whole file system is faster than syncing each one.
  static constexpr std::size_t kSyncAllThreshold = 64;

  /// Syncs every file system that one of the paths is on.
  [[nodiscard]] Status syncAll(std::span<const std::string> paths) const {
    std::set<dev_t> synced;
    for (const std::string& path : paths) {
      struct stat info{};
      if (::stat(path.c_str(), &info) != 0 && errno == ENOENT) continue;
      if (synced.contains(info.st_dev)) continue;
      const int descriptor = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
      if (descriptor < 0 && errno == ENOENT) continue;
      if (descriptor < 0) return reporter_->failed("cannot open", path, errno);
      const FileHandle close(descriptor);
      if (platform::syncFileSystem(descriptor) != 0) return syncFailed(paths, info.st_dev, errno);
      synced.insert(info.st_dev);
    }
    return {};
  }
  /// Reports all files on the device as failed. We cannot tell which lost data, and a retry would report success.
  [[nodiscard]] Status syncFailed(std::span<const std::string> paths, dev_t device, int reason) const {
    for (const std::string& path : paths) {
      struct stat info{};
      if (::stat(path.c_str(), &info) == 0 && info.st_dev == device)
        (void)reporter_->failed("cannot sync the file system of", path, reason, /*mayBeTransient=*/false);
    }
    return reporter_->failed("cannot sync the file system of", paths.front(), reason, /*mayBeTransient=*/false);
  }

  std::shared_ptr<FailureReporter> reporter_ = std::make_shared<FailureReporter>();
  bool syncs_;
};

}  // namespace

Result<std::string> Disk::readText(const std::string& path) {
  KLAMM_TRY_ASSIGN(const auto file, open(path, OpenMode::Read));
  KLAMM_TRY_ASSIGN(const std::uint64_t size, file->size());
  constexpr std::uint64_t kMax = 256U << 20;  // checkpoints and properties are small: a huge one is not ours
  if (size > kMax) return fail(ErrorCode::KafkaStorageError, "'" + path + "' is too large for a file of its type");
  std::string text(std::max<std::uint64_t>(size, 4096), '\0');  // files in /proc do not report their size
  KLAMM_TRY_ASSIGN(const std::size_t got, file->readAt(0, std::as_writable_bytes(std::span(text))));
  text.resize(got);
  return text;
}

Status Disk::write(const std::string& path, BytesView content) {
  KLAMM_TRY_ASSIGN(const auto file, open(path, OpenMode::Create));
  KLAMM_TRY(file->truncate(0));
  const BytesView pieces[] = {content};
  return content.empty() ? Status() : file->writeAt(0, pieces);
}

std::unique_ptr<Disk> makeSystemDisk(bool syncs) { return std::make_unique<SystemDisk>(syncs); }

// Never destroyed, because it may be used during static destruction.
Disk& systemDisk() noexcept {
  static SystemDisk& disk = *new SystemDisk(/*syncs=*/true);
  return disk;
}

}  // namespace klamm::broker::log

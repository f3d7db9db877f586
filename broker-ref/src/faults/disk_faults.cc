// Makes a node's disk slow, full or broken.

#include <thread>
#include <utility>

#include "base/format.h"
#include "base/mutex.h"
#include "faults/decorators.h"

namespace klamm::broker::faults {
namespace {

/// Decides whether an access may proceed. Threading: any thread.
class DiskFaultChecker {
 public:
  DiskFaultChecker(const DiskFault& fault, const std::atomic<bool>& isEnding) : fault_(fault), isEnding_(isEnding) {}

  void watch(log::Disk::Watcher watcher) {
    const MutexLock lock(mutex_);
    watcher_ = std::move(watcher);
  }
  [[nodiscard]] bool isFailing() const { return fault_.isFailing; }

  [[nodiscard]] Status access(const std::string& path) const {
    if (!isFailing()) return {};
    const Error error(ErrorCode::KafkaStorageError,
                      formatted("cannot access '{}': Input/output error (injected)", path));
    const MutexLock lock(mutex_);
    if (watcher_) watcher_(path, error);
    return fail(error);
  }
  [[nodiscard]] Status sync(const std::string& path) const {
    if (fault_.delayMs != 0) stall();
    return access(path);
  }
  [[nodiscard]] Status write(const std::string& path) const {
    KLAMM_TRY(sync(path));
    if (!fault_.isFull) return {};
    return fail(ErrorCode::KafkaStorageError, formatted("cannot write '{}': No space left on device (injected)", path));
  }

 private:
  void stall() const {
    const TimePoint start = systemClock().now();
    while (!isEnding_ && systemClock().now() < start + Millis(fault_.delayMs.load()))
      std::this_thread::sleep_for(kPollInterval);
  }

  const DiskFault& fault_;
  const std::atomic<bool>& isEnding_;
  mutable Mutex mutex_;
  log::Disk::Watcher watcher_ KLAMM_GUARDED_BY(mutex_);
};

class FaultyFile final : public log::File {
 public:
  FaultyFile(std::shared_ptr<log::File> real, std::string path, const DiskFaultChecker& checker)
      : real_(std::move(real)), path_(std::move(path)), checker_(checker) {}

  Result<std::size_t> readAt(std::uint64_t offset, std::span<std::byte> into) const override {
    KLAMM_TRY(checker_.access(path_));
    return real_->readAt(offset, into);
  }
  Status writeAt(std::uint64_t offset, std::span<const BytesView> pieces) override {
    KLAMM_TRY(checker_.write(path_));
    return real_->writeAt(offset, pieces);
  }
  Status truncate(std::uint64_t size) override {
    KLAMM_TRY(checker_.access(path_));
    return real_->truncate(size);
  }
  Status sync() override {
    KLAMM_TRY(checker_.sync(path_));
    return real_->sync();
  }
  void reserve(std::uint64_t size) override { real_->reserve(size); }
  void releaseReserved() override { real_->releaseReserved(); }
  Result<std::uint64_t> size() const override { return real_->size(); }
  /// Without a handle the log cannot bypass the checker with sendfile.
  std::shared_ptr<const FileHandle> handle() const override { return checker_.isFailing() ? nullptr : real_->handle(); }

 private:
  std::shared_ptr<log::File> real_;
  std::string path_;
  const DiskFaultChecker& checker_;
};

class FaultyDisk final : public log::Disk {
 public:
  FaultyDisk(std::unique_ptr<log::Disk> real, const DiskFault& fault, const std::atomic<bool>& isEnding)
      : real_(std::move(real)), checker_(fault, isEnding) {}

  void watch(Watcher watcher) override {
    checker_.watch(watcher);
    real_->watch(std::move(watcher));
  }
  Result<std::shared_ptr<log::File>> open(const std::string& path, log::OpenMode mode) override {
    KLAMM_TRY(checker_.access(path));
    KLAMM_TRY_ASSIGN(auto file, real_->open(path, mode));
    return std::make_shared<FaultyFile>(std::move(file), path, checker_);
  }
  Status replace(const std::string& path, BytesView content) override {
    KLAMM_TRY(checker_.write(path));
    return real_->replace(path, content);
  }
  Status sync(std::span<const std::string> paths) override {
    if (!paths.empty()) KLAMM_TRY(checker_.sync(paths.front()));
    return real_->sync(paths);
  }
  Status rename(const std::string& from, const std::string& to) override {
    KLAMM_TRY(checker_.access(from));
    return real_->rename(from, to);
  }
  Status remove(const std::string& path) override { return checkAndCall(&Disk::remove, path); }
  Status removeAll(const std::string& path) override { return checkAndCall(&Disk::removeAll, path); }
  Status createDirectory(const std::string& path) override { return checkAndCall(&Disk::createDirectory, path); }
  Result<std::vector<log::DirectoryEntry>> list(const std::string& path) override {
    return checkAndCall(&Disk::list, path);
  }
  Result<bool> exists(const std::string& path) override { return checkAndCall(&Disk::exists, path); }
  Result<std::int64_t> modificationTime(const std::string& path) override {
    return checkAndCall(&Disk::modificationTime, path);
  }
  Status setModificationTime(const std::string& path, std::int64_t millis) override {
    KLAMM_TRY(checker_.access(path));
    return real_->setModificationTime(path, millis);
  }
  Result<std::unique_ptr<log::DirectoryLock>> lock(const std::string& path) override {
    return checkAndCall(&Disk::lock, path);
  }

 private:
  template <class Outcome>
  Outcome checkAndCall(Outcome (Disk::*call)(const std::string&), const std::string& path) {
    KLAMM_TRY(checker_.access(path));
    return (*real_.*call)(path);
  }

  std::unique_ptr<log::Disk> real_;
  DiskFaultChecker checker_;
};

}  // namespace

std::unique_ptr<log::Disk> withDiskFaults(std::unique_ptr<log::Disk> disk, FaultContext node,
                                          const std::atomic<bool>& isEnding) {
  return std::make_unique<FaultyDisk>(std::move(disk), node.faultTable->disks[node.slot], isEnding);
}

}  // namespace klamm::broker::faults

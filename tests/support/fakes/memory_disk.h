#pragma once
// A file system in memory that tests may damage: cut files, flip bits, run out of space, fail.

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "log/disk.h"

namespace klamm::test {

/// Writes reach the "disk" immediately, so a copy of a MemoryDisk is what a restart after kill -9 would find.
/// Threading: one thread.
class MemoryDisk final : public broker::log::Disk {
 public:
  using Bytes = std::vector<std::byte>;

  MemoryDisk() = default;
  /// Makes a deep copy of the files, without the locks.
  MemoryDisk(const MemoryDisk& other) : Disk() {
    for (const auto& [path, bytes] : other.files_) files_[path] = std::make_shared<Bytes>(*bytes);
    for (const auto& [path, bytes] : other.files_)
      if (other.modified_.contains(bytes.get())) modified_[files_[path].get()] = other.modified_.at(bytes.get());
    directories_ = other.directories_;
  }
  MemoryDisk& operator=(const MemoryDisk&) = delete;

  // --- damage ---
  [[nodiscard]] Bytes& bytes(const std::string& path) { return *files_.at(path); }
  [[nodiscard]] bool has(const std::string& path) const { return files_.contains(path); }
  void flipBit(const std::string& path, std::size_t bit) {
    bytes(path)[bit / 8] ^= static_cast<std::byte>(1U << (bit % 8));
  }
  void put(const std::string& path, std::string_view text) {
    files_[path] = std::make_shared<Bytes>(asBytes(text).begin(), asBytes(text).end());
  }
  [[nodiscard]] std::string text(const std::string& path) { return std::string(asText(bytes(path))); }
  /// Sets the modification time that later writes give their files.
  void setTime(std::int64_t millis) { now_ = millis; }
  /// After `left` more bytes, writes fail partway, as on a full disk. nullopt means no limit.
  void setSpace(std::optional<std::uint64_t> left) { space_ = left; }
  /// Makes truncation fail too, so that a partial write stays in the file.
  void failTruncates(bool fail) { failTruncates_ = fail; }
  /// Makes syncs by name fail, as if too many files were open.
  void failSyncs(bool fail) { failSyncs_ = fail; }
  /// Fails reads of files whose path has this suffix, like an unreadable sector. "" turns this off.
  void failReads(std::string ending) { unreadable_ = std::move(ending); }
  [[nodiscard]] std::vector<std::string> paths() const {
    std::vector<std::string> all;
    for (const auto& [path, bytes] : files_) all.push_back(path);
    return all;
  }
  [[nodiscard]] int syncs() const noexcept { return syncs_; }
  [[nodiscard]] int reads() const noexcept { return reads_; }
  /// Returns all contents, for comparing two disks.
  [[nodiscard]] std::map<std::string, Bytes> contents() const {
    std::map<std::string, Bytes> all;
    for (const auto& [path, bytes] : files_) all[path] = *bytes;
    return all;
  }

  // --- Disk ---
  Result<std::shared_ptr<broker::log::File>> open(const std::string& path, broker::log::OpenMode mode) override {
    auto found = files_.find(path);
    if (found == files_.end()) {
      if (mode != broker::log::OpenMode::Create) return missing(path);
      found = files_.emplace(path, std::make_shared<Bytes>()).first;
    }
    return std::make_shared<MemoryFile>(*this, path, found->second);
  }
  void watch(Watcher watcher) override { watcher_ = std::move(watcher); }
  Status replace(const std::string& path, BytesView content) override {
    if (space_ && *space_ < content.size()) return full(path);
    files_[path] = std::make_shared<Bytes>(content.begin(), content.end());
    ++syncs_;
    return {};
  }
  Status sync(std::span<const std::string> paths) override {
    if (failSyncs_) return fail(ErrorCode::KafkaStorageError, "cannot open: Too many open files");
    syncs_ += static_cast<int>(paths.size());
    return {};
  }
  Status rename(const std::string& from, const std::string& to) override {
    if (directories_.contains(from)) {
      directories_.erase(from);
      directories_.insert(to);
      std::map<std::string, std::shared_ptr<Bytes>> moved;
      for (auto place = files_.begin(); place != files_.end();) {
        if (!place->first.starts_with(from + "/")) {
          ++place;
          continue;
        }
        moved[to + place->first.substr(from.size())] = place->second;
        place = files_.erase(place);
      }
      files_.merge(moved);
      return {};
    }
    const auto found = files_.find(from);
    if (found == files_.end()) return missing(from);
    files_[to] = found->second;
    files_.erase(from);
    return {};
  }
  Status remove(const std::string& path) override {
    files_.erase(path);
    return {};
  }
  Status removeAll(const std::string& path) override {
    const std::string prefix = path + "/";
    const auto eraseFrom = [&](auto& all, const auto& nameOf) {
      const auto first = all.lower_bound(prefix);
      all.erase(first,
                std::find_if(first, all.end(), [&](const auto& item) { return !nameOf(item).starts_with(prefix); }));
    };
    for (auto at = files_.lower_bound(prefix); at != files_.end() && at->first.starts_with(prefix); ++at)
      modified_.erase(at->second.get());
    directories_.erase(path);
    eraseFrom(directories_, std::identity());
    eraseFrom(files_, [](const auto& item) -> const std::string& { return item.first; });
    return {};
  }
  Status createDirectory(const std::string& path) override {
    for (std::size_t slash = path.find('/', 1); slash != std::string::npos; slash = path.find('/', slash + 1))
      directories_.insert(path.substr(0, slash));
    directories_.insert(path);
    return {};
  }
  Result<std::vector<broker::log::DirectoryEntry>> list(const std::string& path) override {
    if (!directories_.contains(path)) return missing(path);
    const std::string prefix = path + "/";
    const auto isChild = [&](const std::string& name) { return name.find('/', prefix.size()) == std::string::npos; };
    std::vector<broker::log::DirectoryEntry> entries;
    for (auto at = directories_.lower_bound(prefix); at != directories_.end() && at->starts_with(prefix); ++at)
      if (isChild(*at)) entries.push_back({.name = at->substr(prefix.size()), .isDirectory = true});
    for (auto at = files_.lower_bound(prefix); at != files_.end() && at->first.starts_with(prefix); ++at)
      if (isChild(at->first)) entries.push_back({.name = at->first.substr(prefix.size()), .size = at->second->size()});
    std::sort(entries.begin(), entries.end(), [](const auto& a, const auto& b) { return a.name < b.name; });
    return entries;
  }
  Result<bool> exists(const std::string& path) override { return files_.contains(path) || directories_.contains(path); }
  Result<std::int64_t> modificationTime(const std::string& path) override {
    return has(path) ? Result<std::int64_t>(modified_[&bytes(path)]) : missing(path);
  }
  Status setModificationTime(const std::string& path, std::int64_t millis) override {
    if (!has(path)) return missing(path);
    modified_[&bytes(path)] = millis;
    return {};
  }
  Result<std::unique_ptr<broker::log::DirectoryLock>> lock(const std::string& path) override {
    if (!locks_->insert(path).second)
      return fail(ErrorCode::KafkaStorageError, "'" + path + "' is locked: another broker is using this directory");
    files_.try_emplace(path, std::make_shared<Bytes>());
    return std::make_unique<MemoryLock>(locks_, path);
  }

 private:
  struct MemoryLock final : broker::log::DirectoryLock {
    MemoryLock(std::shared_ptr<std::set<std::string>> all, std::string name)
        : locks(std::move(all)), path(std::move(name)) {}
    ~MemoryLock() override { locks->erase(path); }
    std::shared_ptr<std::set<std::string>> locks;
    std::string path;
  };

  class MemoryFile final : public broker::log::File {
   public:
    MemoryFile(MemoryDisk& disk, std::string path, std::shared_ptr<Bytes> bytes)
        : disk_(disk), path_(std::move(path)), bytes_(std::move(bytes)) {}
    Result<std::size_t> readAt(std::uint64_t offset, std::span<std::byte> into) const override {
      ++disk_.reads_;
      if (!disk_.unreadable_.empty() && path_.ends_with(disk_.unreadable_)) {
        const Error error(ErrorCode::KafkaStorageError, "cannot read '" + path_ + "': Input/output error");
        if (disk_.watcher_) disk_.watcher_(path_, error);
        return std::unexpected(error);
      }
      if (offset >= bytes_->size()) return 0;
      const std::size_t count = std::min(into.size(), bytes_->size() - static_cast<std::size_t>(offset));
      std::copy_n(bytes_->begin() + static_cast<std::ptrdiff_t>(offset), count, into.begin());
      return count;
    }
    Status writeAt(std::uint64_t offset, std::span<const BytesView> pieces) override {
      disk_.modified_[bytes_.get()] = disk_.now_;
      for (const BytesView piece : pieces) {
        std::size_t count = piece.size();
        if (disk_.space_) count = std::min<std::size_t>(count, *disk_.space_);
        if (bytes_->size() < offset + count) bytes_->resize(offset + count);
        std::copy_n(piece.begin(), count, bytes_->begin() + static_cast<std::ptrdiff_t>(offset));
        if (disk_.space_) *disk_.space_ -= count;
        if (count < piece.size()) return full(path_);
        offset += count;
      }
      return {};
    }
    Status truncate(std::uint64_t size) override {
      if (disk_.failTruncates_) return fail(ErrorCode::KafkaStorageError, "cannot truncate '" + path_ + "'");
      bytes_->resize(size);
      return {};
    }
    Result<std::uint64_t> size() const override { return bytes_->size(); }
    Status sync() override {
      ++disk_.syncs_;
      return {};
    }
    std::shared_ptr<const FileHandle> handle() const override { return nullptr; }

   private:
    MemoryDisk& disk_;
    std::string path_;
    std::shared_ptr<Bytes> bytes_;
  };

  [[nodiscard]] static std::unexpected<Error> missing(const std::string& path) {
    return fail(ErrorCode::KafkaStorageError, "cannot open '" + path + "': No such file or directory");
  }
  [[nodiscard]] static std::unexpected<Error> full(const std::string& path) {
    return fail(ErrorCode::KafkaStorageError, "cannot write '" + path + "': No space left on device");
  }

  std::map<std::string, std::shared_ptr<Bytes>> files_;
  std::map<const Bytes*, std::int64_t> modified_;
  std::int64_t now_ = 0;
  std::set<std::string> directories_;
  std::shared_ptr<std::set<std::string>> locks_ = std::make_shared<std::set<std::string>>();
  std::optional<std::uint64_t> space_;
  Watcher watcher_;
  std::string unreadable_;
  bool failTruncates_ = false;
  bool failSyncs_ = false;
  int syncs_ = 0;
  int reads_ = 0;
};

}  // namespace klamm::test

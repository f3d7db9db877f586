#pragma once
// A file system in memory that fails as real ones do: calls fail, space runs out, and a power loss destroys whatever
// was not synced.

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/random.h"
#include "log/disk.h"
#include "support/fakes/disk_fault.h"
#include "support/fakes/paged_file.h"

namespace klamm::test {

enum class DiskCall : std::uint8_t { Read, Write, Sync, Name };

/// All writes survive the end of a process. After a power loss, synced data survives, and the seed decides about the
/// rest: single pages, sizes, and file creations, renames and removals. A change to a name never survives without the
/// earlier changes to it.
///
/// As with the real disk, the watcher is notified of permanent failures but not of transient ones.
///
/// A failed sync abandons pages. They remain readable and later syncs succeed, so only a power loss reveals that they
/// are gone. A restarted program cannot detect this, so the machine must be rebooted after a failed sync.
///
/// Threading: one thread.
class FaultyDisk final : public broker::log::Disk {
 public:
  explicit FaultyDisk(std::uint64_t seed, DiskFault fault = DiskFault::None);
  ~FaultyDisk() override;

  // --- faults ---
  /// Lets `after` calls of this kind succeed within `directory`, then fails the next with EIO.
  void failCall(DiskCall call, std::string directory, int after);
  /// Makes one sector of a file in this directory tree unreadable. Returns false if there is no non-empty file.
  bool spoilSector(const std::string& directory);
  /// After `left` more bytes, writes fail partway and no file can be created.
  void fillUp(std::uint64_t left) { space_ = left; }
  void refuseToOpen(bool refuse) { tooManyFiles_ = refuse; }
  /// Clears all faults.
  void heal();
  /// Ends the process after `calls` more modifying calls. Later calls have no effect.
  void endProcessAfter(int calls) { endAfter_ = calls; }
  [[nodiscard]] bool hasProcessEnded() const noexcept { return endAfter_ == 0; }

  // --- restarts; no file may be open ---
  void restartProcess();
  void losePower();
  /// Simulates background writeback of some changes.
  void writeBack();

  /// These return the number of transient failures and the number of failures reported to the watcher.
  [[nodiscard]] int transientFailures() const noexcept { return transient_; }
  [[nodiscard]] int permanentFailures() const noexcept { return permanent_; }
  [[nodiscard]] bool hasLostPages() const { return lostPages_; }
  [[nodiscard]] std::uint64_t bytesRead() const noexcept { return bytesRead_; }
  /// Returns a file's content, or nullopt if it does not exist. Bypasses faults.
  [[nodiscard]] std::optional<std::string> peek(const std::string& path) const;
  /// Returns the names in a directory. Bypasses faults.
  [[nodiscard]] std::vector<std::string> names(const std::string& directory) const;

  // --- Disk ---
  void watch(Watcher watcher) override { watcher_ = std::move(watcher); }
  Result<std::shared_ptr<broker::log::File>> open(const std::string& path, broker::log::OpenMode mode) override;
  Status replace(const std::string& path, BytesView content) override;
  Status sync(std::span<const std::string> paths) override;
  Status rename(const std::string& from, const std::string& to) override;
  Status remove(const std::string& path) override;
  Status removeAll(const std::string& path) override;
  Status createDirectory(const std::string& path) override;
  Result<std::vector<broker::log::DirectoryEntry>> list(const std::string& path) override;
  Result<bool> exists(const std::string& path) override;
  /// This disk has no clock, so the time is 0 unless it was set.
  Result<std::int64_t> modificationTime(const std::string& path) override;
  Status setModificationTime(const std::string& path, std::int64_t millis) override;
  Result<std::unique_ptr<broker::log::DirectoryLock>> lock(const std::string& path) override;

 private:
  class OpenFile;
  struct HeldLock;
  struct Node;
  using NodePtr = std::shared_ptr<Node>;
  /// A name in a directory.
  struct NameInDirectory {
    NodePtr directory = {};
    std::string name = {};
    friend auto operator<=>(const NameInDirectory&, const NameInDirectory&) = default;
  };
  /// A name change that is not on the disk yet: a creation (no `from`), a removal (no `to`) or a rename.
  struct NameChange {
    NameInDirectory from = {};
    NameInDirectory to = {};
    NodePtr node = {};
  };
  struct PlannedFailure {
    DiskCall call = DiskCall::Read;
    std::string directory = {};
    int after = 0;
  };

  /// Returns the error for this call, or 0 if it should succeed.
  [[nodiscard]] int errorFor(DiskCall call, const std::string& path);
  [[nodiscard]] std::unexpected<Error> failed(const char* what, const std::string& path, int reason);
  [[nodiscard]] NodePtr find(std::string_view path) const;
  [[nodiscard]] NameInDirectory placeOf(const std::string& path) const;
  void change(NameChange change);
  void removeTree(const NameInDirectory& place);
  [[nodiscard]] Status syncOne(const std::string& path);
  static void store(const NameChange& change);
  void storeSome(std::uint64_t percent);
  static void cutMiddleSegments(const NodePtr& directory);
  template <class Visit>
  static void forEachFile(const NodePtr& node, const std::string& path, const Visit& visit);

  std::unique_ptr<Random> random_;
  DiskFault fault_;
  NodePtr root_;
  std::vector<NameChange> changes_;
  std::shared_ptr<std::set<std::string>> locks_ = std::make_shared<std::set<std::string>>();
  Watcher watcher_;
  std::vector<PlannedFailure> planned_;
  std::optional<std::pair<NodePtr, std::size_t>> spoiled_;  ///< a file and its page
  std::optional<std::uint64_t> space_;
  bool tooManyFiles_ = false;
  std::optional<int> endAfter_;
  std::uint64_t bytesRead_ = 0;
  int transient_ = 0;
  int permanent_ = 0;
  bool lostPages_ = false;
};

}  // namespace klamm::test

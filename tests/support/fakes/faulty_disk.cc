#include "support/fakes/faulty_disk.h"

#include <algorithm>
#include <cerrno>
#include <limits>
#include <system_error>

namespace klamm::test {

using broker::log::DirectoryEntry;
using broker::log::DirectoryLock;
using broker::log::File;
using broker::log::OpenMode;

namespace {

/// A pseudo error code: the process has ended, so nothing is reported.
constexpr int kEnded = -1;

std::string directoryOf(const std::string& path) { return path.substr(0, path.rfind('/')); }

bool isBelow(const std::string& path, const std::string& directory) {
  return (path + "/").starts_with(directory + "/");
}

}  // namespace

struct FaultyDisk::Node {
  bool isDirectory = false;
  PagedFile file = {};
  std::int64_t modified = 0;
  std::map<std::string, NodePtr> seen = {};    ///< a directory's visible entries
  std::map<std::string, NodePtr> stored = {};  ///< the entries that survive a power loss
};

struct FaultyDisk::HeldLock final : DirectoryLock {
  HeldLock(std::shared_ptr<std::set<std::string>> all, std::string name)
      : locks(std::move(all)), path(std::move(name)) {}
  ~HeldLock() override { locks->erase(path); }
  std::shared_ptr<std::set<std::string>> locks;
  std::string path;
};

/// Threading: as FaultyDisk.
class FaultyDisk::OpenFile final : public File {
 public:
  OpenFile(FaultyDisk& disk, std::string path, NodePtr node)
      : disk_(disk), path_(std::move(path)), node_(std::move(node)) {}

  Result<std::size_t> readAt(std::uint64_t offset, std::span<std::byte> into) const override {
    const bool seesTheEnd = disk_.fault_ == DiskFault::UnreadableIsTheEnd;
    if (const int reason = disk_.errorFor(DiskCall::Read, path_)) {
      if (seesTheEnd && reason == EIO) return 0;
      return disk_.failed("cannot read", path_, reason);
    }
    const std::size_t count = node_->file.read(offset, into);
    disk_.bytesRead_ += count;
    if (!disk_.spoiled_ || disk_.spoiled_->first != node_ || count == 0) return count;
    const std::size_t page = disk_.spoiled_->second;
    if (page < offset / PagedFile::kPage || page > (offset + count - 1) / PagedFile::kPage) return count;
    if (seesTheEnd) return std::max<std::uint64_t>(page * PagedFile::kPage, offset) - offset;
    if (disk_.fault_ != DiskFault::UnreadableSectorsAreZero) return disk_.failed("cannot read", path_, EIO);
    for (std::size_t i = 0; i < count; ++i)
      if ((offset + i) / PagedFile::kPage == page) into[i] = std::byte{0};
    return count;
  }

  Status writeAt(std::uint64_t offset, std::span<const BytesView> pieces) override {
    const bool wasRunning = !disk_.hasProcessEnded();
    const int reason = disk_.errorFor(DiskCall::Write, path_);
    std::uint64_t room = disk_.space_.value_or(std::numeric_limits<std::uint64_t>::max());
    if (reason != 0) {
      // An interrupted write may stop at a page boundary.
      const std::uint64_t front = PagedFile::kPage - offset % PagedFile::kPage;
      room = wasRunning && disk_.random_->below(2) == 0 ? std::min(room, front) : 0;
    }
    for (const BytesView piece : pieces) {
      const auto count = static_cast<std::size_t>(std::min<std::uint64_t>(piece.size(), room));
      if (count > 0) store(offset, piece.first(count));
      offset += count;
      room -= count;
      if (disk_.space_) *disk_.space_ -= count;
      if (reason == 0 && count < piece.size()) return disk_.failed("cannot write", path_, ENOSPC);
    }
    if (reason != 0) return disk_.failed("cannot write", path_, reason);
    return {};
  }

  Status truncate(std::uint64_t size) override {
    if (const int reason = disk_.errorFor(DiskCall::Write, path_))
      return disk_.failed("cannot truncate", path_, reason);
    if (disk_.fault_ != DiskFault::CutsDoNothing) node_->file.truncate(size);
    return {};
  }
  Result<std::uint64_t> size() const override {
    if (const int reason = disk_.errorFor(DiskCall::Read, path_)) return disk_.failed("cannot stat", path_, reason);
    return node_->file.size();
  }
  Status sync() override {
    if (const int reason = disk_.errorFor(DiskCall::Sync, path_)) {
      if (reason != kEnded) node_->file.failSync(*disk_.random_);
      disk_.lostPages_ |= node_->file.hasLostPages();
      return disk_.failed("cannot sync", path_, reason);
    }
    const bool isForgotten = disk_.fault_ == DiskFault::FilesAreNotSynced ||
                             (disk_.fault_ == DiskFault::SegmentsAreNotSynced && path_.ends_with(".log"));
    if (!isForgotten) node_->file.sync();
    return {};
  }
  std::shared_ptr<const FileHandle> handle() const override { return nullptr; }

 private:
  void store(std::uint64_t offset, BytesView bytes) {
    const bool isWrong = disk_.fault_ == DiskFault::TimeIndexesAreWrong && path_.ends_with(".timeindex");
    node_->file.write(offset, isWrong ? BytesView(agedTimeIndex(bytes)) : bytes);
  }

  FaultyDisk& disk_;
  std::string path_;
  NodePtr node_;
};

FaultyDisk::FaultyDisk(std::uint64_t seed, DiskFault fault)
    : random_(seededRandom(seed)), fault_(fault), root_(std::make_shared<Node>(Node{.isDirectory = true})) {}

FaultyDisk::~FaultyDisk() = default;

// --- faults ----------------------------------------------------------------------------------------------------------

void FaultyDisk::failCall(DiskCall call, std::string directory, int after) {
  planned_.push_back({.call = call, .directory = std::move(directory), .after = after});
}

template <class Visit>
void FaultyDisk::forEachFile(const NodePtr& node, const std::string& path, const Visit& visit) {
  if (!node->isDirectory) return visit(path, node);
  for (const auto& [name, child] : node->seen) forEachFile(child, path + "/" + name, visit);
}

bool FaultyDisk::spoilSector(const std::string& directory) {
  std::vector<NodePtr> files;
  const NodePtr start = find(directory);
  if (start == nullptr) return false;
  forEachFile(start, directory, [&](const std::string&, const NodePtr& node) {
    if (node->file.size() > 0) files.push_back(node);
  });
  if (files.empty()) return false;
  const NodePtr file = files[random_->below(files.size())];
  spoiled_ = {file, random_->below((file->file.size() + PagedFile::kPage - 1) / PagedFile::kPage)};
  return true;
}

void FaultyDisk::heal() {
  planned_.clear();
  spoiled_.reset();
  space_.reset();
  tooManyFiles_ = false;
}

int FaultyDisk::errorFor(DiskCall call, const std::string& path) {
  if (endAfter_ && *endAfter_ > 0 && call != DiskCall::Read) --*endAfter_;
  if (hasProcessEnded()) return kEnded;
  for (auto planned = planned_.begin(); planned != planned_.end(); ++planned) {
    if (planned->call != call || !isBelow(path, planned->directory)) continue;
    if (planned->after > 0) {
      --planned->after;
      continue;
    }
    planned_.erase(planned);
    return EIO;
  }
  return 0;
}

std::unexpected<Error> FaultyDisk::failed(const char* what, const std::string& path, int reason) {
  if (reason == kEnded) return fail(ErrorCode::KafkaStorageError, "the process has ended");
  Error error(ErrorCode::KafkaStorageError,
              std::string(what) + " '" + path + "': " + std::error_code(reason, std::generic_category()).message());
  if (reason == ENOSPC || reason == EMFILE) ++transient_;
  if (reason == EIO) {
    ++permanent_;
    if (watcher_ && fault_ != DiskFault::FailuresAreNotReported) watcher_(path, error);
  }
  return std::unexpected(std::move(error));
}

// --- restarts --------------------------------------------------------------------------------------------------------

void FaultyDisk::restartProcess() {
  endAfter_.reset();
  if (fault_ == DiskFault::KillLosesPages) losePower();
  if (fault_ == DiskFault::MiddleSegmentsAreCut) cutMiddleSegments(root_);
}

void FaultyDisk::cutMiddleSegments(const NodePtr& directory) {
  constexpr std::uint64_t kCut = 100;
  NodePtr before;
  for (const auto& [name, node] : directory->seen) {
    if (node->isDirectory) cutMiddleSegments(node);
    if (!name.ends_with(".log")) continue;
    if (before != nullptr && before->file.size() > kCut) before->file.truncate(before->file.size() - kCut);
    before = node;
  }
}

void FaultyDisk::store(const NameChange& change) {
  if (change.from.directory != nullptr) {
    auto& names = change.from.directory->stored;
    const auto found = names.find(change.from.name);
    if (found != names.end() && found->second == change.node) names.erase(found);
  }
  if (change.to.directory != nullptr) change.to.directory->stored[change.to.name] = change.node;
}

void FaultyDisk::storeSome(std::uint64_t percent) {
  std::set<NameInDirectory> waiting;  // names with an earlier change that is not stored
  std::erase_if(changes_, [&](const NameChange& change) {
    const bool mayGo = !waiting.contains(change.from) && !waiting.contains(change.to);
    if (mayGo && random_->below(100) < percent) {
      store(change);
      return true;
    }
    for (const NameInDirectory& place : {change.from, change.to})
      if (place.directory != nullptr) waiting.insert(place);
    return false;
  });
}

void FaultyDisk::writeBack() {
  constexpr std::uint64_t kPercent = 50;
  storeSome(kPercent);
  forEachFile(root_, "", [&](const std::string&, const NodePtr& node) { node->file.writeBack(*random_, kPercent); });
}

void FaultyDisk::losePower() {
  endAfter_.reset();
  lostPages_ = false;
  constexpr std::uint64_t kShares[] = {0, 30, 70, 95};
  storeSome(kShares[random_->below(std::size(kShares))]);
  changes_.clear();
  const std::uint64_t percent = kShares[random_->below(std::size(kShares))];
  const auto restore = [&](const auto& self, const NodePtr& node) -> void {
    if (!node->isDirectory) {
      node->file.losePower(*random_, percent);
      return;
    }
    node->seen = node->stored;
    for (const auto& [name, child] : node->seen) self(self, child);
  };
  restore(restore, root_);
}

std::optional<std::string> FaultyDisk::peek(const std::string& path) const {
  const NodePtr node = find(path);
  if (node == nullptr || node->isDirectory) return std::nullopt;
  std::string text(node->file.size(), '\0');
  (void)node->file.read(0, std::as_writable_bytes(std::span(text)));
  return text;
}

std::vector<std::string> FaultyDisk::names(const std::string& directory) const {
  std::vector<std::string> all;
  if (const NodePtr node = find(directory))
    for (const auto& [name, child] : node->seen) all.push_back(name);
  return all;
}

// --- Disk ------------------------------------------------------------------------------------------------------------

FaultyDisk::NodePtr FaultyDisk::find(std::string_view path) const {
  NodePtr node = root_;
  if (path == "/") return node;
  while (!path.empty() && node != nullptr) {
    path.remove_prefix(1);  // the slash
    const std::size_t end = std::min(path.find('/'), path.size());
    const auto child = node->seen.find(std::string(path.substr(0, end)));
    node = child == node->seen.end() ? nullptr : child->second;
    path.remove_prefix(end);
  }
  return node;
}

FaultyDisk::NameInDirectory FaultyDisk::placeOf(const std::string& path) const {
  return {.directory = find(directoryOf(path)), .name = path.substr(path.rfind('/') + 1)};
}

void FaultyDisk::change(NameChange change) {
  if (change.from.directory != nullptr) change.from.directory->seen.erase(change.from.name);
  if (change.to.directory != nullptr) change.to.directory->seen[change.to.name] = change.node;
  changes_.push_back(std::move(change));
}

Result<std::shared_ptr<File>> FaultyDisk::open(const std::string& path, OpenMode mode) {
  NodePtr node = find(path);
  const bool isNew = node == nullptr && mode == OpenMode::Create;
  if (const int reason = errorFor(isNew ? DiskCall::Name : DiskCall::Read, path))
    return failed("cannot open", path, reason);
  if (tooManyFiles_) return failed("cannot open", path, EMFILE);
  if (isNew) {
    const NameInDirectory place = placeOf(path);
    if (place.directory == nullptr) return failed("cannot open", path, ENOENT);
    if (space_ == 0) return failed("cannot open", path, ENOSPC);
    node = std::make_shared<Node>();
    change({.to = place, .node = node});
  }
  if (node == nullptr) return failed("cannot open", path, ENOENT);
  return std::make_shared<OpenFile>(*this, path, node);
}

Status FaultyDisk::replace(const std::string& path, BytesView content) {
  std::string checkpoint;
  if (fault_ != DiskFault::None && path.ends_with("-checkpoint")) {
    if (fault_ == DiskFault::CheckpointsAreNotSaved) return {};
    checkpoint = falsifiedCheckpoint(fault_, path, asText(content), peek(path).value_or(""));
    content = asBytes(checkpoint);
  }
  const std::string temporary = path + ".tmp";
  {
    KLAMM_TRY_ASSIGN(const auto file, open(temporary, OpenMode::Create));
    KLAMM_TRY(file->truncate(0));
    const BytesView pieces[] = {content};
    KLAMM_TRY(file->writeAt(0, pieces));
    if (fault_ != DiskFault::ReplaceDoesNotSync) KLAMM_TRY(file->sync());
  }
  KLAMM_TRY(rename(temporary, path));
  const std::string directory = directoryOf(path);
  return sync({&directory, 1});
}

Status FaultyDisk::sync(std::span<const std::string> paths) {
  for (const std::string& path : paths) KLAMM_TRY(syncOne(path));
  return {};
}

Status FaultyDisk::syncOne(const std::string& path) {
  const NodePtr node = find(path);
  if (node == nullptr) return {};
  if (tooManyFiles_) return failed("cannot open", path, EMFILE);
  if (!node->isDirectory) return OpenFile(*this, path, node).sync();
  if (const int reason = errorFor(DiskCall::Sync, path)) return failed("cannot sync", path, reason);
  if (fault_ == DiskFault::DirectoriesAreNotSynced) return {};
  std::erase_if(changes_, [&](const NameChange& change) {
    if (change.from.directory != node && change.to.directory != node) return false;
    if (fault_ == DiskFault::RenamesAreNotSynced && change.from.directory != nullptr && change.to.directory != nullptr)
      return false;
    store(change);
    return true;
  });
  return {};
}

Status FaultyDisk::rename(const std::string& from, const std::string& to) {
  if (const int reason = errorFor(DiskCall::Name, from)) return failed("cannot rename", from, reason);
  const NodePtr node = find(from);
  if (node == nullptr) return failed("cannot rename", from, ENOENT);
  change({.from = placeOf(from), .to = placeOf(to), .node = node});
  return {};
}

Status FaultyDisk::remove(const std::string& path) {
  const NodePtr node = find(path);
  if (node == nullptr) return {};
  if (fault_ == DiskFault::CleanMarkStays && path.ends_with("/.kafka_cleanshutdown")) return {};
  if (fault_ == DiskFault::IndexesAreOverwritten && path.ends_with("index")) return {};
  if (const int reason = errorFor(DiskCall::Name, path)) return failed("cannot remove", path, reason);
  change({.from = placeOf(path), .node = node});
  return {};
}

Result<std::int64_t> FaultyDisk::modificationTime(const std::string& path) {
  if (const int reason = errorFor(DiskCall::Read, path)) return failed("cannot stat", path, reason);
  const NodePtr node = find(path);
  return node != nullptr ? Result<std::int64_t>(node->modified) : failed("cannot stat", path, ENOENT);
}

Status FaultyDisk::setModificationTime(const std::string& path, std::int64_t millis) {
  if (const int reason = errorFor(DiskCall::Write, path)) return failed("cannot set the time of", path, reason);
  const NodePtr node = find(path);
  if (node == nullptr) return failed("cannot set the time of", path, ENOENT);
  node->modified = millis;
  return {};
}

void FaultyDisk::removeTree(const NameInDirectory& place) {
  const NodePtr node = place.directory->seen.at(place.name);
  const auto children = node->seen;
  for (const auto& [name, child] : children) removeTree({node, name});
  if (endAfter_ && *endAfter_ > 0) --*endAfter_;
  if (!hasProcessEnded()) change({.from = place, .node = node});
}

Status FaultyDisk::removeAll(const std::string& path) {
  if (const int reason = errorFor(DiskCall::Name, path)) return failed("cannot remove", path, reason);
  if (find(path) != nullptr) removeTree(placeOf(path));
  return {};
}

Status FaultyDisk::createDirectory(const std::string& path) {
  for (std::size_t end = path.find('/', 1);; end = path.find('/', end + 1)) {
    const std::string directory = path.substr(0, end);
    if (find(directory) == nullptr) {
      if (const int reason = errorFor(DiskCall::Name, directory))
        return failed("cannot create the directory", directory, reason);
      if (space_ == 0) return failed("cannot create the directory", directory, ENOSPC);
      change({.to = placeOf(directory), .node = std::make_shared<Node>(Node{.isDirectory = true})});
    }
    if (end == std::string::npos) return {};
  }
}

Result<std::vector<DirectoryEntry>> FaultyDisk::list(const std::string& path) {
  if (const int reason = errorFor(DiskCall::Read, path)) return failed("cannot list", path, reason);
  const NodePtr directory = find(path);
  if (directory == nullptr) return failed("cannot list", path, ENOENT);
  std::vector<DirectoryEntry> entries;
  for (const auto& [name, node] : directory->seen)
    entries.push_back({.name = name, .isDirectory = node->isDirectory, .size = node->file.size()});
  return entries;
}

Result<bool> FaultyDisk::exists(const std::string& path) {
  if (const int reason = errorFor(DiskCall::Read, path)) return failed("cannot stat", path, reason);
  return find(path) != nullptr;
}

Result<std::unique_ptr<DirectoryLock>> FaultyDisk::lock(const std::string& path) {
  KLAMM_TRY(open(path, OpenMode::Create));
  if (!locks_->insert(path).second)
    return fail(ErrorCode::KafkaStorageError, "'" + path + "' is locked: another broker is using this directory");
  return std::make_unique<HeldLock>(locks_, path);
}

}  // namespace klamm::test

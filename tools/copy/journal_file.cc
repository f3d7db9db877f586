#include "copy/journal_file.h"

#include <fcntl.h>

#include <cstdlib>

#include "base/encoding.h"
#include "base/format.h"
#include "common/tools.h"

namespace klamm::tools::copy {
namespace {

constexpr const char* kJournalName = "/journal.json";

std::filesystem::path createFolder(const std::filesystem::path& path) {
  std::error_code error;
  std::filesystem::create_directories(path, error);
  if (error)
    throw std::runtime_error(
        formatted("cannot create {} for the copy's progress: {}. Set XDG_STATE_HOME to a folder "
                  "that you may write",
                  path.string(), error.message()));
  return path;
}

}  // namespace

std::filesystem::path JournalFile::createRoot() {
  for (const auto& [variable, below] :
       {std::pair("XDG_STATE_HOME", "klamm/copy"), std::pair("HOME", ".local/state/klamm/copy")}) {
    const char* const value = std::getenv(variable);
    if (value != nullptr && *value != 0) return createFolder(std::filesystem::path(value) / below);
  }
  throw std::runtime_error("set HOME or XDG_STATE_HOME to a folder for the copy's progress");
}

JournalFile::JournalFile(const std::string& targetId)
    : folder_(createFolder(createRoot() / ("topic-" + urlEncoded(targetId))).string(), O_RDONLY | O_DIRECTORY) {
  if (!folder_.tryLock()) throw std::runtime_error("another klamm copy is writing to the same topic");
}

std::optional<Journal> JournalFile::load() const {
  const std::string path = folder() + kJournalName;
  if (!std::filesystem::exists(path)) return std::nullopt;
  auto journal = Journal::parse(readTextFile(path));
  if (!journal) throw std::runtime_error(path + " is damaged. Delete the target topic, and copy again");
  return journal;
}

void JournalFile::save(const Journal& journal) {
  OpenFile next(folder() + "/journal.new", O_WRONLY | O_CREAT | O_TRUNC);
  next.write(journal.text());
  next.sync();
  std::filesystem::rename(next.path(), folder() + kJournalName);
  folder_.sync();
}

}  // namespace klamm::tools::copy

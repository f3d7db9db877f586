#pragma once
// Keeps the journal of each target topic in a folder of $XDG_STATE_HOME/klamm/copy.

#include <filesystem>

#include "copy/journal.h"
#include "copy/open_file.h"

namespace klamm::tools::copy {

/// Locks the journal against other copies to the same topic. Threading: one thread.
class JournalFile {
 public:
  /// Creates and returns the folder of all journals.
  static std::filesystem::path createRoot();

  explicit JournalFile(const std::string& targetId);

  [[nodiscard]] const std::string& folder() const { return folder_.path(); }
  /// Returns nullopt if no copy to this topic has begun.
  [[nodiscard]] std::optional<Journal> load() const;
  /// Replaces the journal as a whole, and blocks until the disk has it.
  void save(const Journal& journal);

 private:
  OpenFile folder_;
};

}  // namespace klamm::tools::copy

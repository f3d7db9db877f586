#pragma once
// What klamm redrive remembers about a partition of dead letters. docs/formats.md has the stored form.

#include <klamm/record.h>

#include <cstdint>
#include <map>

namespace klamm::tools {

/// The offsets that need not be sent any more. A filtered run leaves gaps between them. Threading: value type.
class RedriveProgress {
 public:
  /// Any record before `uncertainEnd` may have been sent by a run whose progress has expired.
  explicit RedriveProgress(std::int64_t offset, std::int64_t uncertainEnd = 0)
      : offset_(offset), uncertainEnd_(uncertainEnd) {}

  /// Without redrive's metadata, a commit finishes the records before its offset. Throws if the metadata is damaged.
  [[nodiscard]] static RedriveProgress fromCommit(const OffsetAndMetadata& commit);
  [[nodiscard]] OffsetAndMetadata toCommit() const;

  /// Returns the first offset that is not finished.
  [[nodiscard]] std::int64_t offset() const noexcept { return offset_; }
  [[nodiscard]] bool isFinished(std::int64_t offset) const;
  [[nodiscard]] bool isUncertain(std::int64_t offset) const noexcept { return offset < uncertainEnd_; }
  /// Finishes the offsets from `begin` to before `end`.
  void finish(std::int64_t begin, std::int64_t end);

 private:
  std::int64_t offset_;
  std::int64_t uncertainEnd_;
  std::map<std::int64_t, std::int64_t> ranges_;  ///< begin and end; each has a gap before it
};

}  // namespace klamm::tools

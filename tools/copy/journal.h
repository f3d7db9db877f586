#pragma once
// Lets a copy to a topic resume without a gap or a repeat. Does no I/O.
//
// The journal is saved before each chunk of records is sent, and after the chunk before it is stored. So a partition of
// the target always ends within the pending records, and its end offset tells how many of them have arrived.

#include "copy/model.h"

namespace klamm::tools::copy {

/// Threading: value type.
struct PartitionJournal {
  std::int64_t sourceOffset = 0;  ///< the target has all of the source's records before it
  std::int64_t targetOffset = 0;  ///< where the first pending record belongs
  std::int64_t bytes = 0;         ///< of the records before the pending ones
  Offsets pendingOffsets = {};    ///< in the source
  std::vector<std::uint32_t> pendingChecksums = {};

  void addPending(const Record& record);
  /// Returns the target's end offset once all pending records are stored.
  [[nodiscard]] std::int64_t pendingEnd() const { return targetOffset + std::ssize(pendingOffsets); }
  /// Returns true if a record that was read from the target is the pending one for its offset.
  [[nodiscard]] bool expects(const Record& stored) const;
  /// Forgets the pending records, of which the target has those before `targetEnd`. Returns false, and changes
  /// nothing, if they cannot explain that offset.
  [[nodiscard]] bool settle(std::int64_t targetEnd);
};

/// Threading: value type.
struct Journal {
  std::string sourceId = {};
  std::int64_t time = 0;  ///< see Position
  bool isFinished = false;
  std::vector<PartitionJournal> partitions = {};

  [[nodiscard]] static Journal start(const Contents& source, const Offsets& targetEnds);
  /// Returns nullopt if the text is not from text().
  [[nodiscard]] static std::optional<Journal> parse(std::string_view text);
  [[nodiscard]] std::string text() const;
  [[nodiscard]] Position position() const;
  /// Moves past offsets that hold no record to copy.
  void skipTo(const Offsets& sourceOffsets);
};

}  // namespace klamm::tools::copy

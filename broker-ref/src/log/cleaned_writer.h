#pragma once
// Writes the ".cleaned" files for one group of segments.

#include <cstdint>
#include <span>
#include <vector>

#include "log/cleaning_plan.h"

namespace klamm::broker::log {

/// Usually writes one segment. Starts another if the records have grown, which a delete horizon or a weaker compression
/// level can cause. Threading: one thread at a time.
class CleanedWriter {
 public:
  /// `plan` must outlive the writer.
  CleanedWriter(const CleaningPlan& plan, std::span<const SegmentSummary> inputs);

  /// Buffers a batch. If it is an abort marker that consumers still need, pass its transaction as `aborted`.
  [[nodiscard]] Status append(BytesView batch, const AbortedTransaction* aborted);
  /// Writes the buffered batches, and returns their size.
  [[nodiscard]] Result<std::size_t> write();
  /// Writes the indexes, and syncs the files and their directory.
  [[nodiscard]] Result<CleanedGroup> finish();

 private:
  [[nodiscard]] Status startSegment();
  [[nodiscard]] Status closeSegment();

  const CleaningPlan& plan_;
  CleanedGroup group_;
  std::uint64_t maxBytes_ = 0;
  std::int64_t nextOffset_;
  std::vector<std::byte> buffer_;
  std::vector<BatchLocation> locations_;  ///< of the batches in buffer_
};

/// Removes the ".cleaned" files that a pass has left. No swap may be under way.
[[nodiscard]] Status removeCleanedFiles(const CleaningPlan& plan);

}  // namespace klamm::broker::log

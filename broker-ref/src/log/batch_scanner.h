#pragma once
// Scans the batches of a segment file, or only their headers, with few reads.

#include <cstdint>
#include <optional>
#include <vector>

#include "base/result.h"
#include "log/disk.h"
#include "log/segment.h"
#include "record/batch_header.h"

namespace klamm::broker::log {

/// Reads a file from `position` to `end`.
///
///     window: |....header A|records A|header B|rec|        a window of 4 KiB covers several headers per read;
///     whole batches: the window grows to the batch, never beyond the file size
///
/// Threading: one thread; the file must not be shortened meanwhile.
class BatchScanner {
 public:
  enum Mode { kHeadersOnly, kWholeBatches };
  struct ScannedBatch {
    record::BatchHeader header = {};
    std::uint64_t position = 0;
    [[nodiscard]] BatchLocation location() const noexcept { return BatchLocation::of(header, position); }
  };

  /// Reads `windowBytes` at a time; 0 selects a size that suits the mode.
  BatchScanner(const File& file, std::uint64_t position, std::uint64_t end, Mode mode,
               std::size_t windowBytes = 0) noexcept;

  /// Returns the next batch, or nullopt at the end or a truncated batch. Fails with CorruptMessage on invalid bytes.
  [[nodiscard]] Result<std::optional<ScannedBatch>> next();
  /// Returns true if the current batch's CRC is correct. Requires kWholeBatches.
  [[nodiscard]] bool crcMatches() const noexcept;
  /// Returns the current batch's bytes, valid until the next call. Requires kWholeBatches.
  [[nodiscard]] BytesView bytes() const noexcept { return batch_; }

 private:
  [[nodiscard]] Result<BytesView> window(std::uint64_t position, std::size_t atLeast);

  const File* file_;
  std::uint64_t position_;
  std::uint64_t end_;
  Mode mode_;
  std::size_t windowBytes_;
  std::vector<std::byte> buffer_;
  std::uint64_t bufferStart_ = 0;
  std::size_t buffered_ = 0;
  BytesView batch_ = {};
  std::uint32_t storedCrc_ = 0;
};

/// Returns true if an intact batch with an offset of at least `minOffset` lies between `from` and `end`. If so, the
/// damage at `from` is inside the log rather than at its end.
[[nodiscard]] Result<bool> hasBatchAfter(const File& file, std::uint64_t from, std::uint64_t end,
                                         std::int64_t minOffset);

/// Returns true if a message in format v0 or v1 with a correct CRC starts at `position`.
[[nodiscard]] Result<bool> isOldMessageAt(const File& file, std::uint64_t position, std::uint64_t end);

}  // namespace klamm::broker::log

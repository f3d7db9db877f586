#pragma once
// Reads the files of a partition directory incrementally.

#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>

#include "base/buffer_chain.h"
#include "base/result.h"
#include "record/batch.h"

namespace klamm::tools::dump {

/// A file that is read at given positions. Threading: one thread.
class InputFile {
 public:
  [[nodiscard]] static Result<InputFile> open(const std::filesystem::path& path);

  [[nodiscard]] const std::filesystem::path& path() const noexcept { return path_; }
  [[nodiscard]] std::uint64_t size() const noexcept { return size_; }
  /// Reads `length` bytes, or fewer at the end of the file.
  [[nodiscard]] Result<Buffer> read(std::uint64_t position, std::size_t length) const;

 private:
  std::filesystem::path path_;
  std::shared_ptr<const FileHandle> handle_;
  std::uint64_t size_ = 0;
};

/// Iterates over a segment's batches between two positions, like Kafka's FileRecords. A truncated batch ends the
/// iteration, and an impossible length is an error. Threading: one thread.
class SegmentReader {
 public:
  SegmentReader(const InputFile& file, std::uint64_t begin, std::uint64_t end) noexcept
      : file_(file), position_(begin), end_(std::min(end, file.size())) {}

  [[nodiscard]] Result<std::optional<record::RecordBatchView>> next();
  /// Returns the position of the next batch.
  [[nodiscard]] std::uint64_t position() const noexcept { return position_; }

 private:
  const InputFile& file_;
  std::uint64_t position_;
  std::uint64_t end_;
};

/// Returns the offset at the start of a segment's file name, if any.
[[nodiscard]] std::optional<std::int64_t> offsetOfName(const std::filesystem::path& path);

/// Returns the file in the same directory with the same offset and another extension.
[[nodiscard]] std::filesystem::path sibling(const std::filesystem::path& path, std::string_view ending);

}  // namespace klamm::tools::dump

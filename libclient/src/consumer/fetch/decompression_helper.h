#pragma once
// Lets the I/O thread decompress part of a backlog. With zstd and gzip, decompression is most of the work of poll().

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "base/buffer.h"
#include "base/mutex.h"
#include "net/loop.h"
#include "record/batch.h"

namespace klamm::consumer {

/// Consecutive batches that two threads decompress from opposite ends. The faster thread thus does the larger part.
///
///     application --> | open | next | batch | batch | decompressed | decompressed | <-- I/O thread
///
/// It is only a cache. The application never waits for it, and decompresses every batch that it does not find here.
/// Errors are left for the application to find, at their offset.
///
/// Threading: decompress() on the I/O thread, the rest on the application's.
class BatchWindow {
 public:
  /// Maximum size of the decompressed records in a window.
  static constexpr std::size_t kMaxDecompressed = std::size_t{8} * 1024 * 1024;

  /// The last of `batches` may be cut off.
  explicit BatchWindow(Buffer batches) noexcept : batches_(std::move(batches)), next_(batches_.data()) {}

  /// Returns true if `batch`, which must be part of the same response, reaches past this window.
  [[nodiscard]] bool endsBefore(const record::RecordBatchView& batch) const noexcept;
  /// Returns the records of `batch` if they are decompressed. Frees those of earlier batches.
  [[nodiscard]] std::optional<record::RecordReader> take(const record::RecordBatchView& batch);
  /// Frees the decompressed records, and stops decompress().
  void abandon();
  /// Returns true if it is abandoned, or the application has taken its last batch.
  [[nodiscard]] bool isFinished();
  /// Works backwards until it meets the application, fails or reaches kMaxDecompressed.
  void decompress();

 private:
  struct Decompressed {
    const std::byte* batch;
    record::RecordReader records;
  };

  const Buffer batches_;
  Mutex mutex_;
  const std::byte* next_ KLAMM_GUARDED_BY(mutex_);                   ///< the application needs nothing before this
  std::vector<Decompressed> decompressed_ KLAMM_GUARDED_BY(mutex_);  ///< the last batch comes first
};

/// Hands a consumer's windows to its I/O thread, one at a time. Threading: the application's thread.
class DecompressionHelper {
 public:
  /// Limits on the compressed size of a window. A smaller one is not worth waking a thread.
  static constexpr std::size_t kMinWindow = std::size_t{64} * 1024;
  static constexpr std::size_t kMaxWindow = std::size_t{1024} * 1024;

  /// `post` runs a task on the I/O thread.
  explicit DecompressionHelper(std::function<void(net::Task)> post) : post_(std::move(post)) {}

  /// Starts a window on the batches that follow `open`. Returns null if that would not pay, or if the previous window
  /// is not finished.
  [[nodiscard]] std::shared_ptr<BatchWindow> start(const record::BatchHeader& open, const Buffer& following);
  /// Starts no more windows.
  void disable() noexcept { post_ = nullptr; }

 private:
  std::function<void(net::Task)> post_;
  std::weak_ptr<BatchWindow> current_;
  bool hasStarted_ = false;
};

}  // namespace klamm::consumer

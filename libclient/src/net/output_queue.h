#pragma once
// Data waiting to be written to a socket.

#include <cstddef>
#include <cstdint>
#include <deque>
#include <span>

#include "base/buffer_chain.h"
#include "base/result.h"

namespace klamm::net {

/// A queue of parts that tracks how much of the first one has been sent. Threading: one at a time (the connection's
/// lock).
class OutputQueue {
 public:
  void push(BufferChain chain);
  /// Writes without blocking until the socket is full, the queue is empty or about `budget` bytes are sent (fewer for
  /// many small parts). Returns the bytes written. Uses gather writes for slices and sendfile for file ranges, unless
  /// little is queued. Files may wait for the disk or raise SIGPIPE, so pass `files` = false to stop at the first file
  /// range.
  [[nodiscard]] Result<std::uint64_t> writeTo(int socket, std::uint64_t budget, bool files);
  /// Dequeues bytes into `room`, for callers that must transform them. Reads file ranges if `files` is true, and
  /// otherwise stops at the first one. Returns the number of bytes copied. It fills `room` unless it stops at a file
  /// range or empties the queue.
  [[nodiscard]] Result<std::size_t> copyTo(std::span<std::byte> room, bool files);
  [[nodiscard]] std::uint64_t bytes() const noexcept { return bytes_; }
  [[nodiscard]] bool empty() const noexcept { return parts_.empty(); }

 private:
  /// Replaces the file ranges by their bytes.
  [[nodiscard]] Status readFiles();
  [[nodiscard]] std::int64_t writeSlices(int socket) const;
  [[nodiscard]] std::int64_t writeFile(int socket, std::uint64_t budget) const;
  void drop(std::uint64_t written);

  std::deque<ChainPart> parts_;
  std::uint64_t frontBytesSent_ = 0;
  std::uint64_t bytes_ = 0;
};

}  // namespace klamm::net

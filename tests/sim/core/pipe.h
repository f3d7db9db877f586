#pragma once
// One direction of a TCP connection over a long link.

#include <cstddef>
#include <deque>
#include <functional>
#include <memory>

#include "sim/core/link.h"

namespace klamm::sim {

/// Carries frames in segments, with at most one window unacknowledged. The sender's kernel has a buffer, which takes
/// more bytes when a third of it is free, as on Linux. The receiver acknowledges only what its process has read.
///
///     push() --> the process --> the kernel's buffer --> segments --> the receiver
///                                        ^------ acknowledgements ---------+
///
/// Threading: only the simulation's thread.
class Pipe {
 public:
  struct Handlers {
    std::function<void()> onBytesTaken = [] {};  ///< by the sender's kernel
    std::function<void(const Buffer& frame)> onFrameTaken = [](const Buffer&) {};
    std::function<void(const Buffer& frame, std::size_t bytes)> onArrived = {};  ///< its first `bytes`, or all
  };
  /// Events keep `owner` alive. The pipes that share a bandwidth share `wireFreeAt`.
  Pipe(Link& link, TimePoint& wireFreeAt, std::size_t buffer, std::weak_ptr<void> owner, Handlers handlers);

  void push(Buffer frame);
  /// Drops the frames that the kernel has not taken completely. The others still arrive.
  void close();
  void setReading(bool isReading);
  /// Returns the bytes that wait in the sender's process.
  [[nodiscard]] std::size_t queuedBytes() const noexcept { return pushed_ - taken_; }

 private:
  struct Frame {
    Buffer bytes;
    std::size_t end;  ///< its position in the stream
  };

  void take();
  void sendSegments();
  void acknowledge();

  Link& link_;
  TimePoint& wireFreeAt_;
  const std::size_t buffer_;
  const std::weak_ptr<void> owner_;
  const Handlers handlers_;
  std::deque<Frame> untaken_;
  std::deque<Frame> unsent_;
  // Positions in the stream, each at or before the one above it.
  std::size_t pushed_ = 0;
  std::size_t taken_ = 0;
  std::size_t sent_ = 0;
  std::size_t arrived_ = 0;
  std::size_t acknowledged_ = 0;
  TimePoint lastArrival_ = {};
  bool isReading_ = true;
};

}  // namespace klamm::sim

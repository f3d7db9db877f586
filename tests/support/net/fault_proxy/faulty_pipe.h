#pragma once
// One direction of a proxied connection: bytes and time in, bytes and faults out.

#include <klamm/bytes.h>

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <vector>

#include "base/clock.h"
#include "base/random.h"
#include "support/net/fault_proxy/fault_profile.h"

namespace klamm::test {

/// Delays bytes, releases them in pieces, and decides where the connection ends. It tracks Kafka's frames (an int32
/// length, then the payload), so that a fault can hit the middle of one:
///
///     | 0 0 0 9 | a b c d e f g h i | 0 0 0 3 | x y z |      bytes as they came
///      <------- first frame ------->  <-- second -->
///                     ^ fault of the first frame: nothing after this byte passes
///
/// The pipe's seed decides each frame's fault and position when the frame begins. With the same profile, the n-th frame
/// therefore has the same fault in every run, however TCP splits the bytes. A stream without frames (TLS) is treated as
/// frames of 1 KiB.
///
/// A sliced pipe hands out the first 256 bytes of every frame one by one, the rest in pieces of up to 4 KiB.
///
/// Threading: one thread.
class FaultyPipe {
 public:
  enum class Kind : std::uint8_t {
    Wait,   ///< nothing to do before `at`
    Write,  ///< pass `bytes` on, then call written()
    Close,  ///< orderly close, by the sender or by a cut
    Reset,  ///< end at once
  };
  struct Step {
    Kind kind = Kind::Wait;
    BytesView bytes = {};
    TimePoint at = TimePoint::max();
  };

  FaultyPipe(const FaultProfile& profile, std::uint64_t seed);

  /// Applies to frames that begin later. Delay and bandwidth apply immediately.
  void setProfile(const FaultProfile& profile) { profile_ = profile; }
  void push(BytesView bytes, TimePoint now);
  /// Call when the sender closes its side. Close follows its last byte.
  void end() { ended_ = true; }
  /// Drops all buffered and future bytes.
  void fallSilent();
  [[nodiscard]] Step next(TimePoint now);
  void written(std::size_t bytes, TimePoint now);
  /// Returns false while the buffer is full, which applies back-pressure.
  [[nodiscard]] bool wantsMore() const noexcept { return held_ < kMaxHeld; }
  /// Returns true if all bytes are being dropped, after fallSilent() or a black hole.
  [[nodiscard]] bool isSilent() const noexcept { return silent_; }

 private:
  static constexpr std::size_t kMaxHeld = 256 * 1024;
  static constexpr std::size_t kSlicedHead = 256;
  enum class Fault : std::uint8_t { None, Cut, Reset, BlackHole };
  struct Chunk {
    std::vector<std::byte> bytes;
    TimePoint due;
  };
  struct Frame {
    std::uint64_t begin;
    std::uint64_t end;  ///< one past its last byte
    Fault fault = Fault::None;
    std::uint64_t faultAt = 0;  ///< stream position of the fault; earlier bytes pass
  };

  void followFrames(BytesView bytes);
  void beginFrame(std::uint64_t begin, std::uint64_t length);
  [[nodiscard]] bool hits(double fraction);
  [[nodiscard]] std::size_t pieceAt(std::size_t limit);

  FaultProfile profile_;
  std::unique_ptr<Random> random_;  ///< decides each frame's fault
  std::unique_ptr<Random> timing_;  ///< for jitter and pieces, where the number of draws depends on TCP
  double slicedDraw_;
  std::deque<Chunk> chunks_;
  std::size_t offset_ = 0;  ///< bytes of the first chunk already written
  std::size_t held_ = 0;
  TimePoint lastDue_ = TimePoint::min();
  TimePoint nextWrite_ = TimePoint::min();
  bool ended_ = false;
  bool silent_ = false;
  // Positions in the stream.
  std::uint64_t received_ = 0;
  std::uint64_t passed_ = 0;
  std::deque<Frame> frames_;
  std::uint64_t frameEnd_ = 0;          ///< end of the last known frame
  std::vector<std::byte> lengthBytes_;  ///< the next frame's incomplete length prefix
};

}  // namespace klamm::test

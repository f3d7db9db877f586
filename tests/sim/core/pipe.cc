#include "sim/core/pipe.h"

#include <algorithm>
#include <utility>

namespace klamm::sim {
namespace {

/// Real segments are smaller, but each costs two events.
constexpr std::size_t kSegmentsPerWindow = 4;

Duration timeFor(std::size_t bytes, std::size_t bytesPerSecond) {
  return std::chrono::nanoseconds(bytes * std::nano::den / bytesPerSecond);
}

}  // namespace

Pipe::Pipe(Link& link, TimePoint& wireFreeAt, std::size_t buffer, std::weak_ptr<void> owner, Handlers handlers)
    : link_(link), wireFreeAt_(wireFreeAt), buffer_(buffer), owner_(std::move(owner)), handlers_(std::move(handlers)) {}

void Pipe::push(Buffer frame) {
  const bool awaitsRoom = queuedBytes() > 0;
  pushed_ += frame.size();
  untaken_.push_back({frame, pushed_});
  unsent_.push_back({std::move(frame), pushed_});
  if (!awaitsRoom) take();
  sendSegments();
}

void Pipe::close() {
  std::erase_if(unsent_, [this](const Frame& frame) { return frame.end > taken_; });
  untaken_.clear();
  pushed_ = taken_;
}

void Pipe::setReading(bool isReading) {
  isReading_ = isReading;
  if (isReading && acknowledged_ < arrived_) acknowledge();
}

void Pipe::take() {
  const std::size_t before = std::exchange(taken_, std::min(pushed_, acknowledged_ + buffer_));
  for (; !untaken_.empty() && untaken_.front().end <= taken_; untaken_.pop_front())
    handlers_.onFrameTaken(untaken_.front().bytes);
  if (taken_ > before) handlers_.onBytesTaken();
}

void Pipe::sendSegments() {
  const Link::Distance& distance = link_.distance_;
  while (!unsent_.empty() && sent_ < taken_) {
    const Frame& frame = unsent_.front();
    const std::size_t end = std::min({frame.end, taken_, sent_ + distance.window / kSegmentsPerWindow});
    if (end - acknowledged_ > distance.window) return;

    wireFreeAt_ = std::max(wireFreeAt_, link_.scheduler_.now()) + timeFor(end - sent_, distance.sharedBandwidth);
    lastArrival_ = std::max(lastArrival_, wireFreeAt_ + distance.roundTrip / 2 + link_.delay());
    link_.pass(lastArrival_, [this, owner = owner_.lock(), frame, end] {
      arrived_ = end;
      if (isReading_) acknowledge();
      handlers_.onArrived(frame.bytes, frame.bytes.size() - (frame.end - end));
    });
    sent_ = end;
    if (end == frame.end) unsent_.pop_front();
  }
}

void Pipe::acknowledge() {
  link_.pass(link_.scheduler_.now() + link_.distance_.roundTrip / 2, [this, owner = owner_.lock(), end = arrived_] {
    acknowledged_ = end;
    if (taken_ - acknowledged_ <= buffer_ - buffer_ / 3) take();
    sendSegments();
  });
}

}  // namespace klamm::sim

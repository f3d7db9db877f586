#include "producer/transaction/marker_pause.h"

#include <algorithm>
#include <utility>

namespace klamm::producer {
namespace {

constexpr Duration kBrokerHold = std::chrono::milliseconds(20);
/// The pause settles where about one transaction in this many is held.
constexpr int kPromptResponsesPerStep = 32;

}  // namespace

void MarkerPause::onProduced(TimePoint sentAt, TimePoint now) noexcept {
  const std::optional<Ended> ended = std::exchange(ended_, std::nullopt);
  if (!ended || now < disabledUntil_) return;
  // The first Produce waits for two writes, the coordinator's and its own. EndTxn waited for one.
  const bool isSlow = now - sentAt > 2 * ended->roundTrip + kBrokerHold / 2;
  const bool isHeld = isSlow && sentAt - ended->at < kBrokerHold;
  const bool wasHeld = std::exchange(wasHeld_, isHeld);
  if (!isHeld)
    pause_ -= std::min(pause_, kStep / kPromptResponsesPerStep);
  else if (wasHeld || pause_ > Duration::zero())
    pause_ += kStep;
  if (pause_ <= kLongest) return;
  pause_ = {};
  wasHeld_ = false;
  disabledUntil_ = now + kDisabledTime;
}

}  // namespace klamm::producer

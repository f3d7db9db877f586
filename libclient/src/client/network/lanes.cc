// Adds connections to a broker while the link limits the rate. Java has no counterpart. The owner is the producer's
// Sender or the consumer's Fetcher, and calls it under its own lock.
//
// The link is *busy* while a request is in flight and bytes keep moving. A slow application leaves a lane without a
// request, and a slow broker leaves it silent. Neither counts, and a throttle prevents the next step. Whatever else
// limits the rate, such as the link's bandwidth, shows in the trial.
//
// Invariants:
// - `steps_` has one entry for each step that led to `wanted_` lanes.
// - A step begins only when the lanes of all earlier ones are open or closed, so one attempt belongs to one step.

#include "client/network/lanes.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/backoff.h"
#include "base/check.h"

namespace klamm::client {
namespace {

using namespace std::chrono_literals;

/// At this round trip, a window of 100 KiB still carries 50 MB/s.
constexpr Duration kShortestLongTrip = 2ms;
constexpr std::size_t kSmallestWatched = std::size_t{16} * 1024;

/// A period is long enough for TCP's slow start to reach 1 MB, and for a busy processor not to distort it.
constexpr int kRoundTripsPerPeriod = 6;
constexpr Duration kShortestPeriod = 200ms;
/// A lane's first period is its warm-up.
constexpr int kPeriodsToJudge = 2;
/// In round trips. A response needs one, and the rest is the time that a broker may take without counting as slow.
constexpr int kLongestSilence = 3;
constexpr double kBusyFraction = 0.9;
/// If the lanes of a step had to share less than this, in bytes per second, their requests could time out.
constexpr double kLowestRate = 256 * 1024;

/// Doubling would spend most of a one-minute transfer on trials.
constexpr std::size_t kStepFactor = 4;
constexpr double kGainToStay = 1.3;
constexpr double kFractionToKeep = 0.8;
/// With a backlog, lanes must go on helping. They may have passed their trial while it was gone for a moment.
constexpr double kGainToKeep = 1.1;
constexpr int kRoundTripsPerReview = 50;
constexpr Duration kShortestReview = 5s;

constexpr ExponentialBackoff kPauseAfterFailure{15s, 4min};
/// Managed services limit connections and logins.
constexpr Duration kPauseAfterRefusal = 10min;
constexpr Duration kPauseAfterThrottle = 30s;

double rateOf(std::size_t bytes, Duration time) noexcept {
  return static_cast<double>(bytes) / std::chrono::duration<double>(time).count();
}

}  // namespace

void perform(const LaneChange& change, NetworkClient& network, Duration timeout,
             std::function<void(const Error&)> onAttemptEnded) {
  const Channel channel = channelOf(change.lane, Channel::General);
  KLAMM_CHECK(isExtra(channel));
  if (!change.opens) {
    network.disconnect(change.node, channel, Error(ErrorCode::Cancelled, "it is no longer needed"));
    return;
  }
  network.connect(change.node, channel);
  network.awaitConnection(change.node, channel, timeout, std::move(onAttemptEnded));
}

bool Lanes::isLong(Duration roundTrip) noexcept { return roundTrip >= kShortestLongTrip; }

bool Lanes::watches(std::size_t bytes) const noexcept {
  return count_ > 1 || (maxCount_ > 1 && bytes >= kSmallestWatched);
}

std::size_t Lanes::laneOf(LanePlace& place, bool hasBacklog) noexcept {
  const std::size_t current = place.lane % count_;
  if (count_ == 1 || place.layout == layout_ || !hasBacklog) return current;

  // A move holds the partition back, so it stays if its lane is as good as any. Otherwise it takes the newest of the
  // emptiest lanes, which leaves the older ones to the partitions that are there already.
  std::size_t chosen = current;
  for (std::size_t lane = count_; lane-- > 0;) {
    if (meters_[lane].partitions < meters_[chosen].partitions) chosen = lane;
  }
  ++meters_[chosen].partitions;
  place = {.layout = layout_, .lane = static_cast<std::uint32_t>(chosen)};
  return chosen;
}

bool Lanes::Meter::add(const Transfer& transfer) noexcept {
  if (since == TimePoint::max()) since = transfer.began;
  bytes += transfer.bytes;
  const Duration time = transfer.ended - transfer.began;
  if (transfer.backlogs > 0 && transfer.silence <= std::max(kLongestSilence * transfer.roundTrip, time / 4))
    busy += time;

  const Duration length = transfer.ended - since;
  if (length < std::max(kShortestPeriod, kRoundTripsPerPeriod * transfer.roundTrip)) return false;
  rate = rateOf(std::exchange(bytes, 0), length);
  const bool isLimited = std::exchange(busy, {}) >= kBusyFraction * length && rate >= kLowestRate;
  // Neither count matters beyond this.
  periods = std::min(periods + 1, kPeriodsToJudge);
  limitedPeriods = isLimited ? std::min(limitedPeriods + 1, kPeriodsToJudge) : 0;
  since = transfer.ended;
  return true;
}

void Lanes::onTransfer(const Transfer& transfer) {
  bytesSinceReview_ += transfer.bytes;
  lastBacklogs_ = transfer.backlogs;
  if (transfer.lane >= count_ || wanted_ != count_ || !isLong(transfer.roundTrip)) return;

  roundTrip_ = transfer.roundTrip;
  mostBacklogs_ = std::max(mostBacklogs_, transfer.backlogs);
  if (!meters_[transfer.lane].add(transfer)) return;
  if (std::ranges::all_of(meters_, [](const Meter& meter) { return meter.periods == kPeriodsToJudge; }))
    judge(transfer.ended);
}

/// Ends the trial, if there is one, and then begins the next step if the link still limits the rate.
void Lanes::judge(TimePoint now) {
  double rate = 0;
  bool isLimited = false;
  for (const Meter& meter : meters_) {
    rate += meter.rate;
    isLimited = isLimited || meter.limitedPeriods == kPeriodsToJudge;
  }
  const std::size_t next = std::min({count_ * kStepFactor, maxCount_, std::exchange(mostBacklogs_, 0)});
  if (isTrial_) endTrial(rate, now);

  if (!isLimited || next <= count_ || now < pausedUntil_ || open_ != count_) return;
  steps_.push_back({.count = count_, .rate = rate});
  wanted_ = next;
}

void Lanes::endTrial(double rate, TimePoint now) {
  isTrial_ = false;
  // Lanes that have removed the backlog cannot show more than the application's rate.
  if (rate > (lastBacklogs_ > 0 ? kGainToStay : 1.0) * steps_.back().rate) {
    failures_ = 0;
    return;
  }
  failStep(now);
}

void Lanes::failStep(TimePoint now) {
  stepBack(now);
  pauseAfterFailure(now);
}

void Lanes::onThrottled(TimePoint now) noexcept { pausedUntil_ = std::max(pausedUntil_, now + kPauseAfterThrottle); }

void Lanes::onAttemptEnded(bool isOpen, TimePoint now) {
  KLAMM_CHECK(attempts_ > 0);
  --attempts_;
  // The step was given up after another attempt, or after a loss.
  if (wanted_ == count_) return;

  // The whole step ends, or the lanes would use up a limit that the client's other connections share.
  if (!isOpen) {
    wanted_ = count_;
    steps_.pop_back();
    pausedUntil_ = std::max(pausedUntil_, now + kPauseAfterRefusal);
  } else if (attempts_ == 0) {
    startLayout(wanted_, now);
    isTrial_ = true;
  }
}

void Lanes::onLost(std::size_t lane, TimePoint now) {
  // The owner reconnects lane 0, and the lanes from count_ on are about to close.
  if (lane == 0 || lane >= count_) return;
  steps_.clear();
  startLayout(1, now);
  pauseAfterFailure(now);
}

TimePoint Lanes::review(TimePoint now) {
  // While a step is opening, the end of its attempts is the next event.
  if (count_ == 1 || wanted_ != count_) return TimePoint::max();

  if (now >= reviewedAt_ + reviewInterval()) {
    const double rate = rateOf(std::exchange(bytesSinceReview_, 0), now - reviewedAt_);
    reviewedAt_ = now;
    // A lane has had too few responses to be measured, as when the load has ended.
    if (isTrial_) endTrial(rate, now);
    while (!steps_.empty() && rate < kFractionToKeep * steps_.back().rate) stepBack(now);
    if (!steps_.empty() && lastBacklogs_ > 0 && rate < kGainToKeep * steps_.back().rate) failStep(now);
  }
  return count_ == 1 ? TimePoint::max() : reviewedAt_ + reviewInterval();
}

Duration Lanes::reviewInterval() const noexcept { return std::max(kShortestReview, kRoundTripsPerReview * roundTrip_); }

void Lanes::stepBack(TimePoint now) {
  startLayout(steps_.back().count, now);
  steps_.pop_back();
}

void Lanes::startLayout(std::size_t count, TimePoint now) {
  meters_.assign(count, Meter());
  count_ = count;
  wanted_ = count;
  ++layout_;
  isTrial_ = false;
  reviewedAt_ = now;
  bytesSinceReview_ = 0;
}

void Lanes::pauseAfterFailure(TimePoint now) noexcept {
  ++failures_;
  pausedUntil_ = std::max(pausedUntil_, now + kPauseAfterFailure.after(failures_));
}

}  // namespace klamm::client

// Decides whether a failure is the record's fault. Java's client has no such class.
//
// A failure is *proven* if another record has succeeded since this one last failed. Only a proven failure, and the
// first one, count against a record's attempts. The others are *doubtful*. If only those could use up the attempts, the
// record is given up after a pause, which doubles with each such record until one succeeds. Bad records would otherwise
// block their partition for ever.
//
// An *outage* begins with a doubtful failure while many records are failing, or while that pause keeps the record. The
// scheduler then starts only *probes*. The outage ends with the first success, or when no record is failing.

#include "processing/outage.h"

#include <algorithm>
#include <chrono>

namespace klamm::processing {
namespace {

/// While few records are failing, so many are given up without a pause. The next one waits for kShortPause.
constexpr int kQuickRecords = 3;
constexpr Duration kShortPause = std::chrono::seconds(1);
constexpr Duration kLongestPause = std::chrono::hours(1);

/// Even with a backoff of 0, the probes must not spin.
constexpr Duration kMinProbePause = Millis(10);
/// One record in this time burdens no database. With the 30 s of maxBackoff, the consumer would be slow to recover.
constexpr Duration kMaxProbePause = std::chrono::seconds(5);
/// A probe that never returns would otherwise keep the outage on for ever.
constexpr Duration kProbeTimeout = std::chrono::minutes(1);

ExponentialBackoff probeBackoffOf(const RetryPolicy& retry) noexcept {
  const Duration first = std::max<Duration>(retry.backoff, kMinProbePause);
  return {.initial = first, .limit = std::max(first, std::min<Duration>(retry.maxBackoff, kMaxProbePause))};
}

}  // namespace

// A retry topic is the application's own way through an outage.
Outage::Outage(const Options& options) noexcept
    : attempts_(options.retry.attempts),
      firstPause_(options.retryTopics.empty() ? options.retry.outagePause : Millis(0)),
      probeBackoff_(probeBackoffOf(options.retry)) {}

void Outage::onSuccess() noexcept {
  ++results_;
  lastSuccess_ = results_;
  givenUp_ = 0;
  pause_ = {};
  isOn_ = false;
}

void Outage::note(Failures& failures, TimePoint now) noexcept {
  if (failing_ == 0 || lastSuccess_ == results_) pauseFrom_ = now;
  if (failures.last == 0) ++failing_;
  ++results_;
  failures.last = results_;
}

bool Outage::judge(Failures& failures, std::int64_t untried, TimePoint now) noexcept {
  const bool isFirst = failures.total() == 0;
  const bool isProven = firstPause_ == Duration::zero() || (failures.last != 0 && lastSuccess_ > failures.last);
  note(failures, now);
  if (isProven || isFirst) {
    ++failures.counted;
    failures.doubtful = 0;
  } else {
    ++failures.doubtful;
  }
  const bool isUsedUp = failures.total() >= attempts_;
  if (isProven) return isUsedUp;

  // With few workers and slow failures, the same two records take all turns. Others that wait may fail just as well.
  const bool areMany = failing_ + (isUsedUp ? untried : 0) >= kManyRecords;
  if (areMany) pause_ = std::max(pause_, firstPause_);
  if (isUsedUp && mayGiveUp(now)) {
    lengthenPause(now);
    return true;
  }

  // A first failure begins no outage, so the good records after a run of bad ones still get their turn.
  if (!isOn_ && !isFirst && (isUsedUp || areMany)) {
    isOn_ = true;
    probes_ = 1;
    nextProbe_ = now + probeBackoff_.initial;
  }
  return false;
}

void Outage::lengthenPause(TimePoint now) noexcept {
  ++givenUp_;
  pauseFrom_ = now;
  if (pause_ > Duration::zero())
    pause_ = std::max(pause_, std::min(pause_, kLongestPause / 2) * 2);
  else if (givenUp_ >= kQuickRecords)
    pause_ = std::min(kShortPause, firstPause_);
}

void Outage::forget(Failures& failures) noexcept {
  if (failures.last == 0) return;
  failures.last = 0;
  --failing_;
  if (failing_ == 0) isOn_ = false;
}

ProbeChoice Outage::chooseProbe(TimePoint now) const noexcept {
  // A postponed record neither fails nor ends, so the other two rules would choose it every time.
  if (wasPostponed_) return ProbeChoice::OtherKind;
  return mayGiveUp(now) ? ProbeChoice::Oldest : ProbeChoice::InTurn;
}

void Outage::startProbe(TimePoint now) noexcept { nextProbe_ = now + kProbeTimeout; }

void Outage::failProbe(TimePoint now, bool isPostponed, Random& random) noexcept {
  wasPostponed_ = isPostponed;
  ++probes_;
  nextProbe_ = now + probeBackoff_.after(probes_, random);
}

}  // namespace klamm::processing

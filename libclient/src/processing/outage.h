#pragma once
// Tells an outage of the handler's database or service from a stream of bad records.

#include <cstdint>

#include "base/backoff.h"
#include "base/clock.h"
#include "base/random.h"
#include "processing/settings.h"

namespace klamm::processing {

/// The failures of one record. Threading: value type.
struct Failures {
  std::int64_t last = 0;  ///< numbers its last failure among all results, also one in a batch; 0 if it is not failing
  int counted = 0;        ///< alone, and against its attempts
  int doubtful = 0;       ///< alone, since the last counted one

  [[nodiscard]] int total() const noexcept { return counted + doubtful; }
};

/// Which record is tried next in an outage.
enum class ProbeChoice : std::uint8_t {
  InTurn,     ///< one that has not failed, or else the one whose failure is the oldest
  Oldest,     ///< the oldest that has failed, until it has used up its attempts
  OtherKind,  ///< one that has failed if the last probe had not, and the reverse
};

/// A pure core. Threading: not synchronized.
class Outage {
 public:
  /// So many records are unlikely to be bad at once.
  static constexpr std::int64_t kManyRecords = 10;

  explicit Outage(const Options& options) noexcept;

  void onSuccess() noexcept;
  /// Notes that a record has failed, without judging it.
  void note(Failures& failures, TimePoint now) noexcept;
  /// Notes that a record has failed alone, and returns true if that was its last attempt. It may begin an outage.
  /// `untried` records could run, and have not failed.
  [[nodiscard]] bool judge(Failures& failures, std::int64_t untried, TimePoint now) noexcept;
  /// Notes that a record no longer runs.
  void forget(Failures& failures) noexcept;

  [[nodiscard]] bool isOn() const noexcept { return isOn_; }
  [[nodiscard]] ProbeChoice chooseProbe(TimePoint now) const noexcept;

  [[nodiscard]] TimePoint nextProbe() const noexcept { return nextProbe_; }
  void startProbe(TimePoint now) noexcept;
  void failProbe(TimePoint now, bool isPostponed, Random& random) noexcept;
  /// The probe has told nothing, so the next one may start.
  void cancelProbe() noexcept { nextProbe_ = {}; }

 private:
  /// Returns true if a record may be given up although none has succeeded.
  [[nodiscard]] bool mayGiveUp(TimePoint now) const noexcept { return now >= pauseFrom_ + pause_; }
  void lengthenPause(TimePoint now) noexcept;

  int attempts_;
  Duration firstPause_;  ///< zero if every failure counts
  ExponentialBackoff probeBackoff_;

  std::int64_t results_ = 0;
  std::int64_t lastSuccess_ = 0;  ///< its number among the results
  std::int64_t failing_ = 0;      ///< records

  int givenUp_ = 0;  ///< since the last success
  Duration pause_ = {};
  TimePoint pauseFrom_;

  bool isOn_ = false;
  std::int64_t probes_ = 0;
  bool wasPostponed_ = false;  ///< the last probe
  TimePoint nextProbe_;
};

}  // namespace klamm::processing

#pragma once
// Logs the failures of a retry loop without flooding the log.

#include <klamm/error.h>
#include <klamm/record.h>

#include <atomic>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "base/logging.h"
#include "base/mutex.h"

namespace klamm::client {

/// Follows one activity, such as fetching, for any number of subjects, such as partitions:
///
///     the first failure, or a new error    Debug  cannot fetch t-0 yet: broker 1: ...
///     still failing after `warnAfter`      Warn   cannot fetch t-0, t-1, t-2 and 9 more for 5 s: broker 1: ...
///     a new error has lasted `warnAfter`   Warn   the same, with the age of that error
///     every minute, for each error code    Warn   the same
///     the last such subject succeeds       Info   can fetch t-0 again after 80 s
///
/// A stall that has lasted `warnAfter` is also a problem for the client's health(), with the text of its warning.
///
/// It has no timer, so only fail() can warn. Code that waits without retrying must call fail() periodically.
/// Threading: any thread. A call that runs out of memory is ignored.
class StallLog {
 public:
  static constexpr Duration kWarnAfter = std::chrono::seconds(5);
  static constexpr Duration kRepeatInterval = std::chrono::minutes(1);
  /// Further subjects are ignored until some of these have ended.
  static constexpr std::size_t kMaxSubjects = 10'000;

  struct Options {
    std::string_view activity = {};  ///< a literal that completes "cannot ... SUBJECT"
    std::string_view advice = {};    ///< a literal that ends each warning
    Duration warnAfter = kWarnAfter;
    /// Failures that are further apart are unrelated. The default exceeds that of request.timeout.ms.
    Duration memory = std::chrono::seconds(45);
    bool affectsHealth = true;  ///< false if the client does its work in spite of the stall
  };
  /// A partition, or anything else that has a name.
  struct Subject {
    Subject(const TopicPartition& topicPartition) noexcept
        : Subject(topicPartition.topic, topicPartition.partition) {}  // NOLINT(*-explicit-*)
    explicit Subject(std::string_view text, std::int32_t index = -1) noexcept : name(text), partition(index) {}
    friend auto operator<=>(const Subject&, const Subject&) = default;

    std::string_view name;
    std::int32_t partition;
  };
  struct Details {
    std::int32_t node = -1;               ///< the broker that got the request, if it is known
    std::optional<TimePoint> since = {};  ///< when the failure began, if that was before the call
    std::int64_t offset = -1;             ///< where the subject waits; another offset counts as a success
  };

  StallLog(Log log, Options options) : log_(std::move(log)), options_(options) {}

  /// Notes a failed attempt. Ignores Closed. If the error's code is None, its context alone is the cause.
  void fail(Subject subject, const Error& error, TimePoint now, const Details& details) noexcept;
  void fail(Subject subject, const Error& error, TimePoint now) noexcept { fail(subject, error, now, Details()); }
  /// Takes no lock if nothing is failing.
  void succeed(Subject subject, TimePoint now) noexcept {
    if (!isEmpty()) end(subject, now);
  }
  /// Drops a subject that is no longer tried, without reporting a recovery.
  void forget(Subject subject) noexcept {
    if (!isEmpty()) end(subject, std::nullopt);
  }
  [[nodiscard]] bool isEmpty() const noexcept { return isEmpty_.load(std::memory_order_relaxed); }

 private:
  struct Key {
    std::string name;
    std::int32_t partition;
    operator Subject() const noexcept { return Subject(name, partition); }  // NOLINT(*-explicit-*)
  };
  struct KeyOrder {
    using is_transparent = void;
    bool operator()(Subject a, Subject b) const noexcept { return a < b; }
  };
  struct Stall {
    TimePoint since = {};
    TimePoint codeSince = {};  ///< when the current error began
    TimePoint last = {};
    std::int64_t offset = -1;
    ErrorCode code = ErrorCode::None;
    bool wasReported = false;
    bool isProblem = false;  ///< it counts for health()
  };
  using Stalls = std::map<Key, Stall, KeyOrder>;

  void note(Subject subject, const Error& error, TimePoint now, const Details& details) KLAMM_REQUIRES(mutex_);
  /// Returns the start of the time that a warning would report, or nullopt if it is too early for one.
  [[nodiscard]] std::optional<TimePoint> reportedStart(const Stall& stall, TimePoint now) const KLAMM_REQUIRES(mutex_);
  void updateHealth(Stall& stall, const Error& error, std::int32_t node, TimePoint now) KLAMM_REQUIRES(mutex_);
  /// Returns true if a warning about `stall` also names `other`.
  [[nodiscard]] bool isAlike(const Stall& stall, const Stall& other) const noexcept;
  /// Returns the warning for this stall and those like it.
  [[nodiscard]] std::string describe(const Stall& stall, Duration age, const Error& error, std::int32_t node) const
      KLAMM_REQUIRES(mutex_);
  void end(Subject subject, std::optional<TimePoint> recoveredAt) noexcept KLAMM_EXCLUDES(mutex_);
  void endProblem() noexcept KLAMM_REQUIRES(mutex_);
  Stalls::iterator erase(Stalls::iterator at, std::optional<TimePoint> recoveredAt) KLAMM_REQUIRES(mutex_);

  const Log log_;
  const Options options_;
  std::atomic<bool> isEmpty_ = true;
  Mutex mutex_;
  Stalls stalls_ KLAMM_GUARDED_BY(mutex_);
  std::size_t reported_ KLAMM_GUARDED_BY(mutex_) = 0;
  std::size_t problems_ KLAMM_GUARDED_BY(mutex_) = 0;
  TimePoint nextHealthUpdate_ KLAMM_GUARDED_BY(mutex_) = {};  ///< zero while the HealthBoard has no problem of ours
  std::map<ErrorCode, TimePoint> quietUntil_ KLAMM_GUARDED_BY(mutex_);
  TimePoint nextSweep_ KLAMM_GUARDED_BY(mutex_) = {};
};

}  // namespace klamm::client

#include "client/logging/stall_log.h"

#include <algorithm>
#include <iterator>
#include <new>
#include <utility>

#include "base/check.h"
#include "base/format.h"
#include "base/health_board.h"
#include "base/peer_text.h"

namespace klamm::client {
namespace {

constexpr std::size_t kSubjectsNamed = 3;
/// A text visits all subjects, so writing one for each failure would take quadratic time.
constexpr Duration kHealthInterval = std::chrono::seconds(1);

std::string subjectText(StallLog::Subject subject, std::int64_t offset) {
  std::string text = printableText(subject.name);
  if (subject.partition >= 0) text += formatted("-{}", subject.partition);
  if (offset >= 0) text += formatted(" at offset {}", offset);
  return text;
}

std::string stallCause(const Error& error, std::int32_t node) {
  const std::string cause = printableText(error ? error.message() : error.context(), 1000);
  return node < 0 ? cause : formatted("broker {}: {}", node, cause);
}

/// Returns what to check for an error whose description does not say it.
std::string_view adviceFor(ErrorCode code) noexcept {
  switch (code) {
    case ErrorCode::UnknownServerError:
    case ErrorCode::KafkaStorageError:
      return "; the broker's log has the cause";
    case ErrorCode::LeaderNotAvailable:
      return "; start a broker that has an in-sync replica";
    case ErrorCode::CoordinatorNotAvailable:
      return "; check the brokers, their offsets.topic.replication.factor, transaction.state.log.replication.factor "
             "and share.coordinator.state.topic.replication.factor";
    case ErrorCode::UnstableOffsetCommit:
      return "; the transaction ends at the latest after its producer's transaction.timeout.ms";
    default:
      return {};
  }
}

std::int64_t wholeSeconds(Duration time) noexcept {
  return std::chrono::duration_cast<std::chrono::seconds>(time).count();
}

}  // namespace

void StallLog::fail(Subject subject, const Error& error, TimePoint now, const Details& details) noexcept {
  if (error.code() == ErrorCode::Closed || !watchesStalls(log_)) return;
  const MutexLock lock(mutex_);
  try {
    note(subject, error, now, details);
  } catch (const std::bad_alloc&) {
  }
}

void StallLog::note(Subject subject, const Error& error, TimePoint now, const Details& details) {
  const TimePoint since = details.since.value_or(now);
  const auto isOver = [&](const Stall& stall) { return since - stall.last > options_.memory; };
  if (now >= nextSweep_) {
    nextSweep_ = now + options_.memory;
    for (auto at = stalls_.begin(); at != stalls_.end();) {
      if (isOver(at->second))
        at = erase(at, {});
      else
        ++at;
    }
  }
  auto at = stalls_.find(subject);
  if (at != stalls_.end() && (isOver(at->second) || at->second.offset != details.offset)) {
    const bool hasRecovered = !isOver(at->second);
    erase(at, hasRecovered ? std::optional(now) : std::nullopt);
    if (hasRecovered) endProblem();
    at = stalls_.end();
  }
  const bool isNew = at == stalls_.end();
  if (isNew && stalls_.size() >= kMaxSubjects) return;
  if (isNew) {
    const Stall begun{.since = since, .codeSince = since, .offset = details.offset, .code = error.code()};
    at = stalls_.emplace(Key{std::string(subject.name), subject.partition}, begun).first;
  }
  isEmpty_.store(false, std::memory_order_relaxed);
  Stall& stall = at->second;
  stall.last = now;
  const bool hasNewError = isNew || stall.code != error.code();
  if (stall.code != error.code()) stall.codeSince = now;
  stall.code = error.code();
  // A brief wait at an offset is normal.
  if (hasNewError && details.offset < 0 && log_.enabled(LogLevel::Debug))
    log_.debug("cannot {} {} yet: {}", options_.activity, subjectText(subject, -1), stallCause(error, details.node));

  if (options_.affectsHealth && now - stall.since >= options_.warnAfter) updateHealth(stall, error, details.node, now);

  const std::optional<TimePoint> start = reportedStart(stall, now);
  if (!start) return;
  TimePoint& quietUntil = quietUntil_[stall.code];
  if (now < quietUntil) return;
  quietUntil = now + kRepeatInterval;
  for (auto& [key, other] : stalls_) {
    if (isAlike(stall, other) && !std::exchange(other.wasReported, true)) ++reported_;
  }
  log_.warn("{}", describe(stall, now - *start, error, details.node));
}

void StallLog::updateHealth(Stall& stall, const Error& error, std::int32_t node, TimePoint now) {
  if (!std::exchange(stall.isProblem, true)) ++problems_;
  if (now < nextHealthUpdate_) return;
  nextHealthUpdate_ = now + kHealthInterval;
  reportProblem(log_, this, describe(stall, now - stall.since, error, node), now);
}

std::optional<TimePoint> StallLog::reportedStart(const Stall& stall, TimePoint now) const {
  if (now - stall.codeSince >= options_.warnAfter) return stall.codeSince;
  if (now - stall.since < options_.warnAfter) return std::nullopt;

  // Errors that take turns never get old, so they use the age of the stall. But if that was reported recently, a
  // warning would blame the whole outage on a brief error at its end.
  const bool hasWarned = std::ranges::any_of(quietUntil_, [now](const auto& quiet) { return now < quiet.second; });
  return stall.wasReported && hasWarned ? std::nullopt : std::optional(stall.since);
}

bool StallLog::isAlike(const Stall& stall, const Stall& other) const noexcept {
  // Subjects that began to fail together reach their limit at slightly different times.
  return other.code == stall.code && other.last - other.since >= options_.warnAfter / 2;
}

std::string StallLog::describe(const Stall& stall, Duration age, const Error& error, std::int32_t node) const {
  std::string text;
  std::size_t count = 0;
  for (const auto& [key, other] : stalls_) {
    if (!isAlike(stall, other)) continue;
    ++count;
    if (count <= kSubjectsNamed) text += (count == 1 ? "" : ", ") + subjectText(key, other.offset);
  }
  if (count > kSubjectsNamed) text += formatted(" and {} more", count - kSubjectsNamed);
  if (age > Duration::zero()) text += formatted(" for {} s", wholeSeconds(age));
  return formatted("cannot {} {}: {}{}{}{}", options_.activity, text, stallCause(error, node), adviceFor(stall.code),
                   options_.advice.empty() ? "" : "; ", options_.advice);
}

void StallLog::end(Subject subject, std::optional<TimePoint> recoveredAt) noexcept {
  const MutexLock lock(mutex_);
  const auto at = stalls_.find(subject);
  if (at == stalls_.end()) return;
  erase(at, recoveredAt);
  endProblem();
}

/// Follows only a success. A stall that is merely old has not recovered, and the HealthBoard lets its problem expire.
void StallLog::endProblem() noexcept {
  if (problems_ > 0 || nextHealthUpdate_ == TimePoint()) return;
  nextHealthUpdate_ = {};
  clearProblem(log_, this);
}

StallLog::Stalls::iterator StallLog::erase(Stalls::iterator at, std::optional<TimePoint> recoveredAt) {
  if (at->second.isProblem) --problems_;
  if (at->second.wasReported) --reported_;
  KLAMM_CHECK(reported_ < stalls_.size());  // it counts only the stalls that remain
  if (at->second.wasReported && reported_ == 0) {
    quietUntil_.clear();
    try {
      if (recoveredAt && log_.enabled(LogLevel::Info)) {
        log_.info("can {} {} again after {} s", options_.activity, subjectText(at->first, -1),
                  wholeSeconds(*recoveredAt - at->second.since));
      }
    } catch (const std::bad_alloc&) {
    }
  }
  isEmpty_.store(stalls_.size() == 1, std::memory_order_relaxed);
  return stalls_.erase(at);
}

}  // namespace klamm::client

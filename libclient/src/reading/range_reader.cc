// Reads a range of a topic through the application's consumer. It first looks up where each partition begins and ends,
// then assigns the partitions and polls.
//
// Invariants:
// - Once the range is complete, no position is past a later record, because a commit would skip that record.
// - A partition is paused only at the start of the next poll. Until then, a binding may put its records back.

#include <klamm/detail/range_backend.h>

#include <algorithm>
#include <optional>
#include <tuple>
#include <utility>

#include "base/format.h"
#include "base/time_limit.h"
#include "protocol/special_timestamps.h"
#include "reading/range_filter.h"
#include "reading/read_ends.h"
#include "reading/topic_lookup.h"

namespace klamm::reading {
namespace {

/// The steps of the lookup. The last two are only for a range that starts at a time.
enum RangeStep : std::uint8_t { kRangeEnd, kLogStart, kReadableEnd, kFirstAtTime };

std::vector<std::int64_t> rangeTimestamps(const RangeBound& from) {
  std::vector<std::int64_t> steps{consumer::kHighWatermark, protocol::kEarliestTimestamp};
  if (from.timestamp)
    steps.insert(steps.end(), {protocol::kLatestTimestamp, std::max<std::int64_t>(*from.timestamp, 0)});
  return steps;
}

/// Implements RangeBackend. Threading: the consumer's thread.
class RangeReader final : public detail::RangeBackend {
 public:
  RangeReader(consumer::NetworkConsumer& consumer, std::string topic, const RangeOptions& options)
      : consumer_(consumer),
        access_(consumer),
        topic_(std::move(topic)),
        options_(options),
        lookup_(access_, topic_, rangeTimestamps(options.from), options.partition) {
    if (options.from.timestamp) filter_.firstTime = *options.from.timestamp;
    if (options.to.timestamp) filter_.lastTime = std::max<std::int64_t>(*options.to.timestamp, -1) - 1;
  }

  Status poll(Millis timeout, detail::SharedResult& out, const detail::PollOptions& options) override;
  [[nodiscard]] bool isComplete() const noexcept override { return isComplete_; }
  [[nodiscard]] const std::atomic<bool>& wakeupFlag() const noexcept override { return access_.wakeupFlag(); }
  Status takeInterruption(const std::stop_token& stop) override {
    if (stop.stop_requested()) return fail(ErrorCode::Wakeup, "a stop was requested before the range's end");
    return access_.takeWakeup();
  }

 private:
  /// Does the work that needs no waiting. Returns true if a position has advanced, or the range is complete.
  [[nodiscard]] Result<bool> step(detail::SharedResult& out, const detail::PollOptions& options);
  [[nodiscard]] Status dropAssignment();
  [[nodiscard]] Status assignPartitions();
  [[nodiscard]] std::int64_t beginOf(const TopicPartition& partition) const;
  [[nodiscard]] Status pauseFinished(ReadEnds& ends);
  [[nodiscard]] Result<bool> takeRecords(detail::SharedResult& out, detail::PollOptions options);

  consumer::NetworkConsumer& consumer_;
  consumer::ReadingAccess access_;
  const std::string topic_;
  const RangeOptions options_;
  TopicLookup lookup_;
  RangeFilter filter_;
  std::optional<ReadEnds> ends_;  ///< set once the partitions are assigned
  TopicPartitions nearEnd_;       ///< the last poll has moved these to their ends
  detail::FetchedRecords polled_;
  detail::SharedResult result_;
  std::optional<TimePoint> idleSince_;
  bool hasBegun_ = false;
  bool isComplete_ = false;
};

Status RangeReader::poll(Millis timeout, detail::SharedResult& out, const detail::PollOptions& options) {
  KLAMM_TRY(consumer_.subscription());  // fails if the consumer is closed, or in a forked child
  const Millis limit = options_.timeout.value_or(access_.settings().apiTimeout);
  const TimePoint deadline = after(access_.clock().now(), timeout);

  while (!isComplete_) {
    KLAMM_TRY(takeInterruption(options.stop));
    const std::uint64_t seen = access_.changes();
    const auto idleSince = std::exchange(idleSince_, std::nullopt);  // a caller that goes on after an error gets time
    KLAMM_TRY_ASSIGN(const bool hasAdvanced, step(out, options));
    if (out && out->fetched.count > 0) break;

    const TimePoint now = access_.clock().now();
    if (!hasAdvanced && idleSince && now >= after(*idleSince, limit)) {
      return fail(access_.timeout(formatted("cannot read topic '{}' to its end: {} (waited for {} ms)", topic_,
                                            ends_ ? ends_->whyPending() : lookup_.whyPending(), limit.count())));
    }
    if (!hasAdvanced) idleSince_ = idleSince.value_or(now);
    if (now >= deadline) break;
    // The end of a lookup's backoff is no change, so the wait has to end by itself.
    constexpr Millis kLongestWait{100};
    if (!hasAdvanced) {
      KLAMM_TRY(access_.waitForChange(seen, std::min(deadline, now + kLongestWait), options.stop));
    }
  }
  return {};
}

Result<bool> RangeReader::step(detail::SharedResult& out, const detail::PollOptions& options) {
  out = {};
  if (!hasBegun_) {
    KLAMM_TRY(dropAssignment());
    hasBegun_ = true;
  }
  if (!ends_) {
    KLAMM_TRY_ASSIGN(const bool isFound, lookup_.advance());
    if (!isFound) return false;
    KLAMM_TRY(assignPartitions());
    ends_.emplace(access_, filter_.ends);
    access_.openRange(this, topic_);
  }
  if (!access_.isOpen(this))
    return fail(ErrorCode::IllegalState, "cannot continue the range, because the consumer has a new assignment");

  KLAMM_TRY(pauseFinished(*ends_));
  if (!ends_->areReached()) return takeRecords(out, options);

  // A range that ends at a time has passed later records, which the next poll or commit must not skip.
  for (const auto& [partition, offset] : filter_.firstLate) KLAMM_TRY(consumer_.seek(partition, {.offset = offset}));
  KLAMM_TRY(consumer_.resume(lookup_.partitions()));
  access_.closeRange();
  isComplete_ = true;
  return true;
}

Status RangeReader::dropAssignment() {
  KLAMM_TRY(consumer_.unsubscribe());
  // The descriptor for event loops stays readable until one poll has failed, and a loop would spin during the lookup.
  std::ignore = access_.pollNow(polled_);
  return {};
}

Status RangeReader::assignPartitions() {
  KLAMM_TRY(access_.assign(lookup_.partitions()));
  for (const TopicPartition& partition : lookup_.partitions()) {
    const std::int64_t highWatermark = lookup_.offset(kRangeEnd, partition);
    const std::int64_t end = std::min(options_.to.offset.value_or(highWatermark), highWatermark);
    // A position past the log would be out of range for a later poll().
    const std::int64_t begin = std::min(beginOf(partition), highWatermark);
    filter_.ends[partition] = end;
    KLAMM_TRY(consumer_.seek(partition, {.offset = begin}));
    if (begin >= end) nearEnd_.push_back(partition);
  }
  return {};
}

std::int64_t RangeReader::beginOf(const TopicPartition& partition) const {
  if (!options_.from.timestamp) return std::max(options_.from.offset.value_or(0), lookup_.offset(kLogStart, partition));
  // With read_committed, a lookup by time does not see past an open transaction. So if it finds nothing, the range
  // begins where the readable records ended before that lookup.
  const std::int64_t first = lookup_.offset(kFirstAtTime, partition);
  return first >= 0 ? first : lookup_.offset(kReadableEnd, partition);
}

Status RangeReader::pauseFinished(ReadEnds& ends) {
  std::erase_if(nearEnd_, [&](const auto& partition) { return !ends.isReached(partition, filter_.endOf(partition)); });
  return nearEnd_.empty() ? Status() : consumer_.pause(std::exchange(nearEnd_, {}));
}

Result<bool> RangeReader::takeRecords(detail::SharedResult& out, detail::PollOptions options) {
  RangeDecoder decoder(filter_, options.decoder);
  if (options.decoder != nullptr) options.decoder = &decoder;
  if (!result_ || !result_->hasOneHolder()) result_ = detail::SharedResult(new detail::PollResult);
  KLAMM_TRY(access_.pollNow(polled_, options));
  if (polled_.partitions.empty()) return false;

  for (const detail::PartitionRun& run : polled_.partitions) {
    const std::int64_t end = filter_.endOf(*run.partition);
    if (run.next.offset >= end) nearEnd_.push_back(*run.partition);
    // The position may have been past the end already, if retention has moved it.
    if (run.next.offset > end) {
      KLAMM_TRY(consumer_.seek(*run.partition, {.offset = std::max(end, run.from)}));
    }
  }
  result_->places.clear();
  filter_.select(polled_, result_->fetched);
  out = result_;
  return true;
}

}  // namespace
}  // namespace klamm::reading

namespace klamm::detail {

Result<std::unique_ptr<RangeBackend>> makeRangeBackend(ConsumerBackend& backend, std::string topic,
                                                       const RangeOptions& options) {
  KLAMM_TRY(backend.subscription());  // fails if the consumer is closed, or in a forked child
  auto& consumer = dynamic_cast<consumer::NetworkConsumer&>(backend);
  const consumer::ReadingAccess access(consumer);
  if (access.isSubscribed())
    return fail(ErrorCode::IllegalState, "cannot read a range while the consumer is subscribed: use another consumer");
  if (access.settings().autoCommit) {
    return fail(
        ErrorCode::IllegalState,
        "reading a range would overwrite the group's offsets: remove group.id, or set enable.auto.commit=false");
  }
  if (topic.empty() || !consumer::isLegalName(topic))
    return fail(ErrorCode::InvalidTopicException,
                "a topic's name has 1 to 249 ASCII letters, digits, '.', '_' and '-'");
  if (options.from.offset.value_or(0) < 0 || options.to.offset.value_or(0) < 0 || options.partition.value_or(0) < 0)
    return fail(ErrorCode::IllegalArgument, "the offsets and the partition of a range must not be negative");
  return std::make_unique<reading::RangeReader>(consumer, std::move(topic), options);
}

}  // namespace klamm::detail

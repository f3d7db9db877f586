#pragma once
// Copies as many records out of a poll() as the scheduler has room for.

#include <klamm/detail/fetched_records.h>

#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>
#include <optional>
#include <utility>

#include "base/logging.h"
#include "processing/dispatcher.h"

namespace klamm::processing {

/// Returns how long to hold a record that is due at `dueMillis`. It is never longer than `delay`, because a timestamp
/// can lie far in the future.
[[nodiscard]] Millis timeUntilDue(std::int64_t dueMillis, std::int64_t nowMillis, Millis delay) noexcept;

/// Takes the place of a deserializer in one poll(), so the consumer's position stops at the first record that does not
/// fit. Threading: the polling thread.
class RecordCopier final : public detail::RecordDecoder {
 public:
  RecordCopier(Dispatcher& dispatcher, const Stages& stages, Ordering ordering, const Clock& clock)
      : dispatcher_(dispatcher), stages_(stages), ordering_(ordering), clock_(clock) {}

  [[nodiscard]] std::int32_t decode(const TopicPartition& partition, const detail::RecordRun& run,
                                    const std::shared_ptr<const void>& owner, std::size_t index) override;
  /// Gives the scheduler the records that poll() has returned. Returns the partition to pause, if any.
  [[nodiscard]] std::optional<TopicPartition> admit(const detail::FetchedRecords& fetched, const Log& log);

 private:
  struct RefusedRecord {
    TopicPartition partition;
    std::int64_t bytes;
  };

  void enter(const TopicPartition& partition);
  [[nodiscard]] std::uint64_t laneOf(const detail::RawRecord& raw) const noexcept;
  void setDue(PendingRecord& pending, const detail::RawRecord& raw) const;

  Dispatcher& dispatcher_;
  const Stages& stages_;
  const Ordering ordering_;
  const Clock& clock_;
  std::list<PendingRecord> records_;
  std::int64_t bytes_ = 0;
  std::optional<RefusedRecord> refused_;

  // The partition that is being read.
  TopicPartition partition_;
  const Stage* stage_ = nullptr;
  std::uint64_t topicHash_ = 0;
  Capacity capacity_;
};

}  // namespace klamm::processing

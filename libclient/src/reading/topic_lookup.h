#pragma once
// Finds a topic's partitions and their offsets, without blocking.

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "consumer/application/reading_access.h"

namespace klamm::reading {

/// Describes the topic, and then lists the offsets for one timestamp after another. After a transient failure it starts
/// again, because the partitions may have changed. Threading: the thread that polls the consumer.
class TopicLookup {
 public:
  /// `only` limits the offsets to one partition.
  TopicLookup(consumer::ReadingAccess access, std::string topic, std::vector<std::int64_t> timestamps,
              std::optional<std::int32_t> only = {});

  /// Takes a result and starts the next request. Returns true once all have arrived. After an error, such as a missing
  /// topic, the next call starts again.
  [[nodiscard]] Result<bool> advance();
  [[nodiscard]] std::string whyPending() const;

  /// These require that advance() has returned true.
  [[nodiscard]] const consumer::TopicShape& shape() const noexcept { return shape_; }
  [[nodiscard]] const TopicPartitions& partitions() const noexcept { return partitions_; }
  /// Returns the result for `timestamps[step]`, which is -1 if there is no such record.
  [[nodiscard]] std::int64_t offset(std::size_t step, const TopicPartition& partition) const {
    return found_.at(step).at(partition).offset;
  }

 private:
  [[nodiscard]] Status onDescribed(const consumer::TopicShape& shape);
  [[nodiscard]] Result<bool> retryOrFail(const Error& error);

  consumer::ReadingAccess access_;
  std::string topic_;
  std::vector<std::int64_t> timestamps_;
  std::optional<std::int32_t> only_;

  consumer::ReadingAccess::Lookup<consumer::TopicShape> describing_;
  consumer::ReadingAccess::Lookup<consumer::FoundOffsets> listing_;
  TimePoint retryAt_ = {};
  Error lastFailure_;

  consumer::TopicShape shape_;
  TopicPartitions partitions_;
  std::vector<consumer::FoundOffsets> found_;
};

}  // namespace klamm::reading

#pragma once
// Takes a record through the steps that the fast path of send() leaves out.

#include <atomic>
#include <cstdint>
#include <optional>

#include "base/murmur2.h"
#include "producer/application/alarm.h"
#include "producer/application/compression_workers.h"
#include "producer/application/topic_lookup.h"

namespace klamm::producer {

/// Returns -1 for the sticky partition, which the accumulator chooses. Kafka's default needs no further call.
[[nodiscard]] inline std::int32_t builtInPartition(KeyPartitioner partitioner, const std::optional<BytesView>& key,
                                                   const PartitionTable& table) noexcept {
  if (partitioner != KeyPartitioner::Murmur2Random) [[unlikely]]
    return partitionOfKey(partitioner, key, table.queues.size());
  return key ? toPositive(murmur2(*key)) % static_cast<std::int32_t>(table.queues.size()) : -1;
}

/// Checks a record, chooses its partition, appends it and schedules the sender. Threading: any thread.
class RecordAppender {
 public:
  RecordAppender(RecordAccumulator& accumulator, client::Client& client, TopicLookup& topics, SenderDriver& sender,
                 Alarm& senderAlarm, CompressionWorkers& workers, Partitioner* partitioner, const Clock& clock);

  /// See RecordAccumulator::append(). Unless it `mayBlock`, fails with WouldBlock instead of waiting.
  [[nodiscard]] Result<RecordAccumulator::AppendResult> append(const detail::BytesRecord& record,
                                                               SendCallback& callback, unsigned transaction,
                                                               bool mayBlock, const QueuedRecord* queued = nullptr);
  [[nodiscard]] Status checkSize(const detail::BytesRecord& record) const;
  /// Schedules the sender after an append. This is the only place that decides when it runs for a new record.
  void afterAppend(const RecordAccumulator::AppendResult& appended, bool mayBlock) noexcept;
  /// Drives the sender for a call that must not block. Leaves that to the I/O thread if it would compress or encrypt.
  void driveWithoutBlocking() noexcept;
  /// Blocks briefly if batches fill faster than they are compressed or, without compression, than their broker accepts
  /// them.
  void applyBackpressure(const RecordAccumulator::AppendResult& appended);

  /// Counts a record that has failed before it was in a batch, and calls its callback.
  void reportFailure(const detail::BytesRecord& record, SendCallback& callback, const Error& error);
  void countFailure() noexcept { ++unbatchedErrors_; }
  [[nodiscard]] std::uint64_t unbatchedErrors() const noexcept { return unbatchedErrors_; }

 private:
  [[nodiscard]] bool isSmall(const detail::BytesRecord& record) const noexcept;
  [[nodiscard]] Result<std::int32_t> choosePartition(const Topic& topic, const detail::BytesRecord& record) const;
  void wakeSender(const RecordAccumulator::AppendResult& appended, bool mayBlock);
  /// Returns true if the thread that has filled a batch also sends it.
  [[nodiscard]] bool sendsOnCaller(bool mayBlock) const noexcept { return !compresses_ && (mayBlock || !encrypts_); }

  RecordAccumulator& accumulator_;
  const ProducerSettings& settings_;
  client::Client& client_;
  TopicLookup& topics_;
  SenderDriver& sender_;
  Alarm& senderAlarm_;
  CompressionWorkers& workers_;
  Partitioner* const partitioner_;  ///< null for the built-in one
  const Clock& clock_;
  const bool compresses_;
  const bool encrypts_;
  std::atomic<std::uint64_t> unbatchedErrors_ = 0;  ///< records that failed before they were in a batch
};

}  // namespace klamm::producer

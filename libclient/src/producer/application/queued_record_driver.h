#pragma once
// Moves queued records into batches.

#include <optional>

#include "producer/application/alarm.h"
#include "producer/application/buffer_watch.h"
#include "producer/application/record_appender.h"

namespace klamm::producer {

/// Waits for the metadata and the memory that QueuedRecords lack, and fails them at their deadline.
/// Threading: any thread may call wake() and wakeIfQueued(). Everything else runs on the I/O thread.
class QueuedRecordDriver {
 public:
  QueuedRecordDriver(RecordAccumulator& accumulator, client::Client& client, TopicLookup& topics,
                     RecordAppender& appender, SenderDriver& sender, TransactionDriver* transactions,
                     BufferWatch& bufferWatch, const Clock& clock);

  /// Makes the I/O thread look at the queues.
  void wake() { alarm_.ringAt(clock_.now()); }
  void wakeIfQueued();
  /// Fails all queued records, once the producer has ended. Allocates nothing.
  void dropAll(const Error& error);

 private:
  /// Appends or fails all queued records that need not wait any longer.
  void appendAll();
  /// These return false if a record waits for memory.
  [[nodiscard]] bool appendTopic(Topic& topic);
  [[nodiscard]] bool appendRecord(QueuedRecord& queued);
  /// Waits for the metadata that `first` lacks, until its deadline.
  void lookUp(Topic& topic, const QueuedRecord& first);
  /// Fails the queued records that lack metadata. After a timeout, spares those with a deadline after `now`.
  void failLookup(Topic& topic, const Error& error, TimePoint now);
  /// Fails a queued record and its transaction.
  void failQueued(QueuedRecord& queued, const Error& error);
  void reportQueued(QueuedRecord& queued, const Error& error) noexcept;
  void dropTopic(Topic& topic, const Error& error);

  RecordAccumulator& accumulator_;
  const ProducerSettings& settings_;
  client::Client& client_;
  TopicLookup& topics_;
  RecordAppender& appender_;
  SenderDriver& sender_;
  TransactionDriver* const transactions_;  ///< null without transactional.id
  BufferWatch& bufferWatch_;
  const Clock& clock_;
  Alarm alarm_;
  std::optional<RecordAccumulator::LingerSuspension> noLinger_;  ///< set while a record waits for memory
};

}  // namespace klamm::producer

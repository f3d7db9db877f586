// The slow path of send(): gets a record's metadata, checks its size, chooses its partition and appends it, like Java's
// KafkaProducer.doSend(). It also schedules the sender after any append. It runs on the application's threads, and on
// the I/O thread for callbacks and queued records.
//
// The sender has no thread of its own. To *drive* it means to send the ready batches on the current thread, and its
// *alarm* makes the I/O thread do that. Without compression, the thread that fills a batch drives. With TLS, it
// does so only if its call may block.
//
// Invariants:
// - The waits for metadata and for memory share one max.block.ms. The I/O thread never waits.
// - After an append, the alarm, a response or this thread will drive the sender, so no batch is forgotten.
// - Once a record is in a batch, its send succeeds.
// - A call that must not block neither compresses nor encrypts. It may hold an event loop, or Python's GIL.

#include "producer/application/record_appender.h"

#include <klamm/detail/cancellation.h>
#include <klamm/detail/thread_spare.h>

#include <algorithm>
#include <new>
#include <vector>

#include "base/format.h"

namespace klamm::producer {
namespace {

/// Enough buffered data to keep a nearby broker busy while mostly staying in the CPU caches.
constexpr std::int64_t kBackpressureBytes = std::int64_t{4} * 1024 * 1024;

/// Returns how much buffered data makes send() wait for a busy broker. Grown batches need enough to fill each broker's
/// requests twice: once in flight and once queued.
std::int64_t backpressureBytes(const ProducerSettings& settings, std::size_t brokers) noexcept {
  const std::size_t grown =
      settings.growsBatches() ? 2 * brokers * std::min<std::size_t>(settings.maxInFlight, 64) * settings.maxBatchSize()
                              : 0;
  // Stay below buffer.memory, or the pool would run out before any backpressure applied.
  return std::max(kBackpressureBytes, static_cast<std::int64_t>(std::min(grown, settings.bufferMemory / 4 * 3)));
}

}  // namespace

RecordAppender::RecordAppender(RecordAccumulator& accumulator, client::Client& client, TopicLookup& topics,
                               SenderDriver& sender, Alarm& senderAlarm, CompressionWorkers& workers,
                               Partitioner* partitioner, const Clock& clock)
    : accumulator_(accumulator),
      settings_(accumulator.settings()),
      client_(client),
      topics_(topics),
      sender_(sender),
      senderAlarm_(senderAlarm),
      workers_(workers),
      partitioner_(partitioner),
      clock_(clock),
      compresses_(settings_.compression.type != compress::CompressionType::None),
      encrypts_(client.settings().tls != nullptr) {}

Result<RecordAccumulator::AppendResult> RecordAppender::append(const detail::BytesRecord& record,
                                                               SendCallback& callback, unsigned transaction,
                                                               bool mayBlock, const QueuedRecord* queued) {
  if (record.topic.empty()) return fail(ErrorCode::InvalidTopicException, "the record has no topic");

  TimePoint deadline = RecordAccumulator::kNoDeadlineYet;  // read the clock only if we have to wait
  if (client_.loop().runsHere()) deadline = clock_.now();  // only this thread frees memory, so it must not wait
  if (!mayBlock) deadline = RecordAccumulator::kNeverWait;

  KLAMM_TRY_ASSIGN(Topic * topic, topics_.usableTopic(record, deadline));
  KLAMM_TRY(checkSize(record));
  KLAMM_TRY_ASSIGN(const std::int32_t partition, choosePartition(*topic, record));
  return accumulator_.append(*topic, partition, record, callback, deadline, transaction, queued);
}

/// A cheap check that the record clearly fits in max.request.size.
bool RecordAppender::isSmall(const detail::BytesRecord& record) const noexcept {
  constexpr std::size_t overhead = 128;  // covers the batch header and a record without headers
  const std::size_t bytes = (record.key ? record.key->size() : 0) + (record.value ? record.value->size() : 0);
  return record.headers.empty() && bytes + overhead <= settings_.maxRequestSize;
}

Status RecordAppender::checkSize(const detail::BytesRecord& record) const {
  if (isSmall(record)) return {};
  const std::size_t size = record::BatchHeader::kSize + record::maxRecordSize(record.key, record.value, record.headers);
  if (size <= settings_.maxRequestSize) return {};
  return fail(ErrorCode::MessageTooLarge,
              formatted("The record needs {} bytes; max.request.size allows {}.", size, settings_.maxRequestSize));
}

Result<std::int32_t> RecordAppender::choosePartition(const Topic& topic, const detail::BytesRecord& record) const {
  if (record.partition) return *record.partition;
  const PartitionTable& table = *topic.table.load(std::memory_order_acquire);
  if (partitioner_ == nullptr) [[likely]]
    return builtInPartition(settings_.keyPartitioner, record.key, table);

  detail::ThreadSpare<std::vector<std::int32_t>> spare;
  const auto count = static_cast<std::int32_t>(table.queues.size());
  const std::int32_t chosen = partitioner_->partition({.topic = record.topic,
                                                       .key = record.key,
                                                       .value = record.value,
                                                       .partitionCount = count,
                                                       .available = topic.available(table, *spare)});

  // The partitioner is the application's code. A negative result would otherwise select the sticky partition.
  if (chosen >= 0 && chosen < count) return chosen;
  return fail(ErrorCode::IllegalArgument,
              formatted("the partitioner returned {}, but the partition count is {}", chosen, count));
}

[[gnu::noinline]] void RecordAppender::afterAppend(const RecordAccumulator::AppendResult& appended,
                                                   bool mayBlock) noexcept {
  try {
    wakeSender(appended, mayBlock);
  } catch (const std::bad_alloc&) {  // the record is already queued, so send() must succeed
    sender_.deferDrive();
  }
}

/// Runs the sender now if the batch is full or must not linger (linger.ms=0, flush, close, or a wait for memory).
/// Otherwise sets the timer. If the broker is at its in-flight limit, its next response drives the sender instead. That
/// does not apply to a partition whose leader has moved.
void RecordAppender::wakeSender(const RecordAccumulator::AppendResult& appended, bool mayBlock) {
  // Keep the topic in the metadata, which forgets it after metadata.max.idle.ms. Once for each batch is enough.
  if (appended.newBatch) topics_.touch(appended.queue->topic);
  if (!appended.readyNow) {
    senderAlarm_.ringAt(appended.queue->readyTime());
    return;
  }

  if (appended.addedJob) workers_.notify();
  if (appended.queue->awaitsResponse()) return;
  if (sendsOnCaller(mayBlock))
    sender_.drive();
  else
    senderAlarm_.ringAt(clock_.now());
}

void RecordAppender::driveWithoutBlocking() noexcept {
  try {
    if (sendsOnCaller(/*mayBlock=*/false))
      sender_.drive();
    else
      senderAlarm_.ringAt(clock_.now());
  } catch (const std::bad_alloc&) {
    sender_.deferDrive();
  }
}

void RecordAppender::applyBackpressure(const RecordAccumulator::AppendResult& appended) {
  // The wait must not exceed max.block.ms, and the I/O thread would wait for progress that only it can make.
  if (settings_.maxBlock < BrokerBackpressure::kMaxWait || client_.loop().runsHere()) return;

  if (compresses_) {
    // Only a thread that closes a batch waits. The open ones should grow while the workers are busy.
    BrokerBackpressure& backlog = accumulator_.compressor().backpressure();
    if (appended.addedJob && backlog.isFull()) static_cast<void>(backlog.awaitResponses());
    return;
  }

  // Wait only for a broker that is known and at its in-flight limit.
  BrokerBackpressure* const backpressure = appended.queue->hints.broker.load();
  if (backpressure == nullptr || !backpressure->isFull()) return;

  // A short burst is buffered without a wait.
  const auto used = static_cast<std::int64_t>(settings_.bufferMemory) - accumulator_.pool().available();
  if (used > backpressureBytes(settings_, sender_.brokerCount())) static_cast<void>(backpressure->awaitResponses());
}

void RecordAppender::reportFailure(const detail::BytesRecord& record, SendCallback& callback, const Error& error) {
  const detail::CancellationGuard noCancel;
  // A record that the application has dropped with abortTransaction() does not count in record-error-total.
  if (error.code() != kDroppedRecord) ++unbatchedErrors_;
  // Nothing else would report the loss.
  if (!callback) {
    sender_.reportUnobserved(record.topic, error);
    return;
  }
  const Topic* topic = accumulator_.topics().find(record.topic);
  callback({.topic = topic != nullptr ? std::string_view(topic->name) : record.topic,
            .partition = record.partition.value_or(-1)},
           error);
}

}  // namespace klamm::producer

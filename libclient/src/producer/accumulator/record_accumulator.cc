// Appends records to the open batch of their partition, like Java's RecordAccumulator. It runs on the application's
// threads, and on the I/O thread for callbacks and queued records.
//
// A *queued record* was accepted without metadata or memory, and waits in its topic's queue. The *sticky* partition
// takes the records without a key (KIP-794). A batch is *filled*, and ready to send, at batch.size. If batch.size is
// not set, it may *grow* further until the sender takes it. It takes its memory from the pool in *chunks*. The *inbox*
// lists the partitions that have got batches since the sender last looked.
//
// Invariants:
// - Only a partition's last batch accepts records, and no record overtakes a queued one of its partition.
// - No thread waits for memory while it holds a partition's lock.
// - A batch counts as outstanding before it has a record, so a flush or a commit cannot miss it.
// - A record enters no transaction other than the one in which its send began.
// - Once a record is in a batch, nothing fails or throws. An application that repeats a failed send causes no
//   duplicate.

#include "producer/accumulator/record_accumulator.h"

#include <algorithm>
#include <bit>
#include <iterator>
#include <string>

#include "base/check.h"
#include "base/format.h"
#include "producer/accumulator/send_future.h"

namespace klamm::producer {
namespace {

/// Maximum overhead of a record in bytes: length 5, attributes 1, timestamp 10, offset 5, key, value and header lengths
/// 5 each.
constexpr std::size_t kRecordOverhead = 36;
/// The maximum size of a batch before compression, unless batch.size is larger. Bigger batches overflow the CPU caches
/// and use more memory without compressing better.
constexpr std::size_t kMaxBytesToCompress = 2'000'000;
constexpr std::size_t kMinChunkSize = 256;
/// A batch grows for one part in this many of delivery.timeout.ms.
constexpr int kGrowthTimeDivisor = 100;

std::size_t upperSize(const detail::BytesRecord& record) noexcept {
  if (!record.headers.empty()) return record::maxRecordSize(record.key, record.value, record.headers);
  return kRecordOverhead + (record.key ? record.key->size() : 0) + (record.value ? record.value->size() : 0);
}

/// Returns null if the queue's last batch accepts no records, e.g. because it awaits a retry.
Batch* openBatchOf(BatchQueue& queue) noexcept KLAMM_REQUIRES(queue.lock) {
  return !queue.batches.empty() && queue.batches.back()->is(BatchState::Open) ? queue.batches.back().get() : nullptr;
}

std::int32_t sizeOrNull(const std::optional<BytesView>& bytes) noexcept {
  return bytes ? static_cast<std::int32_t>(bytes->size()) : -1;
}

}  // namespace

RecordAccumulator::RecordAccumulator(const ProducerSettings& settings, const Clock& clock, Random& random)
    : settings_(settings),
      clock_(clock),
      random_(random),
      isCompressing_(settings.compression.type != compress::CompressionType::None),
      pool_(std::make_shared<MemoryPool>(settings.bufferMemory)),
      queued_(*pool_, outstanding_, settings.bufferMemory),
      compressor_(settings, *pool_, clock) {}

BatchQueue* RecordAccumulator::choose(Topic& topic, const PartitionTable& table, std::int32_t partition) {
  // The topic may have been recreated with fewer partitions since this one was chosen.
  if (partition >= 0)
    return static_cast<std::size_t>(partition) < table.queues.size() ? table.queues[static_cast<std::size_t>(partition)]
                                                                     : nullptr;

  // Choose a sticky partition if there is none, or if a recreated topic lacks it. If another thread has just chosen one
  // that exists, take that, so that both fill the same batch.
  std::int32_t sticky = topic.sticky.load(std::memory_order_relaxed);
  if (sticky < 0 || static_cast<std::size_t>(sticky) >= table.queues.size()) [[unlikely]] {
    std::int32_t expected = sticky;
    sticky = nextStickyPartition(table, settings_.adaptivePartitioning, random_);
    if (!topic.sticky.compare_exchange_strong(expected, sticky) &&
        static_cast<std::size_t>(expected) < table.queues.size())
      sticky = expected;
  }
  return table.queues[static_cast<std::size_t>(sticky)];
}

/// All calls are inlined (gnu::flatten), because about 90% of records take this path.
[[gnu::flatten]] RecordAccumulator::AppendResult RecordAccumulator::appendToOpen(Topic& topic, std::int32_t partition,
                                                                                 const detail::BytesRecord& record,
                                                                                 SendCallback& callback) {
  const TimestampAndSize size{record.timestamp ? *record.timestamp : clock_.wallMillis(), upperSize(record)};
  // The record may be too large. The slow path checks that and reports it.
  if (record::BatchHeader::kSize + size.record > settings_.maxRequestSize) [[unlikely]]
    return {};

  // The slow path also fails a record whose partition is gone, and waits for the topic's queued records.
  const PartitionTable& table = *topic.table.load(std::memory_order_acquire);
  BatchQueue* const chosen = choose(topic, table, partition);
  if (chosen == nullptr || topic.queuedRecordsGoFirst(table.queues.size())) [[unlikely]]
    return {};

  BatchQueue& queue = *chosen;
  const SpinGuard guard(queue.lock);
  // The producer is closed or outside the record's transaction, or another thread has moved the sticky partition on
  // while we waited for the lock.
  if (!accepts(record.transaction) ||
      (partition < 0 && topic.sticky.load(std::memory_order_relaxed) != queue.partition)) [[unlikely]]
    return {};

  // A new batch or another chunk needs the pool, which may block.
  Batch* const batch = openBatchOf(queue);
  if (batch == nullptr || !hasRoom(*batch, size.record) || !batch->builder.hasMemoryFor(size.record) ||
      !write(queue, *batch, record, size, callback)) [[unlikely]]
    return {};
  return finishAppend(queue, *batch, partition < 0, size.record, MemoryChange::Same);
}

Result<RecordAccumulator::AppendResult> RecordAccumulator::append(Topic& topic, std::int32_t partition,
                                                                  const detail::BytesRecord& record,
                                                                  SendCallback& callback, TimePoint& deadline,
                                                                  std::optional<unsigned> transaction,
                                                                  const QueuedRecord* queued) {
  const TimestampAndSize size{record.timestamp ? *record.timestamp : clock_.wallMillis(), upperSize(record)};
  const std::size_t needed = record::BatchHeader::kSize + size.record;
  // A new record must not overtake the queued ones. A queued record would wait for itself here.
  if (queued == nullptr && topic.queuedRecordsGoFirst(topic.partitionCount())) {
    KLAMM_TRY(awaitTurn(topic, deadline, record.caller));
  }

  // Memory is taken without the partition's lock, and anything may change meanwhile. So each pass starts over.
  record::BatchMemory spare;
  for (;;) {
    const PartitionTable& table = *topic.table.load(std::memory_order_acquire);
    BatchQueue* const chosen = choose(topic, table, partition);
    if (chosen == nullptr) {
      return fail(ErrorCode::UnknownTopicOrPartition,
                  "topic '" + topic.name + "' was recreated without partition " + std::to_string(partition));
    }

    BatchQueue& queue = *chosen;
    std::size_t wanted = 0;
    {
      const SpinGuard guard(queue.lock);
      // The producer may have closed, or the transaction may have ended, while this thread waited.
      if (!accepts(transaction, queued)) [[unlikely]]
        return fail(refusal());
      // Another thread has moved the sticky partition on. This record would start a tiny batch on the old one.
      if (partition < 0 && topic.sticky.load(std::memory_order_relaxed) != queue.partition) continue;

      // Use the open batch if it may become that large. Its limit changes with its age and with the broker's responses.
      Batch* batch = openBatchOf(queue);
      if (batch != nullptr) batch->sizeLimit = sizeLimit(queue, *batch);
      if (batch != nullptr && !hasRoom(*batch, size.record)) batch = nullptr;

      // Write the record if the batch has the memory, or if the last pass has fetched it.
      const bool fits = batch != nullptr && batch->builder.hasMemoryFor(size.record);
      if (fits || spare.capacity >= needed) {
        MemoryChange memory = MemoryChange::Same;
        if (batch == nullptr) {
          memory = MemoryChange::NewBatch;
          batch = addBatch(queue, std::move(spare), static_cast<bool>(callback), transaction, queued);
          if (batch == nullptr) return fail(refusal());
        } else if (!fits) {
          memory = MemoryChange::Extended;
          batch->builder.extend(std::move(spare));
        }

        if (!write(queue, *batch, record, size, callback))
          return fail(ErrorCode::MessageTooLarge, "A record must be smaller than 2 GiB.");
        // A thread that blocks on the future can then end this batch's lingering.
        if (record.future != nullptr) record.future->setBatch(queue, batch->order.number);
        // A flush that began after the record was queued must now wait for its batch.
        if (queued != nullptr) outstanding_.backdate(batch->generation, queued->generation);
        return finishAppend(queue, *batch, partition < 0, size.record, memory);
      }
      wanted = std::max(needed, limitChunk(chunkSize(queue, batch)));
    }
    KLAMM_TRY_ASSIGN(spare, takeMemory(wanted, deadline, queued, record.caller));
  }
}

Status RecordAccumulator::awaitTurn(const Topic& topic, TimePoint& deadline, const detail::Interruptible* caller) {
  if (deadline == kNeverWait) return fail(ErrorCode::WouldBlock, "earlier records of the topic are still queued");
  if (deadline == kNoDeadlineYet) deadline = clock_.now() + settings_.maxBlock;
  // A callback's deadline has always passed. It must not block the I/O thread, which empties the queue.
  if (deadline > clock_.now() && queued_.awaitTurn(topic, deadline, caller)) return {};
  if (deadline > clock_.now() && isInterrupted(caller)) return fail(detail::stoppedError());
  return fail(ErrorCode::BufferExhausted, "earlier records of the topic got no memory within max.block.ms");
}

Status RecordAccumulator::enqueue(Topic& topic, const detail::BytesRecord& record, SendCallback& callback,
                                  unsigned transaction, bool waitsForRoom) {
  const std::size_t needed = record::BatchHeader::kSize + upperSize(record);
  // The record could never get its memory. In the queue, it would reserve the whole buffer, or wait for it, only to
  // fail later.
  if (needed > settings_.bufferMemory) {
    return fail(ErrorCode::MessageTooLarge,
                formatted("The record needs {} bytes; buffer.memory is {}.", needed, settings_.bufferMemory));
  }

  // This error has no text, so the check cannot throw. The caller knows the reason.
  const auto checkAccepted = [this, transaction] {
    return accepts(transaction) ? Status() : fail(closed() ? ErrorCode::Closed : ErrorCode::IllegalState);
  };
  return queued_.push(topic, record, callback,
                      {.batchBytes = needed,
                       .deadline = clock_.now() + settings_.maxBlock,
                       .waitsForRoom = waitsForRoom,
                       .checkAccepted = checkAccepted});
}

/// Estimates the batch's size on the wire.
std::size_t RecordAccumulator::estimatedSize(const Batch& batch) const noexcept {
  return isCompressing_ ? batch.builder.estimatedSize(batch.queue.topic.ratio.load(std::memory_order_relaxed))
                        : batch.builder.sizeInBytes();
}

bool RecordAccumulator::hasRoom(const Batch& batch, std::size_t recordSize) const noexcept {
  const std::size_t size = batch.builder.sizeInBytes() + recordSize;
  // An empty batch takes any record. Otherwise one above batch.size could never be sent.
  if (size <= batch.sizeLimit || batch.builder.empty()) [[likely]]
    return true;

  // As in Java, batch.size applies to the estimated size after compression. But a limit below batch.size means that the
  // topic has rejected a batch, and then the estimate is not trusted.
  return isCompressing_ && batch.sizeLimit >= settings_.batchSize &&
         estimatedSize(batch) + recordSize <= settings_.batchSize &&
         size <= std::max(settings_.batchSize, kMaxBytesToCompress);
}

std::size_t RecordAccumulator::sizeLimit(const BatchQueue& queue, const Batch& batch) const {
  const std::size_t ceiling = std::min(settings_.maxBatchSize(), queue.topic.limit.ceiling());
  // Batches do not grow with these settings, or the topic has rejected a larger one.
  if (ceiling <= settings_.batchSize) return ceiling;

  // delivery.timeout.ms counts from a batch's first record. A record that joined an old batch would expire too early.
  if (clock_.now() - batch.createdAt > settings_.deliveryTimeout / kGrowthTimeDivisor) return settings_.batchSize;

  if (!isCompressing_) return ceiling;
  // Only a closed batch can be compressed, so the open ones must leave most of the memory free.
  const std::size_t partitions = queue.topic.table.load(std::memory_order_acquire)->queues.size();
  return std::clamp(settings_.bufferMemory / (4 * partitions), settings_.batchSize, ceiling);
}

bool RecordAccumulator::write(BatchQueue& queue, Batch& batch, const detail::BytesRecord& record,
                              const TimestampAndSize& size, SendCallback& callback) {
  record::BatchBuilder& builder = batch.builder;
  const std::int32_t index = builder.count();
  // Allocate first. If this threw after the append, send() would fail although its record is sent.
  if (callback) batch.callbacks.makeRoom(queue.lastCallbackBytes);
  if (!builder.append(size.timestamp, record.key, record.value, record.headers)) [[unlikely]]
    return false;
  builder.prefetch();
  if (callback)
    batch.callbacks.add(std::move(callback), {.timestamp = size.timestamp,
                                              .index = index,
                                              .keySize = sizeOrNull(record.key),
                                              .valueSize = sizeOrNull(record.value)});
  return true;
}

Batch* RecordAccumulator::addBatch(BatchQueue& queue, record::BatchMemory memory, bool hasCallback,
                                   std::optional<unsigned> transaction, const QueuedRecord* queued) {
  if (!queue.batches.empty()) {
    const Batch& full = *queue.batches.back();
    KLAMM_CHECK(full.order.number < queue.nextBatchNumber);
    queue.lastCallbackBytes = full.callbacks.sizeInBytes();
  }

  auto batch = std::make_unique<Batch>(queue, std::move(memory), clock_.now());
  if (hasCallback) batch->callbacks.makeRoom(queue.lastCallbackBytes);  // may throw, so do it before queuing the batch
  queue.batches.push_back(nullptr);                                     // allocate first, since it may throw
  try {
    batch->generation = outstanding_.begin();
  } catch (...) {
    queue.batches.pop_back();
    throw;
  }

  // Check again now that the batch is counted as outstanding. Either a concurrent commit waits for this batch, or we
  // see that the commit has begun.
  if (!accepts(transaction, queued)) {
    outstanding_.end(batch->generation);
    queue.batches.pop_back();
    return nullptr;
  }

  batch->sizeLimit = std::min(settings_.batchSize, queue.topic.limit.ceiling());
  batch->order.number = queue.nextBatchNumber++;
  queue.batches.back() = std::move(batch);
  return queue.batches.back().get();
}

RecordAccumulator::AppendResult RecordAccumulator::finishAppend(BatchQueue& queue, Batch& batch, bool sticky,
                                                                std::size_t bytes, MemoryChange memory) {
  const bool newBatch = memory == MemoryChange::NewBatch;
  AppendResult result{.newBatch = newBatch, .queue = &queue};

  // Tell the sender when a batch begins, is filled or takes a chunk. Doing so for each record would cost too much.
  const bool fills = !batch.isFilled && estimatedSize(batch) >= settings_.batchSize;
  if (fills || memory != MemoryChange::Same) [[unlikely]] {
    result.grew = batch.isFilled;
    batch.isFilled = batch.isFilled || fills;
    markChanged(queue);

    // A new batch needs the sender at once if it has closed the one before it, or if it must not linger. This comes
    // after markChanged(): either a concurrent flush finds the queue in the inbox, or we see the flush here.
    result.readyNow =
        fills || (newBatch && (queue.batches.size() > 1 || settings_.linger == Duration::zero() || skipsLinger()));
  }

  // The batch before a new one takes no more records. If it is compressed while it waits, it needs less memory.
  if (newBatch && isCompressing_ && queue.batches.size() > 1)
    result.addedJob = compressor_.addJob(queue, **std::prev(queue.batches.end(), 2));

  if (sticky) noteSticky(queue.topic, queue, bytes, batch.isFilled || newBatch);
  return result;
}

void RecordAccumulator::freeSpares() noexcept {
  pool_->freeSpares();
  compressor_.freeSpares();
}

void RecordAccumulator::noteSticky(Topic& topic, BatchQueue& queue, std::size_t bytes, bool batchEnds) {
  queue.stickyBytes += bytes;
  // Stay for batch.size bytes (KIP-794). Then switch at a batch boundary, to leave no half-full batch, but no later
  // than at twice batch.size. Java's BuiltInPartitioner has the same limits.
  if (queue.stickyBytes < settings_.batchSize || (!batchEnds && queue.stickyBytes < 2 * settings_.batchSize)) return;

  queue.stickyBytes = 0;
  const PartitionTable& table = *topic.table.load(std::memory_order_acquire);
  if (table.queues.size() > 1) {
    topic.sticky.store(nextStickyPartition(table, settings_.adaptivePartitioning, random_), std::memory_order_relaxed);
  }
}

/// Doubles a batch's memory up to 16 KiB, and then adds that much at a time. While there is plenty of memory, a
/// new batch starts with as much as the last one needed.
std::size_t RecordAccumulator::chunkSize(const BatchQueue& queue, const Batch* batch) const {
  // Like Java, take the whole batch at once.
  if (!settings_.reservesIncrementally) return settings_.batchSize;

  std::size_t size = batch != nullptr ? batch->builder.sizeInBytes() : queue.lastSize;
  // If half of the memory is in use, start small. Otherwise the nearly empty batches of many partitions would use up
  // the rest. The size is tested first only because available() takes the pool's lock.
  if (batch == nullptr && size > kMinChunkSize &&
      2 * pool_->available() < static_cast<std::int64_t>(settings_.bufferMemory))
    size = 0;
  return std::min(std::bit_ceil(std::max(size, kMinChunkSize)), maxChunkSize());
}

std::size_t RecordAccumulator::maxChunkSize() const noexcept {
  if (!settings_.reservesIncrementally) return settings_.batchSize;
  return std::min({settings_.batchSize, ProducerSettings::kDefaultBatchSize, settings_.bufferMemory});
}

std::size_t RecordAccumulator::memoryFor(const detail::BytesRecord& record) const noexcept {
  return std::min(std::max(record::BatchHeader::kSize + upperSize(record), limitChunk(maxChunkSize())),
                  settings_.bufferMemory);
}

std::size_t RecordAccumulator::limitChunk(std::size_t chunk) const noexcept {
  const std::size_t taken = std::min(queued_.bytes(), settings_.bufferMemory);
  // Queued records may keep their memory until a missing topic appears. A chunk that needs some of it would wait too.
  return taken == 0 ? chunk : std::min(chunk, settings_.bufferMemory - taken);
}

Result<record::BatchMemory> RecordAccumulator::takeMemory(std::size_t bytes, TimePoint& deadline,
                                                          const QueuedRecord* queued,
                                                          const detail::Interruptible* caller) {
  // Try without waiting first, because a wait ends the lingering of all batches.
  Result<record::BatchMemory> memory = pool_->take(bytes, MemoryPool::kNoWait);
  if (memory || memory.error().code() != ErrorCode::BufferExhausted) return memory;

  // A queued record's reservation already counts as used, and is released right after the append.
  if (queued != nullptr && queued->reservation) return pool_->overdraw(std::min(bytes, queued->reservation->bytes()));
  if (deadline == kNeverWait) return fail(ErrorCode::WouldBlock, "buffer.memory is full");
  if (deadline == kNoDeadlineYet) deadline = clock_.now() + settings_.maxBlock;

  // Lingering batches may hold the memory that we need, so have them sent.
  const LingerSuspension noLinger(*this);
  if (onExhausted_) onExhausted_();
  return pool_->take(bytes, deadline, caller);
}

void RecordAccumulator::resumeLinger() noexcept {
  const int suspensions = lingerSuspensions_.fetch_sub(1, std::memory_order_acq_rel);
  KLAMM_CHECK(suspensions > 0);
}

void RecordAccumulator::markChanged(BatchQueue& queue) {
  queue.updateReady(settings_);
  // The sender visits only listed queues, and drops each from its list once it is empty.
  if (!queue.listed && !queue.batches.empty()) list(queue);
}

void RecordAccumulator::list(BatchQueue& queue) noexcept {
  const MutexLock lock(inboxMutex_);
  KLAMM_CHECK(inboxLast_ != &queue);
  if (inboxLast_ != nullptr)
    inboxLast_->nextListed = &queue;
  else
    inboxFirst_ = &queue;
  inboxLast_ = &queue;
  queue.nextListed = nullptr;
  ++inboxSize_;
  queue.listed = true;
}

void RecordAccumulator::takeInbox(std::vector<BatchQueue*>& into) {
  const MutexLock lock(inboxMutex_);
  makeRoom(into, inboxSize_);
  const std::size_t expected = into.size() + inboxSize_;
  for (BatchQueue* queue = inboxFirst_; queue != nullptr; queue = queue->nextListed) into.push_back(queue);
  KLAMM_CHECK(into.size() == expected);
  inboxFirst_ = nullptr;
  inboxLast_ = nullptr;
  inboxSize_ = 0;
}

Error RecordAccumulator::refusal() const {
  return closed() ? Error(ErrorCode::Closed, "the producer is closed") : Error(ErrorCode::IllegalState);
}

void RecordAccumulator::setTransactionOpen(bool isOpen) noexcept {
  // Every append reads this cache line, so write only when the bit changes.
  if (((acceptance_.load() & kNoOpenTransaction) == 0) == isOpen) return;

  KLAMM_CHECK(!isOpen || queued_.empty());  // no record may slip into the next transaction
  // Both changes advance transactionNumber(). A slow send then cannot join a transaction that began after it did.
  if (isOpen)
    acceptance_.fetch_add(kTransactionUnit - kNoOpenTransaction);
  else
    acceptance_.fetch_add(kNoOpenTransaction + kTransactionUnit);
}

void RecordAccumulator::close() {
  acceptance_.fetch_or(kClosed);
  pool_->close();
}

}  // namespace klamm::producer

#pragma once
// Collects records by encoding them into one open batch per partition.

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "base/clock.h"
#include "base/mutex.h"
#include "base/random.h"
#include "base/result.h"
#include "producer/accumulator/batch_compressor.h"
#include "producer/accumulator/memory_pool.h"
#include "producer/accumulator/outstanding_work.h"
#include "producer/accumulator/queued_records.h"
#include "producer/accumulator/topic.h"
#include "producer/settings.h"

namespace klamm::producer {

/// The application's half of the producer. append() locks one partition, writes the record into its open batch and
/// returns. It can block only when it needs memory from the pool.
///
///     threads --append--> queue of a partition: [full][full][open]        sender takes from the left
///                           \-- newly non-empty queues --> inbox --> sender
///
/// A batch is ready at batch.size. If that key is not set, the batch stays open until the sender takes it or it reaches
/// its topic's BatchLimit. A batch takes its memory in chunks, so growing moves no record.
///
/// A record that cannot enter a batch yet, and whose thread must not wait, goes into its topic's queue in queued().
///
/// Threading: any thread.
class RecordAccumulator {
 public:
  RecordAccumulator(const ProducerSettings& settings, const Clock& clock, Random& random);

  struct AppendResult {
    bool newBatch = false;  ///< a batch was opened
    bool readyNow = false;  ///< a batch can be sent without lingering
    bool grew = false;      ///< a batch that was already ready took more memory
    bool addedJob = false;  ///< the new batch has closed one that now waits for compression
    BatchQueue* queue = nullptr;
  };
  /// Appends a record. A `partition` of -1 selects the topic's sticky partition. Moves from `callback` only on success.
  /// Waits for memory until `deadline`. If that is kNoDeadlineYet, sets it to max.block.ms after the wait starts.
  /// Errors: BufferExhausted, MessageTooLarge, Closed, and UnknownTopicOrPartition if the topic was recreated with
  /// fewer partitions. Fails with IllegalState if `transaction` is set and no longer equals transactionNumber().
  ///
  /// First waits for the topic's queued records, unless `queued` is set. That record already belongs to its
  /// transaction, so only close() stops it. Its reservation, if any, must have been granted.
  [[nodiscard]] Result<AppendResult> append(Topic& topic, std::int32_t partition, const detail::BytesRecord& record,
                                            SendCallback& callback, TimePoint& deadline,
                                            std::optional<unsigned> transaction = {},
                                            const QueuedRecord* queued = nullptr);
  /// Adds a record to its topic's queue, for up to max.block.ms. Refuses it when append() would. See QueuedRecords.
  [[nodiscard]] Status enqueue(Topic& topic, const detail::BytesRecord& record, SendCallback& callback,
                               unsigned transaction, bool waitsForRoom);
  static constexpr TimePoint kNoDeadlineYet = TimePoint::min();
  /// With this deadline, append() fails with WouldBlock instead of waiting.
  static constexpr TimePoint kNeverWait = kNoDeadlineYet + Duration(1);
  /// Returns the most memory that append() asks the pool for.
  [[nodiscard]] std::size_t memoryFor(const detail::BytesRecord& record) const noexcept;
  /// Returns the most memory that a small record reserves at once.
  [[nodiscard]] std::size_t maxChunkSize() const noexcept;
  /// The fast path of append(). If the record needs more memory, does nothing and returns a null queue.
  [[nodiscard]] AppendResult appendToOpen(Topic& topic, std::int32_t partition, const detail::BytesRecord& record,
                                          SendCallback& callback);

  /// Frees the memory that is kept for later batches.
  void freeSpares() noexcept;

  /// Takes the queues that became non-empty since the last call. If it throws std::bad_alloc, it has taken none.
  void takeInbox(std::vector<BatchQueue*>& into) KLAMM_EXCLUDES(inboxMutex_);

  /// Sets a hook that runs, with no locks held, when a thread starts waiting for memory. Queued batches must then be
  /// sent immediately. Set it before first use.
  void onExhausted(std::function<void()> hook) { onExhausted_ = std::move(hook); }

  /// Returns true while a thread is flushing, closing or waiting for memory. Batches do not linger then.
  [[nodiscard]] bool skipsLinger() const noexcept { return lingerSuspensions_.load(std::memory_order_acquire) > 0; }
  void suspendLinger() noexcept { lingerSuspensions_.fetch_add(1, std::memory_order_acq_rel); }
  void resumeLinger() noexcept;
  /// Disables lingering for a scope, and restores it even if the scope throws. Threading: one thread.
  class LingerSuspension {
   public:
    explicit LingerSuspension(RecordAccumulator& accumulator) noexcept : accumulator_(accumulator) {
      accumulator_.suspendLinger();
    }
    ~LingerSuspension() { accumulator_.resumeLinger(); }
    LingerSuspension(const LingerSuspension&) = delete;
    LingerSuspension& operator=(const LingerSuspension&) = delete;

   private:
    RecordAccumulator& accumulator_;
  };

  /// Makes current and future append() calls fail with Closed. After this returns, acquiring a queue's lock guarantees
  /// that nothing more will be added to that queue.
  void close();
  [[nodiscard]] bool closed() const noexcept { return (acceptance_.load(std::memory_order_acquire) & kClosed) != 0; }
  /// After false, append() and enqueue() fail with IllegalState. Once outstanding() is empty after that, no record can
  /// be added. A producer without transactions never calls this. Only one thread at a time may call it.
  void setTransactionOpen(bool isOpen) noexcept;
  [[nodiscard]] bool acceptsRecords() const noexcept {
    return acceptance_.load(std::memory_order_acquire) % kTransactionUnit == 0;
  }
  /// Changes whenever a transaction begins or ends. It tells a slow send() that its transaction has ended.
  [[nodiscard]] unsigned transactionNumber() const noexcept {
    return acceptance_.load(std::memory_order_acquire) / kTransactionUnit;
  }

  [[nodiscard]] TopicTable& topics() noexcept { return topics_; }
  [[nodiscard]] OutstandingWork& outstanding() noexcept { return outstanding_; }
  [[nodiscard]] QueuedRecords& queued() noexcept { return queued_; }
  [[nodiscard]] BatchCompressor& compressor() noexcept { return compressor_; }
  [[nodiscard]] MemoryPool& pool() const noexcept { return *pool_; }
  [[nodiscard]] const ProducerSettings& settings() const noexcept { return settings_; }
  /// Call this after each change of a queue's batches. The sender visits a queue from then until it is empty.
  void markChanged(BatchQueue& queue) KLAMM_REQUIRES(queue.lock) KLAMM_EXCLUDES(inboxMutex_);
  /// Adds the queue to the sender's inbox. It must not be there yet.
  void list(BatchQueue& queue) noexcept KLAMM_REQUIRES(queue.lock) KLAMM_EXCLUDES(inboxMutex_);

 private:
  struct TimestampAndSize {
    std::int64_t timestamp;
    std::size_t record;
  };
  /// Returns true if the record does not make the batch too large. The batch may need more memory for it.
  [[nodiscard]] bool hasRoom(const Batch& batch, std::size_t recordSize) const noexcept;
  /// Returns how large the queue's open batch may grow now, in bytes before compression.
  [[nodiscard]] std::size_t sizeLimit(const BatchQueue& queue, const Batch& batch) const KLAMM_REQUIRES(queue.lock);
  /// Encodes the record into a batch that has the memory. Returns false if the record is too large for any batch.
  [[nodiscard]] static bool write(BatchQueue& queue, Batch& batch, const detail::BytesRecord& record,
                                  const TimestampAndSize& size, SendCallback& callback) KLAMM_REQUIRES(queue.lock);
  [[nodiscard]] std::size_t estimatedSize(const Batch& batch) const noexcept;
  /// Adds an empty batch to the queue. Returns null if the accumulator no longer accepts records.
  [[nodiscard]] Batch* addBatch(BatchQueue& queue, record::BatchMemory memory, bool hasCallback,
                                std::optional<unsigned> transaction, const QueuedRecord* queued)
      KLAMM_REQUIRES(queue.lock);
  enum class MemoryChange : std::uint8_t { Same, Extended, NewBatch };
  [[nodiscard]] AppendResult finishAppend(BatchQueue& queue, Batch& batch, bool sticky, std::size_t bytes,
                                          MemoryChange memory) KLAMM_REQUIRES(queue.lock);
  void noteSticky(Topic& topic, BatchQueue& queue, std::size_t bytes, bool batchEnds) KLAMM_REQUIRES(queue.lock);
  /// Returns how much memory to take for `batch`, or for a new batch if that is null.
  [[nodiscard]] std::size_t chunkSize(const BatchQueue& queue, const Batch* batch) const KLAMM_REQUIRES(queue.lock);
  /// Limits a chunk to what the queued records leave of buffer.memory, so that no batch has to wait for their topics.
  [[nodiscard]] std::size_t limitChunk(std::size_t chunk) const noexcept;
  [[nodiscard]] Result<record::BatchMemory> takeMemory(std::size_t bytes, TimePoint& deadline,
                                                       const QueuedRecord* queued, const detail::Interruptible* caller);
  /// Waits until the records that are in the topic's queue have left it.
  [[nodiscard]] Status awaitTurn(const Topic& topic, TimePoint& deadline, const detail::Interruptible* caller);
  [[nodiscard]] bool accepts(std::optional<unsigned> transaction, const QueuedRecord* queued = nullptr) const noexcept {
    if (queued != nullptr) return !closed();
    return acceptsRecords() && (!transaction || *transaction == transactionNumber());
  }
  [[nodiscard]] Error refusal() const;
  /// Returns null if the partition no longer exists.
  [[nodiscard]] BatchQueue* choose(Topic& topic, const PartitionTable& table, std::int32_t partition);

  const ProducerSettings& settings_;
  const Clock& clock_;
  Random& random_;
  const bool isCompressing_;
  TopicTable topics_;
  OutstandingWork outstanding_;
  std::shared_ptr<MemoryPool> pool_;
  QueuedRecords queued_;
  std::function<void()> onExhausted_;
  std::atomic<int> lingerSuspensions_ = 0;
  static constexpr unsigned kClosed = 1, kNoOpenTransaction = 2, kTransactionUnit = 4;
  std::atomic<unsigned> acceptance_ = 0;  ///< one word, so that an append checks both bits at once
  BatchCompressor compressor_;
  Mutex inboxMutex_;
  /// An intrusive list, so that adding a queue cannot fail. Once a record is in a batch, it must be sent.
  BatchQueue* inboxFirst_ KLAMM_GUARDED_BY(inboxMutex_) = nullptr;
  BatchQueue* inboxLast_ KLAMM_GUARDED_BY(inboxMutex_) = nullptr;
  std::size_t inboxSize_ KLAMM_GUARDED_BY(inboxMutex_) = 0;
};

}  // namespace klamm::producer

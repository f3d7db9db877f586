#pragma once
// The untyped producer: the accumulator, the sender and the client they run on.

#include <klamm/detail/producer_backend.h>

#include <atomic>
#include <map>
#include <memory>
#include <new>
#include <optional>
#include <string>
#include <thread>

#include "base/clock.h"
#include "base/process.h"
#include "base/random.h"
#include "client/client.h"
#include "client/pending_callbacks.h"
#include "net/spare_timer.h"
#include "producer/accumulator/record_accumulator.h"
#include "producer/accumulator/send_future.h"
#include "producer/application/alarm.h"
#include "producer/application/buffer_watch.h"
#include "producer/application/loop_waits.h"
#include "producer/sender/sender_driver.h"
#include "producer/settings.h"

namespace klamm::producer {

/// Implements send() on the application's thread, and owns the sender and its timer.
///
/// Threading: any thread. On the I/O thread, close() only marks the producer as closed.
class NetworkProducer final : public detail::ProducerBackend {
 public:
  NetworkProducer(ProducerSettings settings, std::unique_ptr<client::Client> client,
                  std::shared_ptr<Partitioner> partitioner, const Clock& clock, Random& random);
  ~NetworkProducer() override;
  /// If one of its own callbacks destroys the producer, a temporary thread closes and frees it.
  static void operator delete(NetworkProducer* backend, std::destroying_delete_t);

  [[nodiscard]] Error send(const detail::BytesRecord& record, SendCallback&& callback) override;
  [[nodiscard]] Error sendForFuture(const detail::BytesRecord& record, SendCallback&& callback) override;
  [[nodiscard]] Error flush(Millis timeout) override;
  [[nodiscard]] Error initTransactions() override { return transact(TransactionCall::Init); }
  [[nodiscard]] Error beginTransaction() override { return transact(TransactionCall::Begin); }
  [[nodiscard]] Error sendOffsetsToTransaction(const OffsetMap& offsets, const ConsumerGroupMetadata& group) override;
  [[nodiscard]] Error commitTransaction() override { return transact(TransactionCall::Commit); }
  [[nodiscard]] Error abortTransaction() override { return transact(TransactionCall::Abort); }
  [[nodiscard]] Error close(Millis timeout) override;
  [[nodiscard]] Error partitionsFor(std::string_view topic, std::vector<PartitionInfo>& partitions) override;
  [[nodiscard]] Metrics metrics() const override;
  [[nodiscard]] Error trySend(const detail::BytesRecord& record, SendCallback&& callback) override;
  [[nodiscard]] Error tryPartitionCount(std::string_view name, std::int32_t& count) override;
  [[nodiscard]] Error whenWritable(DoneCallback callback) override;
  [[nodiscard]] Error sendOrQueue(const detail::BytesRecord& record, SendCallback&& callback) override;
  [[nodiscard]] Error sendWhenRoom(const detail::BytesRecord& record, SendCallback&& callback) override;
  [[nodiscard]] Error flushAsync(Millis timeout, DoneCallback callback) override;
  [[nodiscard]] Error initTransactionsAsync(DoneCallback callback) override;
  [[nodiscard]] Error sendOffsetsToTransactionAsync(const OffsetMap& offsets, const ConsumerGroupMetadata& group,
                                                    DoneCallback callback) override;
  [[nodiscard]] Error commitTransactionAsync(DoneCallback callback) override;
  [[nodiscard]] Error abortTransactionAsync(DoneCallback callback) override;
  [[nodiscard]] Error closeAsync(Millis timeout, DoneCallback callback) override;

 private:
  using SendMode = detail::SendMode;

  /// What a refused record needs before it can be appended.
  struct RefusedSend {
    std::string topic = {};
    std::int32_t partition = -1;
    std::size_t bytes = 0;  ///< 0 for tryPartitionCount()
    TimePoint refusedAt = {};
  };

  /// The fast path of send(). If the record needs a wait, a new batch or further checks, does nothing and returns a
  /// null queue.
  [[nodiscard]] RecordAccumulator::AppendResult appendToOpen(const detail::BytesRecord& record, SendCallback& callback);
  [[nodiscard]] Error sendSlowPath(const detail::BytesRecord& record, SendCallback& callback, SendMode mode);
  /// Returns why a send is invalid.
  [[nodiscard]] Error checkSend(const detail::BytesRecord& record) const;
  /// Appends or queues a record, or calls its callback with an error. Otherwise returns WouldBlock or why the record's
  /// transaction has ended. `pauses` is RecordAccumulator::pauseCount() from before checkSend().
  [[nodiscard]] Error admit(const detail::BytesRecord& record, SendCallback& callback, unsigned pauses, SendMode mode);
  /// Queues a record that append() has refused with `refusal`, if the mode allows that. Otherwise returns why not.
  [[nodiscard]] Error enqueue(const detail::BytesRecord& record, SendCallback& callback, unsigned pauses, SendMode mode,
                              const Error& refusal);
  [[nodiscard]] bool queuesInCallback(const detail::BytesRecord& record, const Error& refusal);
  void reportFailure(const detail::BytesRecord& record, SendCallback& callback, const Error& error);
  /// Returns null if the snapshot lacks the topic or partition, and requests an update.
  /// A denial in the snapshot is an error only if it arrived after `since`.
  [[nodiscard]] Result<Topic*> findTopic(std::string_view name, std::int32_t partition,
                                         const client::ClusterSnapshot& snapshot, TimePoint since);
  /// Returns the record's topic, waiting for its partition table if necessary.
  [[nodiscard]] Result<Topic*> usableTopic(const detail::BytesRecord& record, TimePoint& deadline);
  [[nodiscard]] Result<Topic*> awaitTopic(std::string_view name, std::int32_t partition, TimePoint deadline);
  [[nodiscard]] std::string describeMissingTopic(std::string_view name, std::int32_t partition, const Error& wait);
  [[nodiscard]] Result<std::int32_t> choosePartition(const Topic& topic, const detail::BytesRecord& record) const;
  [[nodiscard]] bool isSmall(const detail::BytesRecord& record) const noexcept;
  [[nodiscard]] Status checkSize(const detail::BytesRecord& record) const;
  [[nodiscard]] Result<RecordAccumulator::AppendResult> append(const detail::BytesRecord& record,
                                                               SendCallback& callback, unsigned pauses, bool mayBlock,
                                                               const QueuedRecord* queued = nullptr);
  /// Schedules the sender after an append. This is the only place that decides when it runs for a new record.
  void afterAppend(const RecordAccumulator::AppendResult& appended) noexcept;
  /// Drives the sender. If memory runs out, leaves the work to the I/O thread.
  void driveOrDefer() noexcept;
  void deferDrive() noexcept;
  void wakeSender(const RecordAccumulator::AppendResult& appended);
  void touch(Topic& topic);
  /// Blocks briefly if batches fill faster than their broker accepts them.
  void applyBackpressure(const BatchQueue& queue);
  [[nodiscard]] std::unique_ptr<TransactionDriver> makeTransactions(Random& random);
  [[nodiscard]] Error transact(TransactionCall call, std::shared_ptr<const GroupOffsets> offsets = {});
  [[nodiscard]] Error checkTransactional(TransactionCall call) const;
  [[nodiscard]] static Error checkOffsets(const OffsetMap& offsets, const ConsumerGroupMetadata& group);
  [[nodiscard]] static Error flushTimedOut(Millis timeout);
  /// Returns why `call` is refused: this is a forked child, or the producer has failed or is closed.
  [[nodiscard]] Error checkUsable(std::string_view call) const;
  [[nodiscard]] Error failure() const { return failed_.load(std::memory_order_acquire) ? failure_ : Error(); }
  /// Completes all pending calls after the client has failed. Runs on the I/O thread.
  void onClientFailure(const Error& error);
  /// Fails the remaining records and stops the I/O thread.
  void end() KLAMM_REQUIRES(closeMutex_);
  /// Fails the remaining records with Closed. Runs on the I/O thread.
  void abortRecords();

  // The calls that never block: network_producer_async.cc. Their continuations run on the I/O thread.
  [[nodiscard]] Error sendWithoutBlocking(const detail::BytesRecord& record, SendCallback& callback, SendMode mode);
  [[nodiscard]] RefusedSend needOf(const detail::BytesRecord& record) const;
  /// Returns the topic's denial if it has arrived since this thread's last send for that topic was refused.
  [[nodiscard]] Error takeDenial(std::string_view topic);
  /// Waits for the topic's metadata, and then for memory and its queued records. Call it on the I/O thread.
  void whenSatisfied(const RefusedSend& refused, TimePoint deadline, const DoneCallback& then);
  void whenMemoryIsFree(const Topic& topic, std::size_t bytes, TimePoint deadline, const DoneCallback& then);
  /// Schedules appendQueued(), unless no record is queued.
  void wakeQueued();
  /// Appends or fails all queued records that need not wait any longer.
  void appendQueued();
  /// These return false if a record waits for memory.
  [[nodiscard]] bool appendQueued(Topic& topic);
  [[nodiscard]] bool appendQueued(QueuedRecord& queued);
  /// Waits for the metadata that `first` lacks, until its deadline.
  void lookUp(Topic& topic, const QueuedRecord& first);
  /// Fails the queued records that lack metadata. After a timeout, spares those with a deadline after `now`.
  void failLookup(Topic& topic, const Error& error, TimePoint now);
  /// Fails a queued record and its transaction.
  void failQueued(QueuedRecord& queued, const Error& error);
  /// Fails all queued records, once their transaction or the producer has ended.
  void dropQueued(const Error& error);
  void dropQueued(Topic& topic, const Error& error);
  void reportQueued(QueuedRecord& queued, const Error& error) noexcept;
  /// Sends all records now, and waits for their callbacks.
  void afterRecords(TimePoint deadline, std::function<void(bool isMet)> then);
  [[nodiscard]] Error transactAsync(TransactionCall call, DoneCallback callback,
                                    const std::shared_ptr<const GroupOffsets>& offsets = {});
  void startTransactionCall(TransactionCall call, std::shared_ptr<const GroupOffsets> offsets,
                            const DoneCallback& done);
  [[nodiscard]] Error beginClose(Millis timeout);
  [[nodiscard]] Duration lastRequestTimeout() const;
  void closeAfterRecords(TimePoint deadline);

  const OwningProcess owningProcess_;
  const ProducerSettings settings_;
  const Clock& clock_;
  const std::shared_ptr<Partitioner> partitioner_;
  const bool sendsOnCaller_;  ///< the thread that fills a batch also sends it
  RecordAccumulator accumulator_;
  std::unique_ptr<client::Client> client_;
  Alarm alarm_;                                            ///< for the sender's tick()
  const std::unique_ptr<TransactionDriver> transactions_;  ///< null without transactional.id
  SenderDriver sender_;
  Alarm queuedAlarm_;  ///< for appendQueued()
  BufferWatch bufferWatch_{client_->loop(), accumulator_.pool(), client_->log()};
  net::SpareTimer spareTimer_{client_->loop(), [this] { accumulator_.freeSpares(); }};
  client::StallLog partitionLog_{client_->log(), {.activity = "send to", .advice = "send() fails after max.block.ms"}};
  /// Set while a queued record waits for memory. I/O thread only.
  std::optional<RecordAccumulator::LingerSuspension> noLinger_;
  LoopWaits waits_;
  client::PendingCallbacks callbacks_;
  Mutex refusedMutex_;
  std::map<std::thread::id, RefusedSend> refused_
      KLAMM_GUARDED_BY(refusedMutex_);  ///< for each thread's whenWritable()
  const std::shared_ptr<FutureLink> futures_ = std::make_shared<FutureLink>(
      client_->log(), settings_.adaptsLinger ? [this] { deferDrive(); } : std::function<void()>());
  std::uint64_t listener_ = 0;
  std::atomic<std::uint64_t> unbatchedErrors_ = 0;  ///< records that failed before they were in a batch
  std::atomic<bool> closing_ = false;
  std::atomic<bool> failed_ = false;
  bool isClosedByCallback_ = false;  ///< I/O thread only
  Error failure_;                    ///< constant once failed_ is set
  Mutex closeMutex_;                 ///< held during end(), but not while close() waits for records
  bool closed_ KLAMM_GUARDED_BY(closeMutex_) = false;
};

}  // namespace klamm::producer

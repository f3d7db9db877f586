#pragma once
// The untyped producer: the accumulator, the sender and the client they run on.

#include <klamm/detail/producer_backend.h>

#include <atomic>
#include <memory>
#include <new>
#include <string>

#include "base/clock.h"
#include "base/health_board.h"
#include "base/process.h"
#include "base/random.h"
#include "base/result.h"
#include "client/client.h"
#include "client/pending_callbacks.h"
#include "net/spare_timer.h"
#include "producer/accumulator/record_accumulator.h"
#include "producer/accumulator/send_future.h"
#include "producer/application/alarm.h"
#include "producer/application/buffer_watch.h"
#include "producer/application/compression_workers.h"
#include "producer/application/loop_waits.h"
#include "producer/application/queued_record_driver.h"
#include "producer/application/record_appender.h"
#include "producer/application/refused_sends.h"
#include "producer/application/topic_lookup.h"
#include "producer/sender/sender_driver.h"
#include "producer/settings.h"

namespace klamm::producer {

/// Implements the public calls, and owns the parts of the producer.
///
/// Threading: any thread. On the I/O thread, close() only marks the producer as closed.
class NetworkProducer final : public detail::ProducerBackend {
 public:
  NetworkProducer(ProducerSettings settings, std::unique_ptr<client::Client> client,
                  std::shared_ptr<Partitioner> partitioner, const Clock& clock, Random& random);
  ~NetworkProducer() override;
  /// If one of its own callbacks destroys the producer, a temporary thread closes and frees it.
  static void operator delete(NetworkProducer* backend, std::destroying_delete_t);

  [[nodiscard]] Status send(const detail::BytesRecord& record, SendCallback&& callback) override;
  [[nodiscard]] Status sendForFuture(const detail::BytesRecord& record, SendCallback&& callback) override;
  [[nodiscard]] Status flush(Millis timeout, const detail::Interruptible* caller = nullptr) override;
  [[nodiscard]] Status initTransactions(const detail::Interruptible* caller = nullptr) override {
    return transact(TransactionCall::Init, caller);
  }
  [[nodiscard]] Status beginTransaction() override { return transact(TransactionCall::Begin, /*caller=*/nullptr); }
  [[nodiscard]] Status sendOffsetsToTransaction(const OffsetMap& offsets, const ConsumerGroupMetadata& group,
                                                const detail::Interruptible* caller = nullptr) override;
  [[nodiscard]] Status commitTransaction(const detail::Interruptible* caller = nullptr) override {
    return transact(TransactionCall::Commit, caller);
  }
  [[nodiscard]] Status abortTransaction(const detail::Interruptible* caller = nullptr) override {
    return transact(TransactionCall::Abort, caller);
  }
  [[nodiscard]] Status close(Millis timeout) override;
  [[nodiscard]] Result<std::vector<PartitionInfo>> partitionsFor(
      std::string_view topic, const detail::Interruptible* caller = nullptr) override;
  [[nodiscard]] Metrics metrics() const override;
  [[nodiscard]] Health health() const override { return healthOf(client_->log()); }
  [[nodiscard]] Status trySend(const detail::BytesRecord& record, SendCallback&& callback) override;
  [[nodiscard]] Result<std::int32_t> tryPartitionCount(std::string_view name) override;
  [[nodiscard]] Status whenWritable(DoneCallback callback) override;
  [[nodiscard]] Status sendOrQueue(const detail::BytesRecord& record, SendCallback&& callback) override;
  [[nodiscard]] Status sendWhenRoom(const detail::BytesRecord& record, SendCallback&& callback) override;
  [[nodiscard]] Status flushAsync(Millis timeout, DoneCallback callback) override;
  [[nodiscard]] Status initTransactionsAsync(DoneCallback callback) override;
  [[nodiscard]] Status sendOffsetsToTransactionAsync(const OffsetMap& offsets, const ConsumerGroupMetadata& group,
                                                     DoneCallback callback) override;
  [[nodiscard]] Status commitTransactionAsync(DoneCallback callback) override;
  [[nodiscard]] Status abortTransactionAsync(DoneCallback callback) override;
  [[nodiscard]] Status closeAsync(Millis timeout, DoneCallback callback) override;
  [[nodiscard]] unsigned transactionNumber() const noexcept override { return accumulator_.transactionNumber(); }

 private:
  using SendMode = detail::SendMode;

  /// The fast path of send(). If the record needs a wait, a new batch or further checks, does nothing and returns a
  /// null queue.
  [[nodiscard]] RecordAccumulator::AppendResult appendToOpen(const detail::BytesRecord& record, SendCallback& callback);
  /// Appends or queues a record, or calls its callback with an error. Otherwise returns WouldBlock, or why the call is
  /// invalid.
  [[nodiscard]] Status sendSlowPath(const detail::BytesRecord& record, SendCallback& callback, SendMode mode);
  /// Returns why a send is invalid.
  [[nodiscard]] Status checkSend(const detail::BytesRecord& record) const;
  /// Schedules the sender, and applies backpressure.
  void afterSlowAppend(const RecordAccumulator::AppendResult& appended, bool mayBlock);
  /// Queues a record that append() has refused with `refusal`, if the mode allows that. Otherwise returns why not.
  [[nodiscard]] Status enqueue(const detail::BytesRecord& record, SendCallback& callback, unsigned transaction,
                               SendMode mode, const Error& refusal);
  [[nodiscard]] bool queuesInCallback(const detail::BytesRecord& record, const Error& refusal);
  /// Fails a record that was neither appended nor queued. If its transaction has ended or a stop has interrupted it,
  /// returns an error instead of calling the callback.
  [[nodiscard]] Status failRecord(const detail::BytesRecord& record, SendCallback& callback, unsigned transaction,
                                  Error refusal);
  /// Returns true if the transaction accepts no more records. Always false without transactional.id.
  [[nodiscard]] bool hasEnded(unsigned transaction) const noexcept {
    return accumulator_.transactionNumber() != transaction;
  }
  [[nodiscard]] std::unique_ptr<TransactionDriver> makeTransactions(Random& random);
  [[nodiscard]] Status transact(TransactionCall call, const detail::Interruptible* caller,
                                std::shared_ptr<const GroupOffsets> offsets = {});
  [[nodiscard]] Status checkTransactional(TransactionCall call) const;
  /// Returns why `call`, such as "send", is refused: this is a forked child, or the producer has failed or is closed.
  [[nodiscard]] Status checkUsable(std::string_view call) const;
  [[nodiscard]] Status checkNotFailed() const {
    return failed_.load(std::memory_order_acquire) ? fail(failure_) : Status();
  }
  /// Completes all pending calls after the client has failed. Runs on the I/O thread.
  void onClientFailure(const Error& error);
  /// Fails the remaining records and stops the I/O thread.
  void end() KLAMM_REQUIRES(closeMutex_);
  /// Fails the remaining records with Closed. Runs on the I/O thread.
  void abortRecords();

  // The calls that never block take the same steps as the others, but wait in LoopWaits and continue on the I/O thread.
  [[nodiscard]] Status sendWithoutBlocking(const detail::BytesRecord& record, SendCallback& callback, SendMode mode);
  /// Sends all records now, and waits for their callbacks.
  void afterRecords(TimePoint deadline, std::function<void(bool isMet)> then);
  [[nodiscard]] Status transactAsync(TransactionCall call, DoneCallback callback,
                                     const std::shared_ptr<const GroupOffsets>& offsets = {});
  void startTransactionCall(TransactionCall call, std::shared_ptr<const GroupOffsets> offsets,
                            const DoneCallback& done);
  void beginClose(Millis timeout);
  [[nodiscard]] Duration lastRequestTimeout() const;
  void closeAfterRecords(TimePoint deadline);

  const OwningProcess owningProcess_;
  const ProducerSettings settings_;
  const Clock& clock_;
  const std::shared_ptr<Partitioner> partitioner_;
  std::atomic<bool> closing_ = false;
  RecordAccumulator accumulator_;
  std::unique_ptr<client::Client> client_;
  Alarm alarm_;                                            ///< for the sender's tick()
  const std::unique_ptr<TransactionDriver> transactions_;  ///< null without transactional.id
  SenderDriver sender_;
  CompressionWorkers workers_;
  BufferWatch bufferWatch_{client_->loop(), accumulator_.pool(), client_->log()};
  net::SpareTimer spareTimer_{client_->loop(), [this] { accumulator_.freeSpares(); }};
  client::StallLog stalls_{client_->log(), {.activity = "send to", .advice = "send() fails after max.block.ms"}};
  LoopWaits waits_;
  TopicLookup topics_;
  RecordAppender appender_;
  QueuedRecordDriver queued_;
  RefusedSends refused_;
  client::PendingCallbacks callbacks_;
  const std::shared_ptr<FutureLink> futures_ =
      std::make_shared<FutureLink>(settings_.logsUnobserved() ? client_->log() : Log(),
                                   settings_.adaptsLinger ? [this] { sender_.deferDrive(); } : std::function<void()>());
  std::uint64_t listener_ = 0;
  std::atomic<bool> failed_ = false;
  bool isClosedByCallback_ = false;  ///< I/O thread only
  Error failure_;                    ///< constant once failed_ is set
  Mutex closeMutex_;                 ///< held during end(), but not while close() waits for records
  bool closed_ KLAMM_GUARDED_BY(closeMutex_) = false;
};

}  // namespace klamm::producer

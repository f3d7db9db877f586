// The producer's public calls, like Java's KafkaProducer. They run on the application's threads. A call from a callback
// runs on the I/O thread, which receives the metadata and the responses, so such a call must not wait for them.
//
// A record is *appended* to a batch of its partition. If it lacks metadata or memory and its thread must not wait, it
// is *queued* by topic, and the I/O thread appends it later. Or it is *refused* with WouldBlock, and the application
// repeats the send after whenWritable(). To *drive* the sender means to let it send what is ready.
//
// Invariants:
// - A send either returns an error and never calls the callback, or succeeds and calls the callback exactly once.
// - A record belongs to the transaction that was open when its send began. It never enters a later one.
// - A transaction does not commit if one of its records has failed.
// - A record does not overtake the queued records of its partition.
// - A forked child neither sends the parent's records nor frees the parent's resources.

#include "producer/application/network_producer.h"

#include <klamm/detail/cancellation.h>
#include <klamm/detail/producer_interceptors.h>
#include <klamm/exceptions.h>

#include <algorithm>
#include <system_error>
#include <thread>
#include <utility>

#include "base/check.h"
#include "base/format.h"
#include "base/interruptible_wait.h"
#include "base/time_limit.h"
#include "client/config/checked_config.h"
#include "client/config/client_config.h"
#include "client/config/config_table.h"
#include "producer/application/metrics.h"

namespace klamm::producer {
namespace {

constexpr int kJavaSendBuffer = 128 * 1024;

/// A forked child shares the parent's sockets and sequences, and its copies of the locks may be held forever.
Error forkedChildError(std::string_view call) {
  return Error(ErrorCode::IllegalState, formatted("cannot {} in a forked child: create a new producer there", call))
      .asFatal();
}

Error closedEarly() { return {ErrorCode::Closed, "the producer was closed before the record was acknowledged"}; }

std::string nextClientId() {
  static std::atomic<int> count = 0;  // as in Java, keeps producers distinct in broker logs and quotas
  return formatted("producer-{}", count.fetch_add(1, std::memory_order_relaxed) + 1);
}

Error flushTimedOut(Millis timeout) {
  return {
      ErrorCode::RequestTimedOut,
      formatted("flush() timed out after {} ms; the producer keeps sending the remaining records", timeout.count())};
}

Status checkOffsets(const OffsetMap& offsets, const ConsumerGroupMetadata& group) {
  // Only a member has a generation, so the coordinator would reject this commit (KIP-447). Java refuses it too.
  if (group.generationId > 0 && group.memberId.empty())
    return fail(ErrorCode::IllegalArgument, "the group metadata has a generation but no member id");
  for (const auto& [partition, offset] : offsets) {
    if (offset.offset >= 0) continue;
    return fail(ErrorCode::IllegalArgument,
                formatted("the offset of {} must be 0 or more, not {}", partition.toString(), offset.offset));
  }
  return {};
}

}  // namespace

NetworkProducer::NetworkProducer(ProducerSettings settings, std::unique_ptr<client::Client> client,
                                 std::shared_ptr<Partitioner> partitioner, const Clock& clock, Random& random)
    : settings_(settings),
      clock_(clock),
      partitioner_(std::move(partitioner)),
      accumulator_(settings_, clock, random),
      client_(std::move(client)),
      alarm_(client_->loop(),
             [this] {
               sender_.tick();
               workers_.serve();  // if another thread is driving, the hook below can only ring again
             }),
      transactions_(makeTransactions(random)),
      sender_(
          accumulator_, client_->network(), client_->metadata(), clock, random, client_->log(),
          [this](TimePoint deadline) { alarm_.ringAt(deadline); }, transactions_.get()),
      workers_(accumulator_.compressor(), settings_, clock, client_->log(), [this] { alarm_.ringAt(clock_.now()); }),
      waits_(client_->loop()),
      topics_(accumulator_, *client_, sender_, stalls_, closing_, clock),
      appender_(accumulator_, *client_, topics_, sender_, alarm_, workers_, partitioner_.get(), clock),
      queued_(accumulator_, *client_, topics_, appender_, sender_, transactions_.get(), bufferWatch_, clock),
      refused_(accumulator_, *client_, topics_, sender_, waits_, bufferWatch_, clock) {
  // Every event ends by driving the sender. It may have finished a flush or freed the memory that a record needs,
  // or have left a batch to the workers.
  sender_.onDriven([this] {
    waits_.recheck();
    queued_.wakeIfQueued();
    if (client_->loop().runsHere())
      workers_.serve();
    else
      workers_.notify();
  });
  sender_.onCompleted([this] { spareTimer_.restart(); });
  accumulator_.queued().onPush([this] { queued_.wake(); });

  // Lingering batches may hold the memory that the blocked thread needs, so send them now.
  accumulator_.onExhausted([this] {
    bufferWatch_.start();
    sender_.driveOrDefer();
  });

  listener_ =
      client_->metadata().addListener([this](const client::Snapshot& snapshot) { sender_.onMetadata(*snapshot); });
  client_->onFailure([this](const Error& error) { onClientFailure(error); });
}

void NetworkProducer::operator delete(NetworkProducer* backend, std::destroying_delete_t) {
  const detail::CancellationGuard noCancel;
  if (!backend->owningProcess_.isCurrent()) return;  // a forked child must leave the parent's resources alone
  const auto end = [backend] {
    backend->~NetworkProducer();
    ::operator delete(backend);
  };

  // The I/O thread cannot join itself. If we are inside one of its callbacks, close the producer on a temporary thread.
  if (!backend->client_->loop().runsHere()) {
    end();
    return;
  }
  try {
    startThread(end).detach();
  } catch (const std::system_error& error) {
    backend->client_->log().error("cannot close a producer that was destroyed in a callback: {}", error.what());
  }
}

NetworkProducer::~NetworkProducer() {
  static_cast<void>(close(std::chrono::duration_cast<Millis>(settings_.deliveryTimeout)));
  // If close() was called from a callback, the I/O thread is still running.
  client_->close();
  futures_->detach();
}

Status NetworkProducer::checkUsable(std::string_view call) const {
  if (!owningProcess_.isCurrent()) return fail(forkedChildError(call));
  if (closing_.load(std::memory_order_acquire))
    return fail(ErrorCode::Closed, formatted("cannot {} after close()", call));
  return checkNotFailed();
}

// ---- records --------------------------------------------------------------------------------------------------------

/// All calls are inlined (gnu::flatten), because about 90% of records take only this path.
[[gnu::flatten]] Status NetworkProducer::send(const detail::BytesRecord& record, SendCallback&& callback) {
  const RecordAccumulator::AppendResult appended = appendToOpen(record, callback);
  if (appended.queue == nullptr) [[unlikely]]
    return sendSlowPath(record, callback, SendMode::Block);
  if (appended.readyNow) [[unlikely]]
    appender_.afterAppend(appended, /*mayBlock=*/true);
  return {};
}

/// Only the slow path tells the future its batch, so that records with a callback do not pay for that.
Status NetworkProducer::sendForFuture(const detail::BytesRecord& record, SendCallback&& callback) {
  record.future->setProducer(futures_);
  return sendSlowPath(record, callback, SendMode::Block);
}

Status NetworkProducer::trySend(const detail::BytesRecord& record, SendCallback&& callback) {
  return sendWithoutBlocking(record, callback, SendMode::Refuse);
}

Status NetworkProducer::sendOrQueue(const detail::BytesRecord& record, SendCallback&& callback) {
  return sendWithoutBlocking(record, callback, SendMode::Queue);
}

Status NetworkProducer::sendWhenRoom(const detail::BytesRecord& record, SendCallback&& callback) {
  return sendWithoutBlocking(record, callback, SendMode::WaitForRoom);
}

Status NetworkProducer::sendWithoutBlocking(const detail::BytesRecord& record, SendCallback& callback, SendMode mode) {
  if (const RecordAccumulator::AppendResult appended = appendToOpen(record, callback); appended.queue != nullptr) {
    if (appended.readyNow) appender_.afterAppend(appended, /*mayBlock=*/false);
    return {};
  }

  Status status = sendSlowPath(record, callback, mode);
  // Tell whenWritable() what to wait for. A record above max.request.size needs no memory, because its next attempt
  // fails as soon as the metadata is there.
  if (errorCodeOf(status) == ErrorCode::WouldBlock) {
    refused_.remember({.topic = std::string(record.topic),
                       .partition = record.partition.value_or(-1),
                       .bytes = appender_.checkSize(record) ? accumulator_.memoryFor(record) : 0,
                       .refusedAt = clock_.now()});
  }
  return status;
}

/// Returns a null queue if the record was not appended and needs the slow path. `readyNow` means that a batch need not
/// linger any more, so afterAppend() must wake the sender.
RecordAccumulator::AppendResult NetworkProducer::appendToOpen(const detail::BytesRecord& record,
                                                              SendCallback& callback) {
  // The slow path calls a custom partitioner and reports every error: a closed producer, a forked child or an invalid
  // argument. It also waits for a topic or a partition that the metadata lacks.
  if (partitioner_ != nullptr || closing_.load(std::memory_order_acquire) || !owningProcess_.isCurrent()) return {};
  if (record.timestamp && *record.timestamp < 0) return {};

  Topic* topic = accumulator_.topics().find(record.topic);
  const PartitionTable* table = topic != nullptr ? topic->currentTable.load(std::memory_order_acquire) : nullptr;
  if (table == nullptr) return {};

  std::int32_t partition = -1;
  if (record.partition) {
    partition = *record.partition;
    if (partition < 0 || static_cast<std::size_t>(partition) >= table->queues.size()) return {};
  } else {
    partition = builtInPartition(settings_.keyPartitioner, record.key, *table);
  }
  return accumulator_.appendToOpen(*topic, partition, record, callback);
}

[[gnu::noinline]] Status NetworkProducer::sendSlowPath(const detail::BytesRecord& record, SendCallback& callback,
                                                       SendMode mode) {
  // Read this before checkSend(). Otherwise the transaction could end in between, and the record would join the next.
  const unsigned transaction = record.transaction.value_or(transactionNumber());
  KLAMM_TRY(checkSend(record));

  const bool mayBlock = mode == SendMode::Block;
  const Result<RecordAccumulator::AppendResult> appended = appender_.append(record, callback, transaction, mayBlock);
  if (appended) {
    afterSlowAppend(*appended, mayBlock);
    return {};
  }

  // The record is in no batch. If it only has to wait, it may be queued, and enqueue() then returns no error.
  Status queued = enqueue(record, callback, transaction, mode, appended.error());
  if (queued) return {};

  // WouldBlock asks the application to repeat the send. After the end of the transaction, that would put the record
  // into the next one, so the send fails instead. Without transactional.id, hasEnded() is always false.
  if (errorCodeOf(queued) == ErrorCode::WouldBlock && !hasEnded(transaction)) return queued;
  return failRecord(record, callback, transaction, std::move(queued).error());
}

Status NetworkProducer::checkSend(const detail::BytesRecord& record) const {
  KLAMM_TRY(checkUsable("send"));
  if (record.partition && *record.partition < 0)
    return fail(ErrorCode::IllegalArgument, formatted("the partition must be 0 or more, not {}", *record.partition));
  if (record.timestamp && *record.timestamp < 0)
    return fail(ErrorCode::IllegalArgument, formatted("the timestamp must be 0 or more, not {}", *record.timestamp));
  // A transactional producer may send only inside an open transaction.
  if (transactions_ != nullptr && !accumulator_.acceptsRecords()) return fail(transactions_->sendError());
  return {};
}

void NetworkProducer::afterSlowAppend(const RecordAccumulator::AppendResult& appended, bool mayBlock) {
  // A new batch needs the linger timer, and a ready one needs the sender. Any other batch is scheduled already.
  if (appended.newBatch || appended.readyNow) appender_.afterAppend(appended, mayBlock);

  // A thread that takes more memory while a batch is ready to send may be outpacing the broker. Only send() may block.
  // `grew` means that a batch which has reached batch.size took more memory.
  const bool isFillingBatches = appended.grew || (appended.newBatch && appended.readyNow);
  if (isFillingBatches && mayBlock) appender_.applyBackpressure(appended);
}

/// Returns true if a send() in a callback should queue its record instead of failing it. Only the I/O thread empties
/// the queues and receives metadata, so a callback cannot wait for either, as another thread would.
bool NetworkProducer::queuesInCallback(const detail::BytesRecord& record, const Error& refusal) {
  const Topic* topic = accumulator_.topics().find(record.topic);
  if (topic == nullptr || !client_->loop().runsHere()) return false;
  // The record may only have had to wait for the topic's queued records. If there are none, the buffer is full.
  if (refusal.code() == ErrorCode::BufferExhausted) return topic->queuedRecordsGoFirst(topic->partitionCount());
  // The metadata is missing. If the producer knew this partition before, it has only forgotten an idle topic, such as a
  // dead-letter topic. The application has done nothing wrong, so its record must not fail.
  return refusal.code() == ErrorCode::RequestTimedOut &&
         std::cmp_less(record.partition.value_or(0), topic->partitionCount());
}

Status NetworkProducer::enqueue(const detail::BytesRecord& record, SendCallback& callback, unsigned transaction,
                                SendMode mode, const Error& refusal) {
  // Waiting cures only a lack of metadata or memory. A send() outside a callback has waited for max.block.ms already.
  const bool couldWait =
      mode == SendMode::Block ? queuesInCallback(record, refusal) : refusal.code() == ErrorCode::WouldBlock;
  if (!couldWait) return fail(refusal);

  // trySend() queues nothing. If the broker has denied the topic since the last attempt, report that. Otherwise an
  // application that repeats the call would get WouldBlock forever.
  if (mode == SendMode::Refuse) {
    const Error denial = refused_.takeDenial(record.topic);
    return fail(denial ? denial : refusal);
  }

  Topic& topic = accumulator_.topics().findOrAdd(record.topic);
  Status queued = appender_.checkSize(record);
  if (queued) queued = accumulator_.enqueue(topic, record, callback, transaction, mode == SendMode::WaitForRoom);
  if (queued) return {};
  // send() never reports WouldBlock. If the queues are full, the record fails with its first error.
  return mode == SendMode::Block && errorCodeOf(queued) == ErrorCode::WouldBlock ? fail(refusal) : queued;
}

Status NetworkProducer::failRecord(const detail::BytesRecord& record, SendCallback& callback, unsigned transaction,
                                   Error refusal) {
  // If the client has failed, the refusal is only a consequence. Report the cause.
  Error error = checkNotFailed().error_or(std::move(refusal));

  if (transactions_ != nullptr) {
    // send() may have blocked for a long time. If the transaction has ended meanwhile, this record belongs to none.
    const std::optional<Error> inTransaction = transactions_->onSendFailed(error, transaction);
    // The refused record may have counted as outstanding for a moment. A commit that saw this would wait forever,
    // because no response follows.
    appender_.driveWithoutBlocking();
    if (!inTransaction) return fail(transactions_->sendError());
    error = *inTransaction;
  }

  // A stop needs no outage. If send() returned normally, a consumer's loop would go on and commit the record's input.
  if (error.code() == ErrorCode::Wakeup) return fail(std::move(error));
  appender_.reportFailure(record, callback, error);
  return {};
}

Status NetworkProducer::whenWritable(DoneCallback callback) {
  KLAMM_TRY(checkUsable("wait for room to send"));
  const RefusedSend refused = refused_.take();
  const TimePoint deadline = clock_.now() + settings_.maxBlock;

  return callbacks_.track(std::move(callback), client_->log(), [&](const DoneCallback& done) {
    const DoneCallback report = [this, done](const Error& error) {
      if (error) appender_.countFailure();  // where send() would have failed the record
      done(error);
    };
    const auto start = [=, this](bool) {
      // If this thread has no refused send, there is nothing to wait for.
      if (refused.topic.empty())
        done({});
      else
        refused_.whenSatisfied(refused, deadline, report);
    };
    waits_.add({.condition = [] { return true; }, .deadline = deadline, .then = start});  // moves to the I/O thread
  });
}

// ---- metadata and metrics -------------------------------------------------------------------------------------------

Result<std::vector<PartitionInfo>> NetworkProducer::partitionsFor(std::string_view topic,
                                                                  const detail::Interruptible* caller) {
  KLAMM_TRY(checkUsable("look up partitions"));
  return topics_.partitionsFor(topic, caller);
}

Result<std::int32_t> NetworkProducer::tryPartitionCount(std::string_view name) {
  KLAMM_TRY(checkUsable("look up partitions"));
  if (name.empty()) return fail(ErrorCode::InvalidTopicException, "the topic's name is empty");

  TimePoint deadline = RecordAccumulator::kNeverWait;
  const Result<Topic*> topic = topics_.usableTopic({.topic = name}, deadline);
  if (!topic && topic.error().code() != ErrorCode::WouldBlock) return fail(topic.error());
  if (topic) {
    topics_.touch(**topic);
    return static_cast<std::int32_t>((*topic)->partitionCount());
  }

  // The lookup goes on in the background, and whenWritable() waits for it.
  refused_.remember({.topic = std::string(name), .refusedAt = clock_.now()});
  return fail(ErrorCode::WouldBlock, formatted("the metadata of topic '{}' has not arrived yet", name));
}

Metrics NetworkProducer::metrics() const {
  if (!owningProcess_.isCurrent()) throwError(forkedChildError("read metrics"));
  SendReport report = sender_.metrics();
  report.total.errors += appender_.unbatchedErrors();
  return producerMetrics(report, accumulator_, *client_, clock_);
}

// ---- transactions ---------------------------------------------------------------------------------------------------

std::unique_ptr<TransactionDriver> NetworkProducer::makeTransactions(Random& random) {
  if (!settings_.transactionalId) return nullptr;
  const auto drive = [this] {
    // On the I/O thread, a lack of memory fails the whole client. On another thread it must not throw, because the
    // transaction call has begun and would never end.
    if (client_->loop().runsHere())
      sender_.drive();
    else
      sender_.driveOrDefer();
  };
  return std::make_unique<TransactionDriver>(accumulator_, client_->network(), client_->coordinators(), clock_, random,
                                             drive, client_->log());
}

Status NetworkProducer::checkTransactional(TransactionCall call) const {
  KLAMM_TRY(checkUsable(nameOf(call)));
  if (transactions_ != nullptr) return {};
  return fail(ErrorCode::IllegalState, formatted("cannot {} without transactional.id", nameOf(call)));
}

Status NetworkProducer::transact(TransactionCall call, const detail::Interruptible* caller,
                                 std::shared_ptr<const GroupOffsets> offsets) {
  KLAMM_TRY(checkTransactional(call));
  // A callback would block the thread that must receive the coordinator's response. Only Begin needs no response.
  if (client_->loop().runsHere() && call != TransactionCall::Begin)
    return fail(ErrorCode::IllegalState, formatted("cannot {} from a callback", nameOf(call)));
  return transactions_->call(call, std::move(offsets), caller);
}

Status NetworkProducer::sendOffsetsToTransaction(const OffsetMap& offsets, const ConsumerGroupMetadata& group,
                                                 const detail::Interruptible* caller) {
  KLAMM_TRY(checkOffsets(offsets, group));
  return transact(TransactionCall::SendOffsets, caller,
                  std::make_shared<const GroupOffsets>(GroupOffsets{offsets, group}));
}

Status NetworkProducer::initTransactionsAsync(DoneCallback callback) {
  return transactAsync(TransactionCall::Init, std::move(callback));
}

Status NetworkProducer::sendOffsetsToTransactionAsync(const OffsetMap& offsets, const ConsumerGroupMetadata& group,
                                                      DoneCallback callback) {
  KLAMM_TRY(checkOffsets(offsets, group));
  return transactAsync(TransactionCall::SendOffsets, std::move(callback),
                       std::make_shared<const GroupOffsets>(GroupOffsets{offsets, group}));
}

Status NetworkProducer::commitTransactionAsync(DoneCallback callback) {
  return transactAsync(TransactionCall::Commit, std::move(callback));
}

Status NetworkProducer::abortTransactionAsync(DoneCallback callback) {
  return transactAsync(TransactionCall::Abort, std::move(callback));
}

Status NetworkProducer::transactAsync(TransactionCall call, DoneCallback callback,
                                      const std::shared_ptr<const GroupOffsets>& offsets) {
  KLAMM_TRY(checkTransactional(call));
  return callbacks_.track(std::move(callback), client_->log(),
                          [&](const DoneCallback& done) { startTransactionCall(call, offsets, done); });
}

void NetworkProducer::startTransactionCall(TransactionCall call, std::shared_ptr<const GroupOffsets> offsets,
                                           const DoneCallback& done) {
  // The result is known at once if the call is refused, has nothing to do, or repeats one that has finished since.
  if (const std::optional<Status> result = transactions_->beginCall(call, std::move(offsets))) {
    done(result->error_or({}));
    return;
  }

  appender_.driveWithoutBlocking();
  try {
    // `then` also runs at the deadline. endCall() returns a timeout if there is still no result.
    waits_.add({.condition = [this] { return transactions_->hasResult(); },
                .deadline = clock_.now() + settings_.maxBlock,
                .then = [this, call, done](bool) { done(transactions_->endCall(call).error_or({})); }});
  } catch (const std::bad_alloc&) {  // as after a timeout, the application repeats the call
    done(transactions_->endCall(call).error_or({}));
  }
}

// ---- flush and close ------------------------------------------------------------------------------------------------

Status NetworkProducer::flush(Millis timeout, const detail::Interruptible* caller) {
  if (!owningProcess_.isCurrent()) return fail(forkedChildError("flush"));
  // flush() waits for all callbacks, so inside one it would wait for itself.
  if (client_->loop().runsHere()) return fail(ErrorCode::IllegalState, "cannot call flush() from a callback");

  const TimePoint deadline = timeout == Millis::max() ? TimePoint::max() : after(clock_.now(), timeout);
  const RecordAccumulator::LingerSuspension noLinger(accumulator_);
  // Wait only for the records that exist now. Otherwise a thread that keeps sending would block the flush forever.
  const std::uint64_t next = accumulator_.outstanding().nextGeneration();
  sender_.driveOrDefer();
  // The wait also ends if the client fails, and that must not look like a successful flush.
  if (accumulator_.outstanding().waitForOlderThan(next, deadline, caller)) return checkNotFailed();
  return fail(isInterrupted(caller) ? detail::stoppedError() : flushTimedOut(timeout));
}

Status NetworkProducer::flushAsync(Millis timeout, DoneCallback callback) {
  KLAMM_TRY(checkUsable("flush"));
  return callbacks_.track(std::move(callback), client_->log(), [&](const DoneCallback& done) {
    afterRecords(after(clock_.now(), timeout), [=](bool isMet) { done(isMet ? Error() : flushTimedOut(timeout)); });
  });
}

void NetworkProducer::afterRecords(TimePoint deadline, std::function<void(bool)> then) {
  const auto noLinger = std::make_shared<RecordAccumulator::LingerSuspension>(accumulator_);
  OutstandingWork& records = accumulator_.outstanding();
  const std::uint64_t next = records.nextGeneration();
  // The condition holds `noLinger`, so that no batch lingers until the wait ends.
  waits_.add({.condition = [&records, noLinger, next] { return records.hasFinished(next); },
              .deadline = deadline,
              .then = std::move(then)});
  appender_.driveWithoutBlocking();
}

void NetworkProducer::beginClose(Millis timeout) {
  closing_.store(true, std::memory_order_release);
  reportEnd(client_->log(), "the producer is closed");
  // Fail the sends that wait for memory. Their records are in no batch yet, so close() would not wait for them.
  accumulator_.pool().endWaits();

  // The sender runs right after a callback, before the records are failed. A callback that closes the producer after an
  // error must be able to rely on no later record being sent. close() in a callback calls this again with a timeout
  // of 0. Only closeAsync() with a longer one lets the records go on.
  if (timeout == Millis(0) && client_->loop().runsHere()) sender_.stop(closedEarly());
}

/// Limits what close() does after the records, so that an unreachable broker does not block it for its whole timeout.
/// An abort may be given up, because the coordinator aborts by itself. A commit can succeed until its transaction
/// expires, so it gets that long.
Duration NetworkProducer::lastRequestTimeout() const {
  const bool commits = transactions_ != nullptr && transactions_->isCommitting();
  return commits ? std::max<Duration>(settings_.requestTimeout, settings_.transactionTimeout)
                 : settings_.requestTimeout;
}

Status NetworkProducer::close(Millis timeout) {
  const detail::CancellationGuard noCancel;
  if (!owningProcess_.isCurrent()) return {};  // an exiting child must not send its parent's records
  beginClose(timeout);

  // A callback cannot wait for the records, so its timeout becomes 0, as in Java. The callback of each record that then
  // fails may call close() again, and only the first call needs to act.
  if (client_->loop().runsHere()) {
    if (isClosedByCallback_) return {};
    isClosedByCallback_ = true;
    return closeAsync(Millis(0), {});
  }

  {
    const MutexLock lock(closeMutex_);
    // The I/O thread has stopped, so nothing below could make progress.
    if (closed_) return {};
  }

  // Send the remaining records.
  accumulator_.suspendLinger();
  const TimePoint deadline = after(clock_.now(), timeout);
  const std::uint64_t next = accumulator_.outstanding().nextGeneration();
  sender_.driveOrDefer();
  // Wait without the lock, so that the shortest timeout among concurrent close() calls ends the wait for all.
  accumulator_.outstanding().waitForOlderThan(next, deadline);

  // End the transaction, so that read_committed consumers need not wait for its timeout. With acks=0, wait until each
  // broker has responded to a last request, because closing earlier could drop records that it has not read.
  const TimePoint lastDeadline = std::min(deadline, clock_.now() + lastRequestTimeout());
  if (transactions_ != nullptr) transactions_->close(lastDeadline);
  sender_.sendLastRequests(lastDeadline);
  const std::uint64_t afterRequests = sender_.lastRequests().nextGeneration();
  sender_.lastRequests().waitForOlderThan(afterRequests, lastDeadline);

  // Several threads may be closing, and only the first to get here stops the producer.
  const MutexLock lock(closeMutex_);
  if (!std::exchange(closed_, true)) end();
  return {};
}

Status NetworkProducer::closeAsync(Millis timeout, DoneCallback callback) {
  const detail::CancellationGuard noCancel;
  if (!owningProcess_.isCurrent()) return checkUsable("close the producer");

  const DoneCallback closed = [callback = std::move(callback)](const Error&) {
    if (callback) callback({});  // however the producer ends, it is closed
  };
  beginClose(timeout);

  // The callback stays pending until the last step of any close fails all pending callbacks. If that has happened
  // already, track() refuses it, and the producer is closed.
  const TimePoint deadline = after(clock_.now(), timeout);
  const Status tracked = callbacks_.track(closed, client_->log(), [&](const DoneCallback&) {
    afterRecords(deadline, [this, deadline](bool) { closeAfterRecords(deadline); });
  });
  if (!tracked) closed(tracked.error());
  return {};
}

/// The steps of close() that follow the wait for the records, on the I/O thread. That thread keeps running until
/// close() is called from another thread, or the producer is destroyed.
void NetworkProducer::closeAfterRecords(TimePoint deadline) {
  KLAMM_CHECK(closing_);
  const auto finish = [this](bool) {
    if (transactions_ != nullptr) transactions_->failPermanently(ErrorCode::Closed);
    accumulator_.close();
    abortRecords();
    client_->metadata().shutDown(ErrorCode::Closed);  // other threads may be waiting in send()
    afterRecords(TimePoint::max(), [this](bool) { callbacks_.failAll(ErrorCode::Closed); });
  };

  // Only acks=0 has last requests, which show that the brokers have read all records. Such a producer has no
  // transaction to end.
  deadline = std::min(deadline, clock_.now() + lastRequestTimeout());
  sender_.sendLastRequests(deadline);
  if (!sender_.lastRequests().empty()) {
    waits_.add({.condition = [this] { return sender_.lastRequests().empty(); }, .deadline = deadline, .then = finish});
    return;
  }

  // End the transaction, if there is time left. Otherwise the coordinator aborts it after transaction.timeout.ms.
  if (transactions_ == nullptr || clock_.now() >= deadline) {
    finish(false);
    return;
  }
  transactions_->beginClose();
  waits_.add({.condition = [this] { return !transactions_->inTransaction(); }, .deadline = deadline, .then = finish});
  sender_.drive();
}

void NetworkProducer::onClientFailure(const Error& error) {
  failure_ = error;
  failed_.store(true, std::memory_order_release);

  // End the transaction first, so that no commit follows a lost record.
  if (transactions_ != nullptr) transactions_->failPermanently(error);
  accumulator_.close();
  sender_.failRemaining(error);
  queued_.dropAll(error);
  // The I/O thread has stopped in the middle of its work, so flush() and close() might otherwise wait forever.
  accumulator_.outstanding().abandon();
  callbacks_.failAll(error);
}

void NetworkProducer::abortRecords() {
  KLAMM_CHECK(accumulator_.closed());  // a record that was added later would never get its callback
  if (!accumulator_.outstanding().empty())
    client_->log().warn("closing the producer with unacknowledged records, which will fail");
  const Error error = closedEarly();
  sender_.abort(error);
  queued_.dropAll(error);
  waits_.recheck();
}

void NetworkProducer::end() {
  accumulator_.close();

  // Abort even if nothing is queued, because a concurrent send() may be adding a record.
  client_->loop().post([this] { abortRecords(); });
  const std::uint64_t next = accumulator_.outstanding().nextGeneration();
  accumulator_.outstanding().waitForOlderThan(next, TimePoint::max());

  // All records have had their callbacks. Now end the asynchronous calls, such as flushAsync().
  client_->loop().post([this] {
    waits_.run();  // a commit must report that its outcome is unknown
    callbacks_.failAll(ErrorCode::Closed);
  });

  client_->metadata().removeListener(listener_);
  client_->close();
  workers_.stop();
}

}  // namespace klamm::producer

namespace klamm::detail {

/// The interceptors call this. They give each record a callback, so the producer cannot see that the application has
/// passed none.
void logUnobservedFailure(const Config& config, std::string_view topic, const Error& error,
                          std::atomic<bool>& logged) noexcept {
  try {
    // Only the first failure is logged. In a transaction none is, because the commit reports it. Testing `logged`
    // here only saves work, because the callee tests and sets it.
    if (logged || config.has(config::transactionalId.name)) return;
    producer::logUnobservedFailure(client::logOf(config), topic, error, logged);
  } catch (...) {  // copying the sink failed, so the line is dropped
  }
}

Result<std::unique_ptr<ProducerBackend>> makeProducerBackend(const Config& config,
                                                             std::shared_ptr<Partitioner> partitioner) {
  const CancellationGuard noCancel;
  client::CheckedConfig checked(config, ClientKind::Producer);
  auto settings = producer::producerSettings(checked.config(), client::logOf(config));
  checked.add(settings);
  // Java's default for client.id. If `settings` is an error, it is reported below with those of the client's settings.
  const std::string clientId =
      settings && settings->transactionalId ? "producer-" + *settings->transactionalId : producer::nextClientId();
  auto common = client::clientSettings(checked.config(), ClientKind::Producer, clientId);
  checked.add(common);
  KLAMM_TRY(checked.status());

  // The sender limits Produce requests. Leave spare slots so that they do not block metadata requests.
  common->maxInFlight = settings->maxInFlight + 2;
  // Without responses, only a full socket slows the producer down. The kernel would buffer megabytes, and sending them
  // could take longer than a request's timeout or a SASL session.
  if (settings->acks == Acks::None) common->maxUnsent = producer::kJavaSendBuffer;
  // A partitioner that the application passes takes precedence over partitioner.class.
  if (partitioner == nullptr && settings->roundRobin) partitioner = std::make_shared<RoundRobinPartitioner>();

  const Log log = client::logOf(config, common->clientId);
  auto client = client::Client::start(*std::move(common), log);
  if (!client) return fail(client.error());
  return std::make_unique<producer::NetworkProducer>(*settings, *std::move(client), std::move(partitioner),
                                                     systemClock(), systemRandom());
}

}  // namespace klamm::detail

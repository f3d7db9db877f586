#include "producer/application/network_producer.h"

#include <fmt/format.h>
#include <klamm/detail/cancellation.h>
#include <klamm/detail/producer_interceptors.h>
#include <klamm/detail/thread_spare.h>
#include <klamm/exceptions.h>

#include <algorithm>
#include <system_error>
#include <thread>
#include <utility>

#include "base/murmur2.h"
#include "base/time_limit.h"
#include "client/config/checked_config.h"
#include "client/config/client_config.h"
#include "client/config/config_table.h"
#include "client/errors/cause.h"

namespace klamm::producer {
namespace {

/// How often to mark a topic as in use. metadata.max.idle.ms is at least 5 s.
constexpr std::int64_t kTouchMillis = 1000;

constexpr int kJavaSendBuffer = 128 * 1024;

/// Enough buffered data to keep a nearby broker busy while mostly staying in the CPU caches.
constexpr std::int64_t kBackpressureBytes = std::int64_t{4} * 1024 * 1024;

/// Returns how much buffered data makes send() wait for a busy broker. Grown batches need enough to fill each broker's
/// requests twice: once in flight and once queued.
std::int64_t backpressureBytes(const ProducerSettings& settings, std::size_t brokers) noexcept {
  const std::size_t grown =
      settings.growsBatches() ? 2 * brokers * std::min<std::size_t>(settings.maxInFlight, 64) * settings.maxBatchSize()
                              : 0;
  return std::max(kBackpressureBytes, static_cast<std::int64_t>(std::min(grown, settings.bufferMemory / 4 * 3)));
}

/// Returns -1 for the sticky partition, which the accumulator chooses. Kafka's default needs no further call.
std::int32_t builtInPartition(KeyPartitioner partitioner, const std::optional<BytesView>& key,
                              const PartitionTable& table) noexcept {
  if (partitioner != KeyPartitioner::Murmur2Random) [[unlikely]]
    return partitionOfKey(partitioner, key, table.queues.size());
  return key ? toPositive(murmur2(*key)) % static_cast<std::int32_t>(table.queues.size()) : -1;
}

/// Metadata arrives on the I/O thread, so a callback cannot wait for it.
Error cannotWaitFor(std::string_view topic) {
  return {
      ErrorCode::RequestTimedOut,
      fmt::format("cannot wait for the metadata of topic '{}' in a callback; call partitionsFor() beforehand", topic)};
}

/// A forked child shares the parent's sockets and sequences, and its copies of the locks may be held forever.
Error forkedChildError(std::string_view call) {
  return Error(ErrorCode::IllegalState,
               fmt::format("cannot call {} in a forked child: create a new producer there", call))
      .asFatal();
}

Error closedEarly() { return {ErrorCode::Closed, "the producer was closed before the record was acknowledged"}; }

std::string nextClientId() {
  static std::atomic<int> count = 0;  // as in Java, keeps producers distinct in broker logs and quotas
  return fmt::format("producer-{}", count.fetch_add(1, std::memory_order_relaxed) + 1);
}

}  // namespace

NetworkProducer::NetworkProducer(ProducerSettings settings, std::unique_ptr<client::Client> client,
                                 std::shared_ptr<Partitioner> partitioner, const Clock& clock, Random& random)
    : settings_(settings),
      clock_(clock),
      partitioner_(std::move(partitioner)),
      sendsOnCaller_(settings.compression.type == compress::CompressionType::None),
      accumulator_(settings_, clock, random),
      client_(std::move(client)),
      alarm_(client_->loop(), [this] { sender_.tick(); }),
      transactions_(makeTransactions(random)),
      sender_(
          accumulator_, client_->network(), client_->metadata(), clock, random, client_->log(),
          [this](TimePoint when) { alarm_.ringAt(when); }, transactions_.get()),
      queuedAlarm_(client_->loop(), [this] { appendQueued(); }),
      waits_(client_->loop()) {
  sender_.onDriven([this] {
    waits_.recheck();
    wakeQueued();
  });
  sender_.onCompleted([this] { spareTimer_.restart(); });
  accumulator_.queued().onPush([this] { queuedAlarm_.ringAt(clock_.now()); });
  accumulator_.onExhausted([this] {
    bufferWatch_.start();
    driveOrDefer();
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

/// All calls are inlined (gnu::flatten), because about 90% of records take only this path.
[[gnu::flatten]] Error NetworkProducer::send(const detail::BytesRecord& record, SendCallback&& callback) {
  const RecordAccumulator::AppendResult appended = appendToOpen(record, callback);
  if (appended.queue == nullptr) [[unlikely]]
    return sendSlowPath(record, callback, SendMode::Block);
  if (appended.readyNow) [[unlikely]]
    afterAppend(appended);
  return {};
}

/// Only the slow path tells the future its batch, so that records with a callback do not pay for that.
Error NetworkProducer::sendForFuture(const detail::BytesRecord& record, SendCallback&& callback) {
  record.future->setProducer(futures_);
  return sendSlowPath(record, callback, SendMode::Block);
}

RecordAccumulator::AppendResult NetworkProducer::appendToOpen(const detail::BytesRecord& record,
                                                              SendCallback& callback) {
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

[[gnu::noinline]] Error NetworkProducer::sendSlowPath(const detail::BytesRecord& record, SendCallback& callback,
                                                      SendMode mode) {
  const unsigned pauses = accumulator_.pauseCount();
  if (Error error = checkSend(record)) return error;
  return admit(record, callback, pauses, mode);
}

Error NetworkProducer::checkSend(const detail::BytesRecord& record) const {
  if (Error error = checkUsable("send()")) return error;
  if (record.partition && *record.partition < 0)
    return {ErrorCode::IllegalArgument, fmt::format("the partition must be 0 or more, not {}", *record.partition)};
  if (record.timestamp && *record.timestamp < 0)
    return {ErrorCode::IllegalArgument, fmt::format("the timestamp must be 0 or more, not {}", *record.timestamp)};
  if (transactions_ != nullptr && !accumulator_.acceptsRecords()) return transactions_->sendError();
  return {};
}

Error NetworkProducer::admit(const detail::BytesRecord& record, SendCallback& callback, unsigned pauses,
                             SendMode mode) {
  const bool mayBlock = mode == SendMode::Block;
  const Result<RecordAccumulator::AppendResult> appended = append(record, callback, pauses, mayBlock);
  if (appended) {
    if (appended->newBatch || appended->readyNow) afterAppend(*appended);
    const bool isFilling = appended->grew || (appended->newBatch && appended->readyNow);
    if (isFilling && sendsOnCaller_ && mayBlock) applyBackpressure(*appended->queue);
    return {};
  }
  Error refusal = enqueue(record, callback, pauses, mode, appended.error());
  if (!refusal || (refusal.code() == ErrorCode::WouldBlock && accumulator_.pauseCount() == pauses)) return refusal;
  Error error = failure();
  if (!error) error = std::move(refusal);
  if (transactions_ != nullptr) {
    const bool paused = accumulator_.pauseCount() != pauses;
    const bool isClosing = error.code() == ErrorCode::Closed;  // close() must still be able to abort
    if (!paused && !isClosing && transactions_->onRecordFailed(error, false)) error = error.asFatal();
    driveOrDefer();  // a commit may have counted the batch that was refused
    if (paused) return transactions_->sendError();
  }
  reportFailure(record, callback, error);
  return {};
}

/// Only the I/O thread empties the queues and receives metadata. So a send() in a callback can wait neither for its
/// turn, nor for a topic that the producer has forgotten since the application looked it up.
bool NetworkProducer::queuesInCallback(const detail::BytesRecord& record, const Error& refusal) {
  const Topic* topic = accumulator_.topics().find(record.topic);
  if (topic == nullptr || !client_->loop().runsHere()) return false;
  if (refusal.code() == ErrorCode::BufferExhausted) return topic->isHeld(topic->partitionCount());
  return refusal.code() == ErrorCode::RequestTimedOut &&
         std::cmp_less(record.partition.value_or(0), topic->partitionCount());
}

Error NetworkProducer::enqueue(const detail::BytesRecord& record, SendCallback& callback, unsigned pauses,
                               SendMode mode, const Error& refusal) {
  if (mode == SendMode::Block ? !queuesInCallback(record, refusal) : refusal.code() != ErrorCode::WouldBlock)
    return refusal;
  if (mode == SendMode::Refuse) {
    const Error denial = takeDenial(record.topic);
    return denial ? denial : refusal;
  }
  Topic& topic = accumulator_.topics().findOrAdd(record.topic);
  Status queued = checkSize(record);
  if (queued) queued = accumulator_.enqueue(topic, record, callback, pauses, mode == SendMode::WaitForRoom);
  if (queued) return {};
  return mode == SendMode::Block && queued.error().code() == ErrorCode::WouldBlock ? refusal : queued.error();
}

void NetworkProducer::reportFailure(const detail::BytesRecord& record, SendCallback& callback, const Error& error) {
  const detail::CancellationGuard noCancel;
  if (error.code() != kDroppedRecord) ++unbatchedErrors_;
  if (!callback) {
    sender_.reportUnobserved(record.topic, error);
    return;
  }
  const Topic* topic = accumulator_.topics().find(record.topic);
  callback({.topic = topic != nullptr ? std::string_view(topic->name) : record.topic,
            .partition = record.partition.value_or(-1)},
           error);
}

Error NetworkProducer::checkUsable(std::string_view call) const {
  if (!owningProcess_.isCurrent()) return forkedChildError(call);
  if (closing_.load(std::memory_order_acquire))
    return {ErrorCode::Closed, fmt::format("cannot call {} after close()", call)};
  return failure();
}

Result<RecordAccumulator::AppendResult> NetworkProducer::append(const detail::BytesRecord& record,
                                                                SendCallback& callback, unsigned pauses, bool mayBlock,
                                                                const QueuedRecord* queued) {
  if (record.topic.empty()) return fail(ErrorCode::InvalidTopicException, "the record has no topic");
  TimePoint deadline = RecordAccumulator::kNoDeadlineYet;   // read the clock only if we have to wait
  if (client_->loop().runsHere()) deadline = clock_.now();  // only this thread frees memory, so it must not wait
  if (!mayBlock) deadline = RecordAccumulator::kNeverWait;
  KLAMM_TRY_ASSIGN(Topic * topic, usableTopic(record, deadline));
  KLAMM_TRY(checkSize(record));
  KLAMM_TRY_ASSIGN(const std::int32_t partition, choosePartition(*topic, record));
  return accumulator_.append(*topic, partition, record, callback, deadline, pauses, queued);
}

Result<Topic*> NetworkProducer::usableTopic(const detail::BytesRecord& record, TimePoint& deadline) {
  Topic* topic = accumulator_.topics().find(record.topic);
  if (topic != nullptr) [[likely]] {
    const PartitionTable* table = topic->currentTable.load(std::memory_order_acquire);
    if (table != nullptr && (!record.partition || static_cast<std::size_t>(*record.partition) < table->queues.size()))
      return topic;
  }
  if (deadline == RecordAccumulator::kNoDeadlineYet) deadline = clock_.now() + settings_.maxBlock;
  return awaitTopic(record.topic, record.partition.value_or(-1), deadline);
}

Result<Topic*> NetworkProducer::findTopic(std::string_view name, std::int32_t partition,
                                          const client::ClusterSnapshot& snapshot, TimePoint since) {
  Topic& topic = accumulator_.topics().findOrAdd(name);
  client_->metadata().touch(name);  // after every update, since max.block.ms may exceed metadata.max.idle.ms
  sender_.applyTopic(topic, snapshot);
  const PartitionTable* table = topic.currentTable.load(std::memory_order_acquire);
  if (table != nullptr && partition < static_cast<std::int32_t>(table->queues.size())) return &topic;
  const client::TopicMetadata* known = snapshot.topic(name);
  const ErrorCode error = known != nullptr ? known->error : ErrorCode::None;
  if (error == ErrorCode::TopicAuthorizationFailed) {
    client_->metadata().requestUpdate("a record's topic was denied");
    if (known->receivedAt <= since) return nullptr;  // the permission may have come since then
  }
  if (client::refusesTopic(error)) return fail(client::topicError(error, name));
  if (known != nullptr && error == ErrorCode::None && partition >= 0)
    partitionLog_.fail(client::StallLog::Subject(name, partition), ErrorCode::UnknownTopicOrPartition, clock_.now());
  if (known != nullptr) client_->metadata().requestUpdate("a record's topic or partition is unknown");
  return nullptr;
}

Result<Topic*> NetworkProducer::awaitTopic(std::string_view name, std::int32_t partition, TimePoint deadline) {
  client::Metadata& metadata = client_->metadata();
  client::Snapshot snapshot = metadata.snapshot();
  TimePoint since = client_->loop().runsHere() ? TimePoint::min() : clock_.now();  // a callback cannot ask again
  if (deadline == RecordAccumulator::kNeverWait) since = TimePoint::max();         // a later attempt hears of a denial
  for (;;) {
    if (Result<Topic*> topic = findTopic(name, partition, *snapshot, since); !topic || *topic != nullptr) return topic;
    if (deadline == RecordAccumulator::kNeverWait)
      return fail(ErrorCode::WouldBlock, fmt::format("the metadata of topic '{}' has not arrived yet", name));
    if (client_->loop().runsHere()) return fail(cannotWaitFor(name));
    Result<client::Snapshot> next = client::awaitUpdate(metadata, snapshot->version, deadline);
    if (closing_.load(std::memory_order_acquire))
      return fail(ErrorCode::Closed, "the producer was closed while the call waited for metadata");
    if (next) {
      snapshot = *std::move(next);
      continue;
    }
    if (next.error().code() != ErrorCode::RequestTimedOut) return fail(std::move(next).error());
    return fail(ErrorCode::RequestTimedOut, describeMissingTopic(name, partition, next.error()));
  }
}

std::string NetworkProducer::describeMissingTopic(std::string_view name, std::int32_t partition, const Error& wait) {
  const PartitionTable* table = accumulator_.topics().findOrAdd(name).currentTable.load(std::memory_order_acquire);
  const auto waited = std::chrono::duration_cast<Millis>(settings_.maxBlock).count();
  const client::Snapshot snapshot = client_->metadata().snapshot();
  const client::TopicMetadata* known = snapshot->topic(name);
  if (known != nullptr && known->error == ErrorCode::UnknownTopicOrPartition)
    return fmt::format("topic '{}' does not exist (waited {} ms for it)", name, waited);
  if (known != nullptr && known->error != ErrorCode::None)
    return fmt::format("cannot look up topic '{}': {} (waited {} ms)", name, Error(known->error).message(), waited);
  if (table != nullptr) {
    return fmt::format("topic '{}' has no partition {}: its partition count is {} (waited {} ms)", name, partition,
                       table->queues.size(), waited);
  }
  const Error failure = client_->network().status(client::kAnyNode, client::Channel::General).lastFailure;
  const std::string cause = failure ? client::causeOf(failure) : wait.context();
  return fmt::format("cannot look up topic '{}'{}{} (waited {} ms)", name, cause.empty() ? "" : ": ", cause, waited);
}

/// A cheap check that the record clearly fits in max.request.size.
bool NetworkProducer::isSmall(const detail::BytesRecord& record) const noexcept {
  constexpr std::size_t overhead = 128;  // covers the batch header and a record without headers
  const std::size_t bytes = (record.key ? record.key->size() : 0) + (record.value ? record.value->size() : 0);
  return record.headers.empty() && bytes + overhead <= settings_.maxRequestSize;
}

Status NetworkProducer::checkSize(const detail::BytesRecord& record) const {
  if (isSmall(record)) return {};
  const std::size_t size = record::BatchHeader::kSize + record::maxRecordSize(record.key, record.value, record.headers);
  if (size <= settings_.maxRequestSize) return {};
  return fail(ErrorCode::MessageTooLarge,
              fmt::format("The record needs {} bytes; max.request.size allows {}.", size, settings_.maxRequestSize));
}

Result<std::int32_t> NetworkProducer::choosePartition(const Topic& topic, const detail::BytesRecord& record) const {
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
  if (chosen >= 0 && chosen < count) return chosen;
  return fail(ErrorCode::IllegalArgument,
              fmt::format("the partitioner returned {}, but the partition count is {}", chosen, count));
}

void NetworkProducer::touch(Topic& topic) {
  const std::int64_t now = clock_.coarseWallMillis();
  const std::int64_t last = topic.touchedAt.load(std::memory_order_relaxed);
  if (now - last < kTouchMillis && now >= last) [[likely]]
    return;
  topic.touchedAt.store(now, std::memory_order_relaxed);
  client_->metadata().touch(topic.name);
}

void NetworkProducer::applyBackpressure(const BatchQueue& queue) {
  BrokerBackpressure* const backpressure = queue.hints.broker.load();
  if (backpressure == nullptr || !backpressure->isFull() || settings_.maxBlock < BrokerBackpressure::kMaxWait ||
      client_->loop().runsHere())
    return;
  const auto used = static_cast<std::int64_t>(settings_.bufferMemory) - accumulator_.pool().available();
  if (used > backpressureBytes(settings_, sender_.brokerCount())) static_cast<void>(backpressure->awaitResponses());
}

[[gnu::noinline]] void NetworkProducer::afterAppend(const RecordAccumulator::AppendResult& appended) noexcept {
  try {
    wakeSender(appended);
  } catch (const std::bad_alloc&) {  // the record is already queued, so send() must succeed
    deferDrive();
  }
}

void NetworkProducer::driveOrDefer() noexcept {
  try {
    sender_.drive();
  } catch (const std::bad_alloc&) {
    deferDrive();
  }
}

void NetworkProducer::deferDrive() noexcept {
  try {
    alarm_.ringAt(clock_.now());
  } catch (const std::bad_alloc&) {  // the next send() or response will drive
  }
}

/// Runs the sender now if the batch is full or must not linger (linger.ms=0, flush, close, or a wait for memory).
/// Otherwise sets the timer. If the broker is at its in-flight limit, its next response drives the sender instead. That
/// does not apply to a partition whose leader has moved.
void NetworkProducer::wakeSender(const RecordAccumulator::AppendResult& appended) {
  if (appended.newBatch) touch(appended.queue->topic);
  if (!appended.readyNow) {
    alarm_.ringAt(appended.queue->readyTime());
    return;
  }
  if (sendsOnCaller_) {
    if (!appended.queue->awaitsResponse()) sender_.drive();
    return;
  }
  // The I/O thread compresses. Application threads help when it falls behind.
  if (!appended.queue->awaitsResponse()) alarm_.ringAt(clock_.now());
  if (appended.newBatch && accumulator_.compressFilled(*appended.queue) && !appended.queue->awaitsResponse())
    alarm_.ringAt(clock_.now());
}

Error NetworkProducer::flush(Millis timeout) {
  if (!owningProcess_.isCurrent()) return forkedChildError("flush()");
  if (client_->loop().runsHere()) return {ErrorCode::IllegalState, "cannot call flush() from a callback"};
  if (Error error = checkTimeout(timeout)) return error;
  const TimePoint deadline = timeout == Millis::max() ? TimePoint::max() : after(clock_.now(), timeout);
  const RecordAccumulator::LingerSuspension noLinger(accumulator_);
  const std::uint64_t next = accumulator_.outstanding().nextGeneration();
  driveOrDefer();
  if (accumulator_.outstanding().waitForOlderThan(next, deadline)) return failure();
  return flushTimedOut(timeout);
}

Error NetworkProducer::flushTimedOut(Millis timeout) {
  return {
      ErrorCode::RequestTimedOut,
      fmt::format("flush() timed out after {} ms; the producer keeps sending the remaining records", timeout.count())};
}

std::unique_ptr<TransactionDriver> NetworkProducer::makeTransactions(Random& random) {
  if (!settings_.transactionalId) return nullptr;
  const auto drive = [this] { client_->loop().runsHere() ? sender_.drive() : driveOrDefer(); };
  return std::make_unique<TransactionDriver>(accumulator_, client_->network(), client_->coordinators(), clock_, random,
                                             drive, client_->log());
}

Error NetworkProducer::checkTransactional(TransactionCall call) const {
  if (Error error = checkUsable(nameOf(call)); error || transactions_ != nullptr) return error;
  return {ErrorCode::IllegalState, fmt::format("cannot call {} without transactional.id", nameOf(call))};
}

Error NetworkProducer::transact(TransactionCall call, std::shared_ptr<const GroupOffsets> offsets) {
  if (Error error = checkTransactional(call)) return error;
  if (client_->loop().runsHere() && call != TransactionCall::Begin)
    return {ErrorCode::IllegalState, fmt::format("cannot call {} from a callback", nameOf(call))};
  return transactions_->call(call, std::move(offsets));
}

Error NetworkProducer::checkOffsets(const OffsetMap& offsets, const ConsumerGroupMetadata& group) {
  if (group.generationId > 0 && group.memberId.empty())
    return {ErrorCode::IllegalArgument, "the group metadata has a generation but no member id"};
  for (const auto& [partition, offset] : offsets) {
    if (offset.offset >= 0) continue;
    return {ErrorCode::IllegalArgument,
            fmt::format("the offset of {} must be 0 or more, not {}", partition.toString(), offset.offset)};
  }
  return {};
}

Error NetworkProducer::sendOffsetsToTransaction(const OffsetMap& offsets, const ConsumerGroupMetadata& group) {
  if (Error error = checkOffsets(offsets, group)) return error;
  return transact(TransactionCall::SendOffsets, std::make_shared<const GroupOffsets>(GroupOffsets{offsets, group}));
}

Error NetworkProducer::beginClose(Millis timeout) {
  if (Error error = checkTimeout(timeout)) return error;
  closing_.store(true, std::memory_order_release);
  accumulator_.pool().endWaits();  // closing would not wait for these records
  if (timeout == Millis(0) && client_->loop().runsHere()) sender_.stop(closedEarly());  // it drives after a callback
  return {};
}

/// Limits what close() does after the records. A commit may still succeed until its transaction expires.
Duration NetworkProducer::lastRequestTimeout() const {
  const bool commits = transactions_ != nullptr && transactions_->isCommitting();
  return commits ? std::max<Duration>(settings_.requestTimeout, settings_.transactionTimeout)
                 : settings_.requestTimeout;
}

Error NetworkProducer::close(Millis timeout) {
  const detail::CancellationGuard noCancel;
  if (!owningProcess_.isCurrent()) return {};  // an exiting child must not send its parent's records
  if (Error error = beginClose(timeout)) return error;
  if (client_->loop().runsHere()) return std::exchange(isClosedByCallback_, true) ? Error() : closeAsync(Millis(0), {});
  {
    const MutexLock lock(closeMutex_);
    if (closed_) return {};
  }
  accumulator_.suspendLinger();
  const TimePoint deadline = after(clock_.now(), timeout);
  const std::uint64_t next = accumulator_.outstanding().nextGeneration();
  driveOrDefer();
  // Wait without the lock, so that the shortest timeout among concurrent close() calls ends the wait for all.
  accumulator_.outstanding().waitForOlderThan(next, deadline);
  const TimePoint lastDeadline = std::min(deadline, clock_.now() + lastRequestTimeout());
  if (transactions_ != nullptr) transactions_->close(lastDeadline);
  sender_.sendLastRequests(lastDeadline);
  sender_.lastRequests().waitForOlderThan(sender_.lastRequests().nextGeneration(), lastDeadline);
  const MutexLock lock(closeMutex_);
  if (!std::exchange(closed_, true)) end();
  return {};
}

void NetworkProducer::onClientFailure(const Error& error) {
  failure_ = error;
  failed_.store(true, std::memory_order_release);
  // End the transaction first, so that no commit follows a lost record.
  if (transactions_ != nullptr) transactions_->failPermanently(error);
  accumulator_.close();
  sender_.failRemaining(error);
  dropQueued(error);
  accumulator_.outstanding().abandon();
  callbacks_.failAll(error);
}

void NetworkProducer::abortRecords() {
  if (!accumulator_.outstanding().empty())
    client_->log().warn("closing the producer with unacknowledged records, which will fail");
  const Error error = closedEarly();
  sender_.abort(error);
  dropQueued(error);
  waits_.recheck();
}

void NetworkProducer::end() {
  accumulator_.close();
  // Abort even if nothing is queued, because a concurrent send() may be adding a record.
  client_->loop().post([this] { abortRecords(); });
  accumulator_.outstanding().waitForOlderThan(accumulator_.outstanding().nextGeneration(), TimePoint::max());
  client_->loop().post([this] {
    waits_.run();  // a commit must report that its outcome is unknown
    callbacks_.failAll(ErrorCode::Closed);
  });
  client_->metadata().removeListener(listener_);
  client_->close();
}

Error NetworkProducer::partitionsFor(std::string_view topic, std::vector<PartitionInfo>& partitions) {
  if (Error error = checkUsable("partitionsFor()")) return error;
  const TimePoint deadline = clock_.now() + settings_.maxBlock;
  const Result<Topic*> usable = awaitTopic(topic, -1, deadline);
  if (!usable) return usable.error();
  // A newer snapshot may have dropped the topic meanwhile.
  client::Snapshot snapshot = client_->metadata().snapshot();
  while (snapshot->topic(topic) == nullptr) {
    if (client_->loop().runsHere()) return cannotWaitFor(topic);
    client_->metadata().touch(topic);
    Result<client::Snapshot> next = client::awaitUpdate(client_->metadata(), snapshot->version, deadline);
    if (!next) return next.error();
    snapshot = *std::move(next);
  }
  partitions = snapshot->partitionInfos(topic);
  return {};
}

}  // namespace klamm::producer

namespace klamm::detail {

void logUnobservedFailure(const Config& config, std::string_view topic, const Error& error,
                          std::atomic<bool>& logged) noexcept {
  try {
    if (!logged) producer::logUnobservedFailure(client::logOf(config), topic, error, logged);
  } catch (...) {  // copying the sink failed, so the line is dropped
  }
}

Error makeProducerBackend(const Config& config, std::shared_ptr<Partitioner> partitioner,
                          std::unique_ptr<ProducerBackend>& backend) {
  const CancellationGuard noCancel;
  const Log log = client::logOf(config);
  client::CheckedConfig checked(config, ClientKind::Producer);
  auto settings = producer::producerSettings(checked.config(), log);
  checked.add(settings);
  const std::string clientId =
      settings && settings->transactionalId ? "producer-" + *settings->transactionalId : producer::nextClientId();
  auto common = client::clientSettings(checked.config(), ClientKind::Producer, clientId);
  checked.add(common);
  if (const Status valid = checked.status(); !valid) return valid.error();
  // The sender limits Produce requests. Leave spare slots so that they do not block metadata requests.
  common->maxInFlight = settings->maxInFlight + 2;
  // Without responses, only the kernel slows the producer down. Its megabytes could outlast a timeout or a SASL
  // session.
  if (settings->acks == Acks::None) common->maxUnsent = producer::kJavaSendBuffer;
  if (partitioner == nullptr && settings->roundRobin) partitioner = std::make_shared<RoundRobinPartitioner>();
  auto client = client::Client::start(*std::move(common), log);
  if (!client) return client.error();
  // After a plain new, GCC 11 calls the destroying operator delete if the constructor throws.
  backend.reset(::new producer::NetworkProducer(*settings, *std::move(client), std::move(partitioner), systemClock(),
                                                systemRandom()));
  return {};
}

}  // namespace klamm::detail

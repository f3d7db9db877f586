// The producer's calls that never block. They take the same steps as the blocking ones, but wait in LoopWaits.

#include <fmt/format.h>
#include <klamm/detail/cancellation.h>
#include <klamm/detail/interceptor_chain.h>

#include <algorithm>
#include <utility>

#include "base/time_limit.h"
#include "client/errors/cause.h"
#include "client/errors/reaction.h"
#include "producer/application/network_producer.h"

namespace klamm::producer {
namespace {

using Step = QueuedRecords::Step;

/// How often a queued record checks for memory, because the socket may release a batch's memory after its response.
constexpr Millis kMemoryPollInterval{2};
/// Shorter waits for memory are the normal backpressure of a fast producer.
constexpr Millis kLongMemoryWait{500};

Error noMemoryFor(std::size_t bytes) {
  return {ErrorCode::BufferExhausted,
          fmt::format("buffer.memory is full: no room for {} bytes within max.block.ms", bytes)};
}

}  // namespace

// ---- records --------------------------------------------------------------------------------------------------------

Error NetworkProducer::trySend(const detail::BytesRecord& record, SendCallback&& callback) {
  return sendWithoutBlocking(record, callback, SendMode::Refuse);
}

Error NetworkProducer::sendOrQueue(const detail::BytesRecord& record, SendCallback&& callback) {
  return sendWithoutBlocking(record, callback, SendMode::Queue);
}

Error NetworkProducer::sendWhenRoom(const detail::BytesRecord& record, SendCallback&& callback) {
  return sendWithoutBlocking(record, callback, SendMode::WaitForRoom);
}

Error NetworkProducer::sendWithoutBlocking(const detail::BytesRecord& record, SendCallback& callback, SendMode mode) {
  if (const RecordAccumulator::AppendResult appended = appendToOpen(record, callback); appended.queue != nullptr) {
    if (appended.readyNow) afterAppend(appended);
    return {};
  }
  Error error = sendSlowPath(record, callback, mode);
  if (error.code() == ErrorCode::WouldBlock) {
    const MutexLock lock(refusedMutex_);
    refused_[std::this_thread::get_id()] = needOf(record);
  }
  return error;
}

Error NetworkProducer::tryPartitionCount(std::string_view name, std::int32_t& count) {
  if (Error error = checkUsable("partitionsFor()")) return error;
  if (name.empty()) return {ErrorCode::InvalidTopicException, "the topic's name is empty"};
  TimePoint deadline = RecordAccumulator::kNeverWait;
  const Result<Topic*> topic = usableTopic({.topic = name}, deadline);
  if (!topic && topic.error().code() != ErrorCode::WouldBlock) return topic.error();
  if (topic) {
    touch(**topic);
    count = static_cast<std::int32_t>((*topic)->partitionCount());
    return {};
  }
  const MutexLock lock(refusedMutex_);
  refused_[std::this_thread::get_id()] = {
      .topic = std::string(name), .partition = -1, .bytes = 0, .refusedAt = clock_.now()};
  return {ErrorCode::WouldBlock, fmt::format("the metadata of topic '{}' has not arrived yet", name)};
}

Error NetworkProducer::whenWritable(DoneCallback callback) {
  if (Error error = checkUsable("whenWritable()")) return error;
  RefusedSend refused;
  {
    const MutexLock lock(refusedMutex_);
    if (const auto refused = refused_.extract(std::this_thread::get_id())) refused = std::move(refused.mapped());
  }
  const TimePoint deadline = clock_.now() + settings_.maxBlock;
  return callbacks_.track(std::move(callback), client_->log(), [&](const DoneCallback& done) {
    const DoneCallback report = [this, done](const Error& error) {
      if (error) ++unbatchedErrors_;  // where send() would have failed the record
      done(error);
    };
    const auto start = [=, this](bool) { refused.topic.empty() ? done({}) : whenSatisfied(refused, deadline, report); };
    waits_.add({[] { return true; }, deadline, start});  // moves to the I/O thread
  });
}

NetworkProducer::RefusedSend NetworkProducer::needOf(const detail::BytesRecord& record) const {
  return {.topic = std::string(record.topic),
          .partition = record.partition.value_or(-1),
          .bytes = accumulator_.memoryFor(record),
          .refusedAt = clock_.now()};
}

Error NetworkProducer::takeDenial(std::string_view topic) {
  const client::Snapshot snapshot = client_->metadata().snapshot();
  const client::TopicMetadata* known = snapshot->topic(topic);
  if (known == nullptr || known->error != ErrorCode::TopicAuthorizationFailed) return {};
  const MutexLock lock(refusedMutex_);
  const auto last = refused_.find(std::this_thread::get_id());
  if (last == refused_.end() || last->second.topic != topic || known->receivedAt <= last->second.refusedAt) return {};
  refused_.erase(last);  // the next record asks again
  return client::topicError(known->error, topic);
}

void NetworkProducer::whenSatisfied(const RefusedSend& refused, TimePoint deadline, const DoneCallback& then) {
  const client::Snapshot snapshot = client_->metadata().snapshot();
  const Result<Topic*> topic = findTopic(refused.topic, refused.partition, *snapshot, deadline - settings_.maxBlock);
  if (!topic) {
    then(topic.error());
    return;
  }
  if (*topic != nullptr && refused.bytes > 0) {
    whenMemoryIsFree(**topic, refused.bytes, deadline, then);
    return;
  }
  if (*topic != nullptr) {
    then({});
    return;
  }
  client_->metadata().await(snapshot->version, deadline, [=, this](const Result<client::Snapshot>& next) {
    if (next) {
      whenSatisfied(refused, deadline, then);
      return;
    }
    if (next.error().code() != ErrorCode::RequestTimedOut) {
      then(next.error());
      return;
    }
    then({ErrorCode::RequestTimedOut, describeMissingTopic(refused.topic, refused.partition, next.error())});
  });
}

void NetworkProducer::whenMemoryIsFree(const Topic& topic, std::size_t bytes, TimePoint deadline,
                                       const DoneCallback& then) {
  const auto hasMemory = [&pool = accumulator_.pool(), bytes] {
    return pool.waiting() == 0 && pool.available() >= static_cast<std::int64_t>(bytes);
  };
  const auto isFree = [hasMemory, &topic] { return hasMemory() && !topic.isHeld(topic.partitionCount()); };
  const auto noLinger = isFree() ? nullptr : std::make_shared<RecordAccumulator::LingerSuspension>(accumulator_);
  const auto since = hasMemory() ? std::nullopt : std::optional(clock_.now());
  const client::StallLog::Subject subject(topic.name);
  // This wait takes no place in the pool's line, so BufferWatch does not see it.
  const auto check = [this, isFree, hasMemory, noLinger, since, subject] {
    if (isFree()) return true;
    if (const TimePoint now = clock_.now(); since && now - *since >= kLongMemoryWait && !hasMemory()) {
      partitionLog_.fail(subject, {ErrorCode::None, "buffer.memory is full, because the brokers do not keep up"}, now,
                         {.since = since});
    }
    return false;
  };
  const auto report = [this, then, bytes, since, subject](bool isMet) {
    if (since) accumulator_.pool().addWaitTime(clock_.now() - *since);
    if (since && isMet) partitionLog_.succeed(subject, clock_.now());
    then(isMet ? Error() : noMemoryFor(bytes));
  };
  // Polled, because the socket may release a batch's memory after its response.
  waits_.add({.condition = check, .deadline = deadline, .then = report, /*isPolled=*/.isPolled = true});
  if (noLinger) sender_.drive();
}

// ---- queued records -------------------------------------------------------------------------------------------------

void NetworkProducer::wakeQueued() {
  if (!accumulator_.queued().empty()) queuedAlarm_.ringAt(clock_.now());
}

void NetworkProducer::appendQueued() {
  QueuedRecords& queued = accumulator_.queued();
  const std::uint64_t removed = queued.removed();
  bool needsMemory = false;
  for (Topic* topic = queued.nextTopic(nullptr); topic != nullptr; topic = queued.nextTopic(topic))
    needsMemory |= !appendQueued(*topic);
  const bool beginsToWait = needsMemory && !noLinger_;
  if (beginsToWait) noLinger_.emplace(accumulator_);
  if (needsMemory) bufferWatch_.start();
  if (needsMemory)
    queuedAlarm_.ringAt(clock_.now() + kMemoryPollInterval);
  else
    noLinger_.reset();
  if (beginsToWait || queued.removed() != removed) sender_.drive();  // a flush or a transaction may be done
}

bool NetworkProducer::appendQueued(Topic& topic) {
  // The topic has records, so their transaction cannot end before the visit.
  if (const Error dropped = transactions_ != nullptr ? transactions_->dropError() : Error()) {
    dropQueued(topic, dropped);
    return true;
  }
  const std::size_t partitions = topic.currentPartitionCount();
  if (topic.awaitsMetadata && !topic.isHeld(partitions)) return true;
  const QueuedRecord* lacksMetadata = nullptr;
  bool hasMemory = true;
  accumulator_.queued().visit(topic, [&](QueuedRecord& queued) {
    if (queued.partitionsNeeded() > partitions) {
      if (lacksMetadata == nullptr) lacksMetadata = &queued;
      return partitions == 0 ? Step::Stop : Step::Skip;
    }
    hasMemory = appendQueued(queued);
    return hasMemory ? Step::Remove : Step::Stop;
  });
  if (lacksMetadata != nullptr && !topic.awaitsMetadata) lookUp(topic, *lacksMetadata);
  return hasMemory;
}

bool NetworkProducer::appendQueued(QueuedRecord& queued) {
  if (!queued.reservation || queued.reservation->isGranted()) {
    Error error;
    try {
      const auto appended = append(queued.record, queued.callback, 0, /*mayBlock=*/false, &queued);
      if (appended && (appended->newBatch || appended->readyNow)) afterAppend(*appended);
      if (appended) return true;
      error = appended.error();
    } catch (...) {  // from the partitioner, or for lack of memory: send() would have thrown it to its caller
      error = detail::currentExceptionAsError();
    }
    if (error.code() != ErrorCode::WouldBlock || queued.reservation) {
      failQueued(queued, error);
      return true;
    }
    // Wait in the same line as blocked threads and other topics, so that none of them starves.
    if (queued.reservation.emplace(accumulator_.pool(), accumulator_.memoryFor(queued.record)).isGranted())
      return appendQueued(queued);
  }
  if (clock_.now() < queued.deadline) return false;
  failQueued(queued, noMemoryFor(queued.reservation->bytes()));
  return true;
}

void NetworkProducer::lookUp(Topic& topic, const QueuedRecord& first) {
  const client::Snapshot snapshot = client_->metadata().snapshot();
  const Result<Topic*> found =
      findTopic(topic.name, first.record.partition.value_or(-1), *snapshot, first.deadline - settings_.maxBlock);
  if (!found) {
    failLookup(topic, found.error(), TimePoint::max());
    return;
  }
  if (*found != nullptr) {
    wakeQueued();
    return;
  }
  topic.awaitsMetadata = true;
  const auto done = [this, &topic, deadline = first.deadline](const Result<client::Snapshot>& next) {
    topic.awaitsMetadata = false;
    // Accepted records outlast a refused handshake or login, unless the cluster has never answered.
    if (next || (client::isAuthenticationFailure(next.error()) && client_->metadata().version() != 0)) {
      wakeQueued();
      return;
    }
    failLookup(topic, next.error(), std::max(deadline, clock_.now()));
  };
  client_->metadata().await(snapshot->version, first.deadline, done);
}

void NetworkProducer::failLookup(Topic& topic, const Error& error, TimePoint now) {
  const bool timedOut = error.code() == ErrorCode::RequestTimedOut;
  const std::uint64_t removed = accumulator_.queued().removed();
  accumulator_.queued().visit(topic, [&](QueuedRecord& queued) {
    if (timedOut && queued.deadline > now) return Step::Stop;
    if (queued.partitionsNeeded() <= topic.currentPartitionCount()) return Step::Skip;
    const std::int32_t partition = queued.record.partition.value_or(-1);
    failQueued(queued, timedOut ? Error(error.code(), describeMissingTopic(topic.name, partition, error)) : error);
    return Step::Remove;
  });
  accumulator_.queued().removed() != removed ? driveOrDefer() : wakeQueued();
}

void NetworkProducer::failQueued(QueuedRecord& queued, const Error& error) {
  const bool isFatal = transactions_ != nullptr && transactions_->onRecordFailed(error, false);
  reportQueued(queued, isFatal ? error.asFatal() : error);
}

void NetworkProducer::dropQueued(const Error& error) {
  QueuedRecords& queued = accumulator_.queued();
  for (Topic* topic = queued.nextTopic(nullptr); topic != nullptr; topic = queued.nextTopic(topic))
    dropQueued(*topic, error);
}

void NetworkProducer::dropQueued(Topic& topic, const Error& error) {
  // Two captures fit into a std::function, so this allocates nothing.
  accumulator_.queued().visit(topic, [this, &error](QueuedRecord& queued) {
    reportQueued(queued, error);
    return Step::Remove;
  });
}

void NetworkProducer::reportQueued(QueuedRecord& queued, const Error& error) noexcept {
  accumulator_.queued().releaseRoom(queued);  // the callback may send again
  try {
    reportFailure(queued.record, queued.callback, error);
  } catch (...) {
    client_->log().error("topic '{}': a send callback threw", queued.record.topic);
  }
}

// ---- flush and close ------------------------------------------------------------------------------------------------

void NetworkProducer::afterRecords(TimePoint deadline, std::function<void(bool)> then) {
  const auto noLinger = std::make_shared<RecordAccumulator::LingerSuspension>(accumulator_);
  OutstandingWork& records = accumulator_.outstanding();
  waits_.add({[&records, noLinger, next = records.nextGeneration()] { return records.hasFinished(next); }, deadline,
              std::move(then)});
  driveOrDefer();
}

Error NetworkProducer::flushAsync(Millis timeout, DoneCallback callback) {
  if (Error error = checkUsable("flushAsync()")) return error;
  if (Error error = checkTimeout(timeout)) return error;
  return callbacks_.track(std::move(callback), client_->log(), [&](const DoneCallback& done) {
    afterRecords(after(clock_.now(), timeout), [=](bool isMet) { done(isMet ? Error() : flushTimedOut(timeout)); });
  });
}

Error NetworkProducer::closeAsync(Millis timeout, DoneCallback callback) {
  const detail::CancellationGuard noCancel;
  if (!owningProcess_.isCurrent()) return checkUsable("closeAsync()");
  const DoneCallback closed = [callback = std::move(callback)](const Error&) {
    if (callback) callback({});  // however the producer ends, it is closed
  };
  if (Error error = beginClose(timeout)) return error;
  const TimePoint deadline = after(clock_.now(), timeout);
  const Error ended = callbacks_.track(closed, client_->log(), [&](const DoneCallback&) {
    afterRecords(deadline, [this, deadline](bool) { closeAfterRecords(deadline); });
  });
  if (ended) closed(ended);
  return {};
}

void NetworkProducer::closeAfterRecords(TimePoint deadline) {
  const auto finish = [this](bool) {
    if (transactions_ != nullptr) transactions_->failPermanently(ErrorCode::Closed);
    accumulator_.close();
    abortRecords();
    afterRecords(TimePoint::max(), [this](bool) { callbacks_.failAll(ErrorCode::Closed); });
  };
  deadline = std::min(deadline, clock_.now() + lastRequestTimeout());
  sender_.sendLastRequests(deadline);
  if (!sender_.lastRequests().empty())
    return waits_.add({[this] { return sender_.lastRequests().empty(); }, deadline, finish});
  if (transactions_ == nullptr || clock_.now() >= deadline) {
    finish(false);
    return;
  }
  transactions_->beginClose();
  waits_.add({[this] { return !transactions_->inTransaction(); }, deadline, finish});
  sender_.drive();
}

// ---- transactions ---------------------------------------------------------------------------------------------------

Error NetworkProducer::initTransactionsAsync(DoneCallback callback) {
  return transactAsync(TransactionCall::Init, std::move(callback));
}

Error NetworkProducer::sendOffsetsToTransactionAsync(const OffsetMap& offsets, const ConsumerGroupMetadata& group,
                                                     DoneCallback callback) {
  if (Error error = checkOffsets(offsets, group)) return error;
  return transactAsync(TransactionCall::SendOffsets, std::move(callback),
                       std::make_shared<const GroupOffsets>(GroupOffsets{offsets, group}));
}

Error NetworkProducer::commitTransactionAsync(DoneCallback callback) {
  return transactAsync(TransactionCall::Commit, std::move(callback));
}

Error NetworkProducer::abortTransactionAsync(DoneCallback callback) {
  return transactAsync(TransactionCall::Abort, std::move(callback));
}

Error NetworkProducer::transactAsync(TransactionCall call, DoneCallback callback,
                                     const std::shared_ptr<const GroupOffsets>& offsets) {
  if (Error error = checkTransactional(call)) return error;
  return callbacks_.track(std::move(callback), client_->log(),
                          [&](const DoneCallback& done) { startTransactionCall(call, offsets, done); });
}

void NetworkProducer::startTransactionCall(TransactionCall call, std::shared_ptr<const GroupOffsets> offsets,
                                           const DoneCallback& done) {
  if (const std::optional<Error> result = transactions_->beginCall(call, std::move(offsets))) {
    done(*result);
    return;
  }
  driveOrDefer();
  try {
    waits_.add({[this] { return transactions_->hasResult(); }, clock_.now() + settings_.maxBlock,
                [this, call, done](bool) { done(transactions_->endCall(call)); }});
  } catch (const std::bad_alloc&) {  // as after a timeout, the application repeats the call
    done(transactions_->endCall(call));
  }
}

}  // namespace klamm::producer

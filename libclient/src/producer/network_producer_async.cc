// The producer's calls that never block. They take the same steps as the blocking ones, but wait in LoopWaits.

#include <fmt/format.h>
#include <klamm/detail/interceptor_chain.h>

#include <algorithm>
#include <utility>

#include "base/time_limit.h"
#include "producer/network_producer.h"

namespace klamm::producer {

// ---- records --------------------------------------------------------------------------------------------------------

Error NetworkProducer::sendWithoutBlocking(const detail::BytesRecord& record, SendCallback& callback, unsigned pauses) {
  if (committing_ == pauses) return {ErrorCode::IllegalState, "cannot call send(): the transaction is being committed"};
  if (!backlog_.empty()) {
    if (Error error = checkSend(record)) return error;
    return ErrorCode::WouldBlock;
  }
  if (const RecordAccumulator::Appended appended = appendToOpen(record, callback); appended.queue != nullptr) {
    if (appended.readyNow) afterAppend(appended);
    return {};
  }
  if (Error error = checkSend(record)) return error;
  return admit(record, callback, pauses, /*mayBlock=*/false);
}

Error NetworkProducer::trySend(const detail::BytesRecord& record, SendCallback&& callback) {
  Error error = sendWithoutBlocking(record, callback, accumulator_.pauseCount());
  if (error.code() == ErrorCode::WouldBlock) {
    const MutexLock lock(refusedMutex_);
    refused_[std::this_thread::get_id()] = needOf(record);
  }
  return error;
}

Error NetworkProducer::whenWritable(DoneCallback callback) {
  if (Error error = checkUsable("whenWritable()")) return error;
  Need need;
  {
    const MutexLock lock(refusedMutex_);
    if (const auto refused = refused_.extract(std::this_thread::get_id())) need = std::move(refused.mapped());
  }
  const TimePoint deadline = clock_.now() + settings_.maxBlock;
  return callbacks_.track(std::move(callback), client_->log(), [&](const DoneCallback& done) {
    afterBacklog(deadline, [=, this](bool) { need.topic.empty() ? done({}) : whenSatisfied(need, deadline, done); });
  });
}

Error NetworkProducer::sendOrQueue(const detail::BytesRecord& record, SendCallback&& callback) {
  const unsigned pauses = accumulator_.pauseCount();
  if (Error error = sendWithoutBlocking(record, callback, pauses); error.code() != ErrorCode::WouldBlock) return error;
  // Start the lookup now, because the records in front may use up this one's time.
  if (!record.topic.empty() && accumulator_.topics().find(record.topic) == nullptr)
    client_->metadata().touch(record.topic);
  const auto start = [this] { client_->loop().post([this] { drainBacklog({}); }); };
  if (backlog_.push(record, callback, clock_.now() + settings_.maxBlock, pauses, start)) return {};
  return checkUsable("send()");
}

NetworkProducer::Need NetworkProducer::needOf(const detail::BytesRecord& record) const {
  return {std::string(record.topic), record.partition.value_or(-1), accumulator_.memoryFor(record)};
}

void NetworkProducer::whenSatisfied(const Need& need, TimePoint deadline, const DoneCallback& then) {
  const client::Snapshot snapshot = client_->metadata().snapshot();
  const Result<Topic*> topic = findTopic(need.topic, need.partition, *snapshot);
  if (!topic) return then(topic.error());
  if (*topic != nullptr) return whenMemoryIsFree(need.bytes, deadline, then);
  client_->metadata().await(snapshot->version, deadline, [=, this](const Result<client::Snapshot>& next) {
    if (next) return whenSatisfied(need, deadline, then);
    if (next.error().code() != ErrorCode::RequestTimedOut) return then(next.error());
    then({ErrorCode::RequestTimedOut, describeMissingTopic(need.topic, need.partition, next.error())});
  });
}

void NetworkProducer::whenMemoryIsFree(std::size_t bytes, TimePoint deadline, const DoneCallback& then) {
  const auto isFree = [&pool = accumulator_.pool(), bytes] {
    return pool.waiting() == 0 && pool.available() >= static_cast<std::int64_t>(bytes);
  };
  const auto hurry = isFree() ? nullptr : std::make_shared<RecordAccumulator::LingerSuspension>(accumulator_);
  const auto report = [then, bytes](bool isMet) {
    if (isMet) return then({});
    then({ErrorCode::BufferExhausted,
          fmt::format("buffer.memory is full: no room for {} bytes within max.block.ms", bytes)});
  };
  // Polled, because the socket may release a batch's memory after its response.
  waits_.add({[isFree, hurry] { return isFree(); }, deadline, report, /*isPolled=*/true});
  if (hurry) sender_.drive();
}

void NetworkProducer::drainBacklog(Error waited) {
  for (Backlog::Entry* entry = backlog_.front(); entry != nullptr;
       entry = backlog_.pop() ? backlog_.front() : nullptr) {
    if (admitQueued(*entry, std::exchange(waited, {}))) continue;
    // Wait in slices, so that a record whose transaction has ended does not hold up the next transaction.
    constexpr Millis kSlice{100};
    const TimePoint until =
        transactions_ != nullptr ? std::min(entry->deadline, clock_.now() + kSlice) : entry->deadline;
    whenSatisfied(needOf(entry->record), until, [this, hasTime = until < entry->deadline](const Error& result) {
      const bool timedOut = result.code() == ErrorCode::RequestTimedOut || result.code() == ErrorCode::BufferExhausted;
      drainBacklog(timedOut && hasTime ? Error() : result);
    });
    break;
  }
  waits_.recheck();
}

bool NetworkProducer::admitQueued(Backlog::Entry& entry, const Error& waited) {
  Error error = waited;
  if (!error) {
    try {
      const auto appended = append(entry.record, entry.callback, entry.pauses, /*mayBlock=*/false);
      if (appended && (appended->newBatch || appended->readyNow)) afterAppend(*appended);
      if (appended) return true;
      error = appended.error();
    } catch (...) {  // from the partitioner, or for lack of memory: send() would have thrown it to its caller
      error = detail::currentExceptionAsError();
    }
  }
  if (accumulator_.pauseCount() != entry.pauses) {
    error = Error(kDroppedRecord, "the transaction ended while the record waited");
  } else if (error.code() == ErrorCode::WouldBlock) {
    return false;
  } else if (transactions_ != nullptr && transactions_->onRecordFailed(error, false)) {
    error = error.asFatal();
  }
  failQueued(entry, error);
  if (transactions_ != nullptr) driveOrDefer();  // a commit may have counted the batch that was refused
  return true;
}

void NetworkProducer::failQueued(Backlog::Entry& entry, const Error& error) noexcept {
  try {
    reportFailure(entry.record, entry.callback, error);
  } catch (...) {
    client_->log().error("topic '{}': a send callback threw", entry.topic);
  }
}

void NetworkProducer::failBacklog(const Error& error) {
  backlog_.close();
  for (; Backlog::Entry* entry = backlog_.front(); backlog_.pop()) failQueued(*entry, error);
}

// ---- flush and close ------------------------------------------------------------------------------------------------

void NetworkProducer::afterBacklog(TimePoint deadline, std::function<void(bool)> then) {
  waits_.add({[this, mark = backlog_.mark()] { return backlog_.hasPassed(mark); }, deadline, std::move(then)});
}

void NetworkProducer::afterRecords(TimePoint deadline, std::function<void(bool)> then) {
  const auto hurry = std::make_shared<RecordAccumulator::LingerSuspension>(accumulator_);
  const auto awaitBatches = [this, deadline, hurry, then = std::move(then)](bool isMet) {
    if (!isMet) return then(false);
    Outstanding& batches = accumulator_.outstanding();
    waits_.add({[&batches, hurry, next = batches.cut()] { return batches.hasFinished(next); }, deadline, then});
  };
  backlog_.empty() ? awaitBatches(true) : afterBacklog(deadline, awaitBatches);
  driveOrDefer();
}

Error NetworkProducer::flushAsync(Millis timeout, DoneCallback callback) {
  if (Error error = checkUsable("flushAsync()")) return error;
  if (timeout < Millis(0)) return {ErrorCode::IllegalArgument, "the timeout must not be negative"};
  return callbacks_.track(std::move(callback), client_->log(), [&](const DoneCallback& done) {
    afterRecords(after(clock_.now(), timeout), [=](bool isMet) { done(isMet ? Error() : flushTimedOut(timeout)); });
  });
}

Error NetworkProducer::closeAsync(Millis timeout, DoneCallback callback) {
  if (!home_.isHere()) return checkUsable("closeAsync()");
  const DoneCallback closed = [callback = std::move(callback)](const Error&) {
    if (callback) callback({});  // however the producer ends, it is closed
  };
  const TimePoint deadline = after(clock_.now(), std::max(timeout, Millis(0)));
  closing_.store(true, std::memory_order_release);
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
  if (transactions_ == nullptr || clock_.now() >= deadline) return finish(false);
  transactions_->beginClose();
  waits_.add({[this] { return !transactions_->inTransaction(); },
              std::min(deadline, clock_.now() + settings_.requestTimeout), finish});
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
  return callbacks_.track(std::move(callback), client_->log(), [&](const DoneCallback& done) {
    const unsigned pauses = accumulator_.pauseCount();
    if (call != TransactionCall::Commit || backlog_.empty() || !accumulator_.acceptsRecords())
      return startTransactionCall(call, offsets, done);
    committing_ = pauses;  // the commit would not wait for later records
    const DoneCallback finish = [=, this](const Error& result) {
      std::int64_t own = pauses;
      committing_.compare_exchange_strong(own, -1);  // a refused commit leaves the transaction open
      done(result);
    };
    afterBacklog(TimePoint::max(), [=, this](bool) {  // each record there has its own deadline
      if (accumulator_.pauseCount() == pauses || !accumulator_.acceptsRecords())
        return startTransactionCall(call, {}, finish);
      finish({ErrorCode::IllegalState, "cannot commit: another transaction began during the call"});
    });
  });
}

void NetworkProducer::startTransactionCall(TransactionCall call, std::shared_ptr<const GroupOffsets> offsets,
                                           const DoneCallback& done) {
  if (const std::optional<Error> result = transactions_->beginCall(call, std::move(offsets))) return done(*result);
  driveOrDefer();
  try {
    waits_.add({[this] { return transactions_->hasResult(); }, clock_.now() + settings_.maxBlock,
                [this, call, done](bool) { done(transactions_->endCall(call)); }});
  } catch (const std::bad_alloc&) {  // as after a timeout, the application repeats the call
    done(transactions_->endCall(call));
  }
}

}  // namespace klamm::producer

// Moves queued records into batches, on the I/O thread. A record is *queued* if it lacked metadata or memory and its
// send must not block. Java has no such records: its send() blocks instead. A *reservation* is a place in the memory
// pool's line that blocks no thread. Once it is granted, the record can enter a batch even if the pool is empty.
//
// Invariants:
// - The records of a partition enter its batches in the order of their sends.
// - A record that waits for metadata holds up no other topic, and no partition that exists.
// - Each record leaves its queue in a batch or with a failed callback. It waits for up to max.block.ms.
// - A record that fails also fails its transaction.
// - Each topic has at most one lookup pending. Only such a topic is *parked*, so that appendAll() skips it.

#include "producer/application/queued_record_driver.h"

#include <klamm/detail/interceptor_chain.h>

#include <algorithm>

#include "client/errors/cause.h"
#include "client/errors/reaction.h"

namespace klamm::producer {
namespace {

using Scope = QueuedRecords::Scope;
using VisitAction = QueuedRecords::VisitAction;

/// How often a queued record checks for memory, because the socket may release a batch's memory after its response.
constexpr Millis kMemoryPollInterval{2};

}  // namespace

QueuedRecordDriver::QueuedRecordDriver(RecordAccumulator& accumulator, client::Client& client, TopicLookup& topics,
                                       RecordAppender& appender, SenderDriver& sender, TransactionDriver* transactions,
                                       BufferWatch& bufferWatch, const Clock& clock)
    : accumulator_(accumulator),
      settings_(accumulator.settings()),
      client_(client),
      topics_(topics),
      appender_(appender),
      sender_(sender),
      transactions_(transactions),
      bufferWatch_(bufferWatch),
      clock_(clock),
      alarm_(client.loop(), [this] { appendAll(); }) {}

void QueuedRecordDriver::wakeIfQueued() {
  if (!accumulator_.queued().empty()) alarm_.ringAt(clock_.now());
}

void QueuedRecordDriver::appendAll() {
  QueuedRecords& queued = accumulator_.queued();
  const std::uint64_t removed = queued.removed();
  bool needsMemory = false;
  // This runs after each push and each response, and thousands of topics may be parked. They matter only if the
  // transaction drops its records.
  const Scope scope = transactions_ != nullptr && transactions_->dropError() ? Scope::All : Scope::Active;
  for (Topic* topic = queued.nextTopic(nullptr, scope); topic != nullptr; topic = queued.nextTopic(topic, scope)) {
    const bool hasMemory = appendTopic(*topic);
    if (!hasMemory) needsMemory = true;
  }

  // Lingering batches may hold the memory that a record needs, so have them sent while any record waits.
  const bool beginsToWait = needsMemory && !noLinger_;
  if (beginsToWait) noLinger_.emplace(accumulator_);
  if (needsMemory) {
    bufferWatch_.start();
    alarm_.ringAt(clock_.now() + kMemoryPollInterval);
  } else {
    noLinger_.reset();
  }

  // Send those batches now. And if records have left, a flush or a commit may have been waiting only for them.
  if (beginsToWait || queued.removed() != removed) sender_.drive();
}

bool QueuedRecordDriver::appendTopic(Topic& topic) {
  // If the transaction cannot commit, its abort would wait for these records. The error cannot be that of an earlier
  // transaction, because the records keep theirs from ending.
  if (const Error dropped = transactions_ != nullptr ? transactions_->dropError() : Error()) {
    dropTopic(topic, dropped);
    return true;
  }

  // If no queued record has a known partition, there is nothing to do until the pending lookup ends.
  const std::size_t partitions = topic.currentPartitionCount();
  if (topic.awaitsMetadata && !topic.queuedRecordsGoFirst(partitions)) {
    accumulator_.queued().park(topic);
    return true;
  }

  const QueuedRecord* lacksMetadata = nullptr;
  bool hasMemory = true;
  accumulator_.queued().visit(topic, [&](QueuedRecord& queued) {
    if (queued.partitionsNeeded() > partitions) {
      if (lacksMetadata == nullptr) lacksMetadata = &queued;
      // Without the topic, no later record can go either. A missing partition must not hold up the others.
      return partitions == 0 ? VisitAction::Stop : VisitAction::Skip;
    }
    hasMemory = appendRecord(queued);
    // A smaller record must not overtake one that waits for memory.
    return hasMemory ? VisitAction::Remove : VisitAction::Stop;
  });

  if (lacksMetadata != nullptr && !topic.awaitsMetadata) lookUp(topic, *lacksMetadata);
  return hasMemory;
}

bool QueuedRecordDriver::appendRecord(QueuedRecord& queued) {
  // A record that is in the pool's line must wait for its turn.
  if (!queued.reservation || queued.reservation->isGranted()) {
    Error error;
    try {
      auto appended = appender_.append(queued.record, queued.callback, /*transaction=*/0, /*mayBlock=*/false, &queued);
      // A partition's only batch waits for the drive at the end of appendAll(). Each drive visits all waiting batches,
      // so one for each of many topics would take quadratic time.
      if (appended && appended->newBatch && appended->queue->length == 1) appended->readyNow = false;
      // A new batch needs the linger timer, and a ready one needs the sender.
      if (appended && (appended->newBatch || appended->readyNow)) appender_.afterAppend(*appended, /*mayBlock=*/false);
      if (appended) return true;
      error = appended.error();
    } catch (...) {  // from the partitioner, or for lack of memory: send() would have thrown it to its caller
      error = detail::currentExceptionAsError();
    }

    // Only a lack of memory is worth a wait, and a record with a granted reservation cannot lack memory.
    if (error.code() != ErrorCode::WouldBlock || queued.reservation) {
      failQueued(queued, error);
      return true;
    }

    // Wait in the same line as blocked threads and other topics, so that none of them starves.
    queued.reservation.emplace(accumulator_.pool(), accumulator_.memoryFor(queued.record));
    if (queued.reservation->isGranted()) return appendRecord(queued);
  }

  if (clock_.now() < queued.deadline) return false;
  failQueued(queued, noMemoryFor(queued.reservation->bytes()));
  return true;
}

void QueuedRecordDriver::lookUp(Topic& topic, const QueuedRecord& first) {
  // findTopic() gets the time of the send. An older denial does not fail the record, since the permission may have
  // been granted in between.
  const client::Snapshot snapshot = client_.metadata().snapshot();
  const Result<Topic*> found = topics_.findTopic(topic.name, first.record.partition.value_or(-1), *snapshot,
                                                 first.deadline - settings_.maxBlock);
  if (!found) {
    failLookup(topic, found.error(), TimePoint::max());
    return;
  }
  // The snapshot has the partition already, so no update would follow to wake us.
  if (*found != nullptr) {
    wakeIfQueued();
    return;
  }

  topic.awaitsMetadata = true;
  const auto done = [this, &topic, deadline = first.deadline](const Result<client::Snapshot>& next) {
    topic.awaitsMetadata = false;
    accumulator_.queued().activate(topic);
    // Look again after an update. Also keep the records after a refused handshake or login, which may be temporary. But
    // if the cluster has never responded, the configuration is probably wrong, so report it at once.
    if (next || (client::isAuthenticationFailure(next.error()) && client_.metadata().version() != 0)) {
      wakeIfQueued();
      return;
    }
    failLookup(topic, next.error(), std::max(deadline, clock_.now()));
  };
  client_.metadata().await(snapshot->version, first.deadline, done);
}

void QueuedRecordDriver::failLookup(Topic& topic, const Error& error, TimePoint now) {
  const bool timedOut = error.code() == ErrorCode::RequestTimedOut;
  const std::uint64_t removed = accumulator_.queued().removed();
  accumulator_.queued().visit(topic, [&](QueuedRecord& queued) {
    // The lookup had the deadline of the oldest record. This one and those after it have time left.
    if (timedOut && queued.deadline > now) return VisitAction::Stop;
    // This record has its metadata, and waits only for memory.
    if (queued.partitionsNeeded() <= topic.currentPartitionCount()) return VisitAction::Skip;
    const std::int32_t partition = queued.record.partition.value_or(-1);
    failQueued(queued,
               timedOut ? Error(error.code(), topics_.describeMissingTopic(topic.name, partition, error)) : error);
    return VisitAction::Remove;
  });

  // A flush or a commit may have waited for the failed records. Driving the sender also wakes this driver, which must
  // start a new lookup for the remaining ones.
  if (accumulator_.queued().removed() != removed)
    sender_.driveOrDefer();
  else
    wakeIfQueued();
}

void QueuedRecordDriver::failQueued(QueuedRecord& queued, const Error& error) {
  bool isFatal = false;
  if (transactions_ != nullptr) isFatal = transactions_->onRecordFailed(error, /*leavesGap=*/false);
  reportQueued(queued, isFatal ? error.asFatal() : error);
}

void QueuedRecordDriver::dropAll(const Error& error) {
  QueuedRecords& queued = accumulator_.queued();
  for (Topic* topic = queued.nextTopic(nullptr, Scope::All); topic != nullptr;
       topic = queued.nextTopic(topic, Scope::All))
    dropTopic(*topic, error);
}

void QueuedRecordDriver::dropTopic(Topic& topic, const Error& error) {
  // Two captures fit into a std::function, so this allocates nothing.
  accumulator_.queued().visit(topic, [this, &error](QueuedRecord& queued) {
    reportQueued(queued, error);
    return VisitAction::Remove;
  });
}

void QueuedRecordDriver::reportQueued(QueuedRecord& queued, const Error& error) noexcept {
  accumulator_.queued().releaseRoom(queued);  // the callback may send again
  try {
    appender_.reportFailure(queued.record, queued.callback, error);
  } catch (...) {
    client_.log().error("topic '{}': a send callback threw", queued.record.topic);
  }
}

}  // namespace klamm::producer

// Holds copies of the records that lack metadata or memory and whose send must not block. Java has no such queues. Any
// thread pushes records, and only the I/O thread visits and removes them. A record has *room* if the pool has reserved
// its memory. One without room is accepted only from a caller that then waits, such as asyncSend().
//
// Invariants:
// - A record counts as outstanding until it is in a batch or its callback has run, so flushes and commits wait for it.
// - No queue in the map is empty.
// - Topic::partitionsNeededByQueued is never above what any queued record needs. A direct send waits if the topic has
//   that many partitions, and so cannot overtake a record of its partition.
// - Only the visiting thread removes records, so its iterator stays valid without the lock.

#include "producer/accumulator/queued_records.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/check.h"

namespace klamm::producer {
namespace {

void copyInto(QueuedRecord& queued, const Topic& topic, const detail::BytesRecord& original) {
  const std::string_view key = original.key ? asText(*original.key) : std::string_view();
  const std::string_view value = original.value ? asText(*original.value) : std::string_view();
  queued.keyAndValue.reserve(key.size() + value.size());
  queued.keyAndValue.append(key).append(value);
  const BytesView both = asBytes(queued.keyAndValue);
  queued.headers = HeaderList(original.headers);
  // Field by field, so that no pointer into the caller's memory survives.
  queued.record = {.topic = topic.name, .partition = original.partition, .timestamp = original.timestamp};
  // A null key or value differs from an empty one, and must stay null.
  if (original.key) queued.record.key = both.first(key.size());
  if (original.value) queued.record.value = both.subspan(key.size());
  queued.record.headers = {queued.headers.data(), queued.headers.size()};
}

}  // namespace

Status QueuedRecords::push(Topic& topic, const detail::BytesRecord& record, SendCallback& callback,
                           const EnqueueOptions& options) {
  Queues added;  // allocates in advance, so that nothing can throw once the record is outstanding
  Queue& own = added[topic.name];
  own.topic = &topic;
  std::set<std::string_view> activated{topic.name};
  QueuedRecord& queued = own.records.emplace_back();

  // Refuse the record if the producer is closed or the transaction has ended, or if it has no room and cannot wait.
  const MutexLock lock(mutex_);
  KLAMM_TRY(options.checkAccepted());
  queued.hadRoom = takeRoom(topic, queued, options.batchBytes);
  if (!queued.hadRoom && !options.waitsForRoom)
    return fail(ErrorCode::WouldBlock, "buffer.memory has no room for a record that has to wait");
  copyInto(queued, topic, record);
  if (onPush_) onPush_();

  queued.generation = outstanding_.begin();
  // Either a concurrent commit waits for this record, or we see that the commit has begun.
  if (Status accepted = options.checkAccepted(); !accepted) {
    outstanding_.end(queued.generation);
    return accepted;
  }

  // The record is accepted, and nothing below can fail.
  queued.callback = std::move(callback);
  queued.deadline = options.deadline;
  queued.number = ++pushed_;
  bytes_ += queued.reservedBytes;
  topic.partitionsNeededByQueued = std::min(topic.partitionsNeededByQueued.load(), queued.partitionsNeeded());
  if (const auto at = queues_.find(topic.name); at != queues_.end())
    at->second.records.splice(at->second.records.end(), own.records);
  else
    queues_.merge(added);
  active_.merge(activated);
  return {};
}

bool QueuedRecords::takeRoom(const Topic& topic, QueuedRecord& record, std::size_t batchBytes) {
  // An earlier record that has no memory yet might otherwise wait forever for the memory of those after it.
  const auto at = queues_.find(topic.name);
  if (at != queues_.end() && !at->second.records.back().hadRoom) return false;

  const std::size_t reservedBytes = std::min(batchBytes + sizeof(QueuedRecord), bufferMemory_);
  // Records for a missing topic keep their memory until max.block.ms, so the queues must leave most of it to the
  // batches. A single record may exceed the quarter, or a large one could never be queued.
  if (bytes() != 0 && bytes() + reservedBytes > bufferMemory_ / 4) return false;

  record.reservation.emplace(pool_, reservedBytes);
  if (record.reservation->isGranted())
    record.reservedBytes = reservedBytes;
  else
    record.reservation.reset();
  return record.reservedBytes != 0;
}

void QueuedRecords::releaseRoom(QueuedRecord& record) noexcept {
  KLAMM_CHECK(record.reservedBytes <= bytes());
  record.reservation.reset();
  bytes_ -= std::exchange(record.reservedBytes, 0);
}

void QueuedRecords::visit(Topic& topic, const std::function<VisitAction(QueuedRecord&)>& visitor) {
  std::list<QueuedRecord>* records = nullptr;
  std::list<QueuedRecord>::iterator at;
  std::uint64_t last = 0;
  {
    const MutexLock lock(mutex_);
    const auto found = queues_.find(topic.name);
    if (found == queues_.end()) return;
    records = &found->second.records;
    at = records->begin();
    last = pushed_;
  }

  std::size_t neededBySkipped = Topic::kNoneQueued;
  for (bool isOver = false; !isOver;) {
    // The visitor runs without the lock, because it calls callbacks, which may send.
    const VisitAction action = visitor(*at);
    std::list<QueuedRecord> gone;  // destroys the callback without the lock
    if (action == VisitAction::Remove) releaseRoom(*at);
    if (action == VisitAction::Skip) neededBySkipped = std::min(neededBySkipped, at->partitionsNeeded());

    const MutexLock lock(mutex_);
    if (action == VisitAction::Skip) ++at;
    if (action == VisitAction::Remove) {
      const auto next = std::next(at);
      gone.splice(gone.end(), *records, at);
      at = next;
      ++removed_;
    }

    // Only at the end of the queue do we know all remaining records. Until then the old value stays. It may be too low,
    // which only holds back a direct send that could have gone ahead.
    if (at == records->end()) topic.partitionsNeededByQueued = neededBySkipped;
    // Leave newer records to the next visit. A callback that always sends again would otherwise never let this one end.
    isOver = action == VisitAction::Stop || at == records->end() || at->number > last;
    if (records->empty()) {
      queues_.erase(topic.name);
      active_.erase(topic.name);
    }
    if (!gone.empty()) outstanding_.end(gone.front().generation);
    KLAMM_CHECK(!queues_.empty() || (empty() && bytes() == 0));
  }
  visited_.notifyAll();
}

Topic* QueuedRecords::nextTopic(const Topic* previous, Scope scope) const {
  const auto nextIn = [previous](const auto& sorted) {
    return previous == nullptr ? sorted.begin() : sorted.upper_bound(previous->name);
  };
  const MutexLock lock(mutex_);
  if (scope == Scope::Active) {
    const auto name = nextIn(active_);
    return name == active_.end() ? nullptr : queues_.at(*name).topic;
  }
  const auto next = nextIn(queues_);
  return next == queues_.end() ? nullptr : next->second.topic;
}

void QueuedRecords::park(const Topic& topic) {
  // Decide under the lock, because push() may be adding a record for a partition that exists.
  const MutexLock lock(mutex_);
  if (!topic.queuedRecordsGoFirst(topic.currentPartitionCount())) active_.erase(topic.name);
}

void QueuedRecords::activate(const Topic& topic) {
  const MutexLock lock(mutex_);
  if (queues_.contains(topic.name)) active_.insert(topic.name);
}

bool QueuedRecords::awaitTurn(const Topic& topic, TimePoint deadline, const detail::Interruptible* caller) {
  const MutexLock lock(mutex_);
  const std::uint64_t last = pushed_;
  return waitUnlessInterrupted(visited_, mutex_, deadline, caller,
                               [&]() KLAMM_REQUIRES(mutex_) { return !hasEarlierRecord(topic, last); });
}

bool QueuedRecords::hasEarlierRecord(const Topic& topic, std::uint64_t last) const {
  const auto at = queues_.find(topic.name);
  if (at == queues_.end()) return false;
  for (const QueuedRecord& record : at->second.records) {
    // Waiting for later records too could starve the blocked thread.
    if (record.number > last) break;
    // A record for a partition that does not exist cannot be overtaken, and may wait until max.block.ms.
    if (record.partitionsNeeded() <= topic.partitionCount()) return true;
  }
  return false;
}

}  // namespace klamm::producer

// Holds fetched data until poll() takes it, like Java's FetchBuffer, but with a queue for each partition. The I/O
// thread pushes entries and the application's thread removes them, both under ConsumerShared::mutex.
//
// - No queue is empty, because poll() reads the front of each without a check.
// - byName_ has exactly the queues of queues_ and parked_. Its key is the address of the name that the queue's entries
//   keep alive.
// - Entries and queues move only by splicing, which cannot fail and keeps the iterators of a running poll() valid.

#include "consumer/fetch/fetch_buffer.h"

#include <utility>

#include "base/check.h"

namespace klamm::consumer {

FetchBuffer::Iterator FetchBuffer::find(const TopicPartition* name) noexcept {
  const auto found = byName_.find(name);
  return found == byName_.end() || found->second.isParked ? end() : found->second.queue;
}

FetchBuffer::Iterator FetchBuffer::findOrAdd(const TopicPartition* name) {
  if (const auto found = byName_.find(name); found != byName_.end()) return found->second.queue;

  // A failed allocation must not leave an empty queue in the buffer.
  std::list<Queue> added(1);
  const auto queue = added.begin();
  byName_.emplace(name, Place{.queue = queue});
  queues_.splice(queues_.end(), added);
  return queue;
}

void FetchBuffer::push(std::unique_ptr<FetchedPartition> entry) {
  const TopicPartition* name = entry->source().partition.get();
  // Allocate the entry's node first, for the same reason as in findOrAdd().
  Queue added;
  added.push_back(std::move(entry));

  Queue& queue = *findOrAdd(name);
  queue.splice(queue.end(), added);
  ++size_;
}

bool FetchBuffer::moveFront(Iterator queue, Queue& to) noexcept {
  to.splice(to.end(), *queue, queue->begin());
  --size_;
  if (!queue->empty()) return false;

  erase(to.back()->source().partition.get());
  return true;
}

void FetchBuffer::park(Iterator queue) noexcept {
  byName_.find(queue->front()->source().partition.get())->second.isParked = true;
  parked_.splice(parked_.end(), queues_, queue);
}

void FetchBuffer::unpark(const TopicPartition* name) noexcept {
  const auto found = byName_.find(name);
  if (found != byName_.end() && std::exchange(found->second.isParked, false))
    queues_.splice(queues_.end(), parked_, found->second.queue);
}

void FetchBuffer::unparkAll() noexcept {
  while (!parked_.empty()) unpark(parked_.front().front()->source().partition.get());
}

FetchBuffer::Iterator FetchBuffer::restore(const TopicPartition* name, Queue& entries) {
  unpark(name);
  const auto queue = findOrAdd(name);
  size_ += entries.size();
  queue->splice(queue->begin(), entries);
  KLAMM_CHECK(!queue->empty());

  queues_.splice(queues_.begin(), queues_, queue);
  return queue;
}

void FetchBuffer::erase(const TopicPartition* name) noexcept {
  unpark(name);
  const auto queue = find(name);
  if (queue == end()) return;

  size_ -= queue->size();
  byName_.erase(name);
  queues_.erase(queue);
}

void FetchBuffer::clear() noexcept {
  byName_.clear();
  queues_.clear();
  parked_.clear();
  size_ = 0;
}

}  // namespace klamm::consumer

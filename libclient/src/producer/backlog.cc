#include "producer/backlog.h"

#include <utility>

namespace klamm::producer {

Backlog::Entry::Entry(const detail::BytesRecord& original) : record(original), topic(original.topic) {
  record.topic = topic;
  if (record.key) record.key = asBytes(key.assign(asText(*original.key)));
  if (record.value) record.value = asBytes(value.assign(asText(*original.value)));
  headers = HeaderList(original.headers);
  record.headers = {headers.data(), headers.size()};
}

bool Backlog::push(const detail::BytesRecord& record, SendCallback& callback, TimePoint deadline, unsigned pauses,
                   const std::function<void()>& start) {
  std::list<Entry> added;
  Entry& entry = added.emplace_back(record);
  entry.deadline = deadline;
  entry.pauses = pauses;
  const MutexLock lock(mutex_);
  if (closed_) return false;
  if (entries_.empty()) start();
  entry.callback = std::move(callback);
  entries_.splice(entries_.end(), added);
  ++pushed_;
  return true;
}

Backlog::Entry* Backlog::front() {
  const MutexLock lock(mutex_);
  return entries_.empty() ? nullptr : &entries_.front();
}

bool Backlog::pop() {
  std::list<Entry> removed;  // destroys the callback without the lock
  const MutexLock lock(mutex_);
  removed.splice(removed.end(), entries_, entries_.begin());
  ++popped_;
  changed_.notifyAll();
  return !entries_.empty();
}

void Backlog::close() {
  const MutexLock lock(mutex_);
  closed_ = true;
}

bool Backlog::await(TimePoint deadline) {
  const std::uint64_t last = mark();
  if (hasPassed(last)) return true;
  const MutexLock lock(mutex_);
  return changed_.waitUntil(mutex_, deadline, [&] { return hasPassed(last); });
}

}  // namespace klamm::producer

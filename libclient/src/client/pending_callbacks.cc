#include "client/pending_callbacks.h"

#include <klamm/detail/cancellation.h>

#include <exception>

namespace klamm::client {

Status PendingCallbacks::track(DoneCallback callback, const Log& log, const std::function<void(DoneCallback)>& start) {
  const detail::CancellationGuard noCancel;
  std::uint64_t id = 0;
  Entry entry{std::move(callback), log};
  {
    const MutexLock lock(mutex_);
    if (ended_) return fail(ended_);
    id = ++lastId_;
    entries_.emplace(id, std::move(entry));
  }
  try {
    start([this, id](const Error& result) {
      if (const auto taken = take(id)) taken.mapped().run(result);
    });
  } catch (...) {
    if (take(id)) throw;  // otherwise the callback already has a result
  }
  return {};
}

void PendingCallbacks::failAll(const Error& reason) {
  Entries remaining;
  {
    const MutexLock lock(mutex_);
    ended_ = reason;
    remaining.swap(entries_);
  }
  for (const auto& [id, entry] : remaining) entry.run(reason);
}

PendingCallbacks::Entries::node_type PendingCallbacks::take(std::uint64_t id) {
  const MutexLock lock(mutex_);
  return entries_.extract(id);
}

void PendingCallbacks::Entry::run(const Error& result) const noexcept {
  const detail::CancellationGuard noCancel;
  try {
    if (callback) callback(result);
  } catch (const std::exception& thrown) {
    log.error("a callback threw: {}", thrown.what());
  } catch (...) {
    log.error("a callback threw an object that is not a std::exception");
  }
}

}  // namespace klamm::client

#pragma once
// Hands work from the application's thread to the engine, and waits for its result.

#include <memory>
#include <utility>

#include "consumer/application/network_consumer.h"

namespace klamm::consumer {

template <class Task>
void NetworkConsumer::callEngine(Task task) {
  // The loop's tasks have room for only a few captures.
  thread_->post([engine = &thread_->engine(), held = std::make_unique<Task>(std::move(task))] { (*held)(*engine); });
}

template <class T, class Task>
Result<T> NetworkConsumer::callEngine(TimePoint deadline, Task task) {
  const auto awaited = std::make_shared<Awaited<T>>();
  callEngine([task = std::move(task), done = completing(awaited)](Engine& engine) mutable { task(engine, done); });
  return await(*awaited, deadline);
}

template <class T>
std::function<void(Result<T>)> NetworkConsumer::completing(std::shared_ptr<Awaited<T>> awaited) {
  return [shared = shared_.get(), awaited = std::move(awaited)](Result<T> result) {
    const MutexLock lock(shared->mutex);
    awaited->result = std::move(result);
    shared->notify();
  };
}

template <class T>
Result<T> NetworkConsumer::await(Awaited<T>& awaited, TimePoint deadline) {
  // A pending wakeup interrupts this call even if its result arrives at once.
  if (Error error = takeWakeup()) return klamm::fail(std::move(error));
  for (;;) {
    std::uint64_t seen = 0;
    {
      const MutexLock lock(shared_->mutex);
      if (awaited.result) break;
      seen = shared_->changes;
    }
    const TimePoint now = clock_.now();
    if (now >= deadline) return klamm::fail(withCause({ErrorCode::RequestTimedOut, "the timeout has expired"}));
    if (Error error = waitForChange(seen, deadline)) return klamm::fail(std::move(error));
  }
  if (!*awaited.result) return klamm::fail(withCause(awaited.result->error()));
  return std::move(*awaited.result);
}

}  // namespace klamm::consumer

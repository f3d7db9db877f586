#include "queue.h"

#include <klamm/detail/cancellation.h>

#include <atomic>

#include "base/mutex.h"
#include "base/process.h"
#include "base/ready_signal.h"

using namespace klamm;

/// Shared by the handle and the pending calls. Threading: any thread.
struct c::Completion::Queue {
  OwningProcess owningProcess;  // a forked child shares the descriptor
  ReadySignal ready;
  Mutex mutex;
  std::list<Result> results KLAMM_GUARDED_BY(mutex);
  std::atomic<bool> isFreed = false;
};

/// Implements klamm_queue_t. Threading: any thread.
struct klamm_queue : c::Handle<c::HandleKind::Queue> {
  const std::shared_ptr<c::Completion::Queue> shared = std::make_shared<c::Completion::Queue>();
};

c::Completion::Completion(klamm_queue_t* queue, klamm_done_fn done, void* user, Classify classify)
    : classify_(classify) {
  if (!isA(queue)) throwError({ErrorCode::IllegalArgument, "the queue is not a valid handle"});
  if (done == nullptr) throwError({ErrorCode::IllegalArgument, "the callback is NULL"});
  queue_ = queue->shared;
  result_ = std::make_shared<std::list<Result>>();
  result_->push_back({.done = done, .user = user});
}

void c::Completion::operator()(const Error& error) const noexcept {
  if (Result& result = result_->front(); error) {
    try {
      result.described = describe(error);
      result.error = &result.described;
      if (classify_ != nullptr) classify_(result.described);
    } catch (const std::bad_alloc&) {
      result.error = &outOfMemory();
    }
  }
  const MutexLock lock(queue_->mutex);
  if (queue_->results.empty()) queue_->ready.setReadyAt(ReadySignal::kNow);
  queue_->results.splice(queue_->results.end(), *result_);
}

int32_t klamm_queue_new(klamm_queue_t** queue, klamm_error_t** error) {
  return c::guarded(error, [&]() -> Status {
    if (queue == nullptr) return c::illegalArgument("the output pointer for the queue is NULL");
    *queue = new klamm_queue;
    return {};
  });
}

void klamm_queue_free(klamm_queue_t* queue) {
  if (!c::isA(queue)) return;
  queue->shared->isFreed = true;
  delete queue;
}

int32_t klamm_queue_ready_descriptor(klamm_queue_t* queue, int32_t* descriptor, klamm_error_t** error) {
  return c::guarded(queue, error, [&]() -> Status {
    if (descriptor == nullptr) return c::illegalArgument("the output pointer for the descriptor is NULL");
    *descriptor = queue->shared->ready.descriptor();
    return {};
  });
}

size_t klamm_queue_run(klamm_queue_t* queue) {
  if (!c::isA(queue) || !queue->shared->owningProcess.isCurrent()) return 0;
  const detail::CancellationGuard noCancel;
  const auto shared = queue->shared;  // a callback may free the handle
  std::list<c::Completion::Result> results;
  {
    const MutexLock lock(shared->mutex);
    results.swap(shared->results);
    shared->ready.setReadyAt(ReadySignal::kNever);
  }
  std::size_t count = 0;
  for (c::Completion::Result& result : results) {
    if (shared->isFreed) break;
    klamm_error_t* failure = nullptr;
    if (result.finish) {
      const std::int32_t code = c::guarded(&failure, result.finish);
      if (code != KLAMM_OK) result.error = failure;
    }
    result.done(result.offsets.get(), result.error, result.user);
    klamm_error_free(failure);
    ++count;
  }
  return count;
}

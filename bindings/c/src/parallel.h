#pragma once

#include <klamm.h>
#include <klamm/detail/parallel_backend.h>

#include <memory>

#include "base/mutex.h"
#include "base/process.h"
#include "handle.h"

/// Implements klamm_parallel_consumer_t. Threading: any thread.
struct klamm_parallel_consumer : klamm::c::Handle<klamm::c::HandleKind::ParallelConsumer> {
  klamm::OwningProcess owningProcess;
  std::unique_ptr<klamm::detail::ParallelBackend> backend;
  klamm::Mutex mutex;
  klamm::Thread poller;  ///< started under the mutex
  klamm::OffsetMap failedRecord KLAMM_GUARDED_BY(mutex);

  /// Returns the backend. Throws IllegalStateException in a forked child.
  klamm::detail::ParallelBackend& checkedBackend() const;
};

#pragma once
// The loop of a thread that calls the handler.

#include <klamm/detail/parallel_backend.h>

#include <memory>

#include "processing/dispatcher.h"

namespace klamm::processing {

/// Handles records until the dispatcher is closed.
void runWorker(const std::shared_ptr<Dispatcher>& dispatcher, const detail::ParallelBackend::Handler& handler);

/// Implements ParallelBackend::take().
[[nodiscard]] std::unique_ptr<detail::TakenAttempt> takeAttempt(const std::shared_ptr<Dispatcher>& dispatcher);

}  // namespace klamm::processing

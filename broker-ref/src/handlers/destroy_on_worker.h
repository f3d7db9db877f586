#pragma once
// Frees large objects on another thread, because freeing many entries takes as long as creating them.

#include <cstddef>
#include <memory>
#include <utility>

#include "work/executor.h"

namespace klamm::broker::handlers {

/// Frees `large` on the worker if its list `entries` is long. Threading: the loop.
template <class Large, class Entries>
void destroyOnWorker(Executor& worker, Large& large, const Entries& entries) {
  constexpr std::size_t kMany = 5000;
  if (entries.size() < kMany) return;
  worker.run(
      [held = std::make_shared<Large>(std::move(large))]() mutable -> Status {
        held.reset();
        return {};
      },
      [](const Status&) {});
}

}  // namespace klamm::broker::handlers

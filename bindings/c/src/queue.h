#pragma once
// The queue that carries the results of non-blocking calls to the application's loop.

#include <klamm.h>

#include <functional>
#include <list>
#include <memory>

#include "error.h"
#include "partitions.h"

namespace klamm::c {

/// A callback for a backend, which passes one result to a klamm_queue_t. Copies share that result.
/// Threading: any thread, once.
class Completion {
 public:
  using Classify = void (*)(klamm_error&);

  /// Allocates the result, so that it cannot be lost later. Throws IllegalArgumentException for an invalid argument.
  Completion(klamm_queue_t* queue, klamm_done_fn done, void* user, Classify classify = nullptr);

  void operator()(const Error& error) const noexcept;
  template <class Offsets>
  void operator()(const Offsets& offsets, const Error& error) const noexcept {
    try {
      if (!error) result_->front().offsets = listOf(offsets);
    } catch (const std::bad_alloc&) {
      result_->front().error = &outOfMemory();
    }
    (*this)(error);
  }

  /// Makes klamm_queue_run() call `finish` just before the callback, which receives its error.
  void finishWith(std::function<Status()> finish) const { result_->front().finish = std::move(finish); }

  struct Result {
    klamm_done_fn done = nullptr;
    void* user = nullptr;
    std::unique_ptr<klamm_partitions> offsets = {};
    klamm_error described = {};
    const klamm_error* error = nullptr;
    std::function<Status()> finish = {};
  };
  struct Queue;

 private:
  std::shared_ptr<Queue> queue_;
  std::shared_ptr<std::list<Result>> result_;
  Classify classify_;
};

}  // namespace klamm::c

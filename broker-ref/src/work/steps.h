#pragma once
// Lets sliced work be written as an ordinary loop.

#include <coroutine>
#include <exception>
#include <utility>

#include "work/executor.h"

namespace klamm::broker {

/// A coroutine that runs one step per call, as TimeSlicer::run expects. `co_yield {}` ends a step.
///
///     Steps describe(Request request, Reply<Response> reply) {
///       Response response;
///       for (const auto& topic : request.topics) {
///         response.topics.push_back(describe(topic));
///         co_yield {};   // other requests may run here
///       }
///       reply(response);
///     }
///
///     slicer.run(describe(std::move(request), std::move(reply)));
///
/// Nothing runs before the first call. Only the owner can resume or destroy the coroutine, because `co_await` does not
/// compile. Destroying it midway destroys its parameters and variables.
///
/// Take parameters by value, and never use a lambda as a coroutine: both would dangle. Do not keep a pointer into the
/// loop's state across a `co_yield`.
///
/// Threading: the loop, until finishOn() takes effect.
class [[nodiscard]] Steps {
 public:
  /// The operand of `co_yield`.
  struct Pause {
    Executor* worker = nullptr;
    bool isForced = false;
  };

  /// `co_yield Steps::finishOn(worker)` moves the rest of the coroutine to the worker if the work has outlasted its
  /// first slice, or if `isForced` is set. A large response is then encoded there, and the request and all variables
  /// are freed there. The rest must not use the loop's state.
  [[nodiscard]] static Pause finishOn(Executor& worker, bool isForced = false) noexcept { return {&worker, isForced}; }

  struct promise_type {
    Steps get_return_object() noexcept { return Steps(Handle::from_promise(*this)); }
    std::suspend_always initial_suspend() noexcept { return {}; }
    std::suspend_always final_suspend() noexcept { return {}; }
    std::suspend_always yield_value(Pause next) noexcept {
      pause = next;
      return {};
    }
    void return_void() noexcept {}
    void unhandled_exception() noexcept { exception = std::current_exception(); }
    template <class Awaitable>
    void await_transform(Awaitable&&) = delete;

    promise_type() = default;  // not an aggregate, so that the coroutine's arguments cannot initialize it
    Pause pause;
    std::exception_ptr exception;
  };

  Steps(Steps&& other) noexcept : handle_(std::exchange(other.handle_, {})), isPostponed_(other.isPostponed_) {}
  Steps& operator=(Steps&&) = delete;
  ~Steps() {
    if (handle_) handle_.destroy();
  }

  /// Runs one step, and returns true if more follow. Passes on the coroutine's exception, which ends it.
  bool operator()() {
    if (!resume()) return false;
    const Pause pause = handle_.promise().pause;
    if (pause.worker == nullptr) return true;
    if (isPostponed_ || pause.isForced)
      pause.worker->run([rest = std::move(*this)]() mutable { return rest.finish(); }, [](const Status&) {});
    else
      (void)finish();
    return false;
  }
  /// Called by TimeSlicer.
  void onPostponed() noexcept { isPostponed_ = true; }

 private:
  using Handle = std::coroutine_handle<promise_type>;
  explicit Steps(Handle handle) noexcept : handle_(handle) {}

  /// Returns false, and frees the coroutine, once it has ended.
  bool resume() {
    if (!handle_) return false;
    handle_.resume();
    if (!handle_.done()) return true;
    const std::exception_ptr exception = handle_.promise().exception;
    std::exchange(handle_, {}).destroy();
    if (exception) std::rethrow_exception(exception);
    return false;
  }
  Status finish() {
    while (resume()) continue;
    return {};
  }

  Handle handle_;
  bool isPostponed_ = false;
};

}  // namespace klamm::broker

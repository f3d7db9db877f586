#pragma once
// A thread for blocking or CPU-heavy work, so that event loops never block.

#include <deque>
#include <functional>
#include <memory>

#include "base/inline_function.h"
#include "base/mutex.h"
#include "base/result.h"
#include "base/thread.h"

namespace klamm::broker {

/// Keeps slow work off the event loops.
/// Threading: run() from any thread; `job` runs on a worker, and the implementation decides where `done` runs.
class Executor {
 public:
  using Job = InlineFunction<Status(), 64>;
  using Done = InlineFunction<void(Status), 64>;
  virtual ~Executor() = default;
  virtual void run(Job job, Done done) = 0;
};

/// Runs jobs on one thread, started on first use. `post` passes each `done` to the requesting loop, like Loop::post.
/// The destructor finishes the queued jobs. Threading: any thread, but do not destroy it during a call.
class ThreadExecutor final : public Executor {
 public:
  using Task = InlineFunction<void(), 64>;
  using Post = std::function<void(Task)>;
  explicit ThreadExecutor(Post post) : post_(std::move(post)) {}
  ~ThreadExecutor() override;
  void run(Job job, Done done) override;

 private:
  struct Item {
    Job job;
    Done done;
    Status outcome = {};
  };
  void work();
  /// Returns false if no thread can be created.
  [[nodiscard]] bool startWorker() KLAMM_EXCLUDES(mutex_);
  void finish(std::unique_ptr<Item> item);

  Post post_;
  Mutex mutex_;
  CondVar changed_;
  std::deque<std::unique_ptr<Item>> queue_ KLAMM_GUARDED_BY(mutex_);
  bool stopping_ KLAMM_GUARDED_BY(mutex_) = false;
  Thread thread_;
};

}  // namespace klamm::broker

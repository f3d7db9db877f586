#pragma once
// Disk workers without a thread.

#include <memory>
#include <utility>
#include <vector>

#include "net/loop.h"
#include "work/executor.h"

namespace klamm::test {

/// Runs each job at once, or when it is released. Threading: one thread.
class InlineExecutor final : public broker::Executor {
 public:
  bool hold = false;
  void run(Job job, Done done) override {
    waiting_.emplace_back(std::move(job), std::move(done));
    if (!hold) release();
  }
  void release() {
    for (auto& [job, done] : std::exchange(waiting_, {})) done(job());
  }

 private:
  std::vector<std::pair<Job, Done>> waiting_;
};

/// Runs each job at once, or when it is released, and hands its outcome to the loop, as a broker's worker does.
/// Threading: one thread.
class LoopExecutor final : public broker::Executor {
 public:
  explicit LoopExecutor(net::Loop& loop) : loop_(loop) {}
  bool hold = false;
  void run(Job job, Done done) override {
    waiting_.emplace_back(std::move(job), std::move(done));
    if (!hold) release();
  }
  void release() {
    hold = false;
    for (auto& [job, done] : std::exchange(waiting_, {})) finish(job, std::move(done));
  }

 private:
  void finish(Job& job, Done done) {
    struct FinishedJob {
      Done done;
      Status outcome;
    };
    auto finished = std::make_unique<FinishedJob>(FinishedJob{std::move(done), job()});
    (void)loop_.post([finished = std::move(finished)] { finished->done(std::move(finished->outcome)); });
  }

  net::Loop& loop_;
  std::vector<std::pair<Job, Done>> waiting_;
};

/// Gives every log directory the same worker.
[[nodiscard]] inline auto sharedWorker(broker::Executor& worker) {
  return [&worker](std::size_t) -> broker::Executor& { return worker; };
}

}  // namespace klamm::test

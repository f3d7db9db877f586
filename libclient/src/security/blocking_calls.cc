#include "security/blocking_calls.h"

#include <algorithm>
#include <exception>
#include <new>
#include <optional>
#include <system_error>
#include <utility>

#include "base/fork_guard.h"
#include "base/process.h"

namespace klamm::security {
namespace {

/// Exceptions must not escape from a library thread. The texts are short enough to need no allocation.
Status runSafely(const BlockingCalls::Work& work, const std::atomic<bool>& cancelled) noexcept {
  try {
    return work(cancelled);
  } catch (const std::bad_alloc&) {
    return fail(ErrorCode::NetworkException, "out of memory");
  } catch (...) {
    return fail(ErrorCode::NetworkException, "internal error");
  }
}

}  // namespace

struct BlockingCalls::SharedState {
  Mutex mutex;                          ///< held while posting, so that the loop cannot go away meanwhile
  std::atomic<bool> cancelled = false;  ///< set under the mutex
  Status result;
};

void BlockingCalls::run(Blocking blocking, Work work, Done done) {
  const auto shared = std::make_shared<SharedState>();
  if (blocking == Blocking::No) {
    done(runSafely(work, shared->cancelled));
    return;
  }
  RunningCall& running = running_.emplace_back(RunningCall{shared, done});
  try {
    running.thread = startThread([this, &loop = loop_, blocking, shared, work = std::move(work)]() mutable {
      std::optional<ForkGuard> noFork;  // exit() must also wait while the work's Kerberos objects are destroyed
      if (blocking == Blocking::Abandoned) noFork.emplace();
      shared->result = runSafely(std::exchange(work, {}), shared->cancelled);
      const MutexLock lock(shared->mutex);
      if (shared->cancelled) return;
      try {
        loop.post([this, shared] {
          if (!shared->cancelled) finish(*shared);
        });
      } catch (const std::bad_alloc&) {  // the connections that wait for it time out
      }
    });
  } catch (const std::system_error& error) {
    running_.pop_back();
    done(fail(ErrorCode::NetworkException, std::string("cannot start a thread: ") + error.what()));
    return;
  }
  if (blocking == Blocking::Abandoned) running.thread.detach();
}

void BlockingCalls::finish(const SharedState& shared) {
  const auto found = std::find_if(running_.begin(), running_.end(),
                                  [&](const RunningCall& call) { return call.shared.get() == &shared; });
  if (found->thread.joinable()) found->thread.join();
  const Done done = std::move(found->done);
  running_.erase(found);
  done(shared.result);
}

void BlockingCalls::cancel() noexcept {
  for (RunningCall& running : running_) {
    const MutexLock lock(running.shared->mutex);
    running.shared->cancelled = true;
  }
  for (RunningCall& running : running_) {
    if (running.thread.joinable()) running.thread.join();
  }
  running_.clear();
}

}  // namespace klamm::security

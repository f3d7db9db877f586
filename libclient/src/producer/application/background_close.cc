#include "producer/application/background_close.h"

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <cstdlib>
#include <list>
#include <memory>
#include <thread>
#include <utility>

#include "base/mutex.h"
#include "base/process.h"

namespace klamm::producer {
namespace {

constexpr std::int64_t kMaxExitHandlers = 1000;  ///< they cannot be removed

/// Threading: any thread.
class RunningCloses {
 public:
  /// The object is never destroyed. A forked child gets a new one, because it lacks the parent's threads.
  static RunningCloses& ofThisProcess() {
    static std::atomic<RunningCloses*> current = nullptr;
    RunningCloses* known = current;
    if (known != nullptr && known->process_.isCurrent()) return *known;
    auto created = std::make_unique<RunningCloses>();
    return current.compare_exchange_strong(known, created.get()) ? *created.release() : *known;
  }

  /// Counts a close until the result is released.
  [[nodiscard]] std::shared_ptr<void> add(TimePoint deadline) {
    std::list<std::thread::id>::iterator entry;
    {
      const MutexLock lock(mutex_);
      deadline_ = std::max(deadline_, deadline);
      entry = ioThreads_.insert(ioThreads_.end(), std::this_thread::get_id());
    }
    const auto remove = [this, entry](void*) {
      const MutexLock lock(mutex_);
      ioThreads_.erase(entry);
      ended_.notifyAll();
    };
    return {nullptr, remove};
  }

  /// Skips a producer whose own callback is the caller, because it cannot make progress.
  void await() {
    const auto isCaller = [](std::thread::id thread) { return thread == std::this_thread::get_id(); };
    const MutexLock lock(mutex_);
    ended_.waitUntil(mutex_, deadline_,
                     [&]() KLAMM_REQUIRES(mutex_) { return std::ranges::all_of(ioThreads_, isCaller); });
  }

 private:
  const OwningProcess process_;
  Mutex mutex_;
  CondVar ended_;
  std::list<std::thread::id> ioThreads_ KLAMM_GUARDED_BY(mutex_);
  TimePoint deadline_ KLAMM_GUARDED_BY(mutex_);
};

}  // namespace

void closeInBackground(std::function<void()> close, TimePoint deadline) {
  auto running = RunningCloses::ofThisProcess().add(deadline);
  // A handler runs before the destructors of only those static objects that already exist, so each close adds one.
  static std::atomic<std::int64_t> exitHandlers = 0;
  if (++exitHandlers <= kMaxExitHandlers)
    static_cast<void>(std::atexit([] { RunningCloses::ofThisProcess().await(); }));
  startThread([close = std::move(close), running = std::move(running)] { close(); }).detach();
}

}  // namespace klamm::producer

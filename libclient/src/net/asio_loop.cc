#include "net/asio_loop.h"

#include <klamm/detail/cancellation.h>
#include <klamm/exceptions.h>

#include <algorithm>
#include <array>
#include <asio/error.hpp>
#include <asio/executor_work_guard.hpp>
#include <asio/io_context.hpp>
#include <asio/post.hpp>
#include <asio/steady_timer.hpp>
#include <cstddef>
#include <string>
#include <system_error>
#include <thread>
#include <utility>

#include "base/process.h"
#include "net/spare_timer.h"
#include "net/transport.h"

namespace klamm::net {

/// Creates Asio's error categories before any global client, even with static linking, so that they are destroyed after
/// it.
[[gnu::constructor(101)]] static void createErrorCategories() {
  static_cast<void>(asio::error::get_system_category());
  static_cast<void>(asio::error::get_netdb_category());
  static_cast<void>(asio::error::get_addrinfo_category());
  static_cast<void>(asio::error::get_misc_category());
}

struct WakeMemory {
  alignas(std::max_align_t) std::byte bytes[128];
};

/// Gives Asio the memory for the loop's only wake-up, so that post() cannot fail after it has accepted a task.
template <class T>
struct WakeAllocator {
  using value_type = T;
  explicit WakeAllocator(WakeMemory* given) noexcept : memory(given) {}
  template <class Other>
  WakeAllocator(const WakeAllocator<Other>& other) noexcept  // NOLINT(google-explicit-constructor): Asio rebinds it
      : memory(other.memory) {}
  [[nodiscard]] T* allocate(std::size_t) noexcept {
    static_assert(sizeof(T) <= sizeof(WakeMemory));
    return reinterpret_cast<T*>(memory->bytes);
  }
  void deallocate(T*, std::size_t) noexcept {}
  friend bool operator==(const WakeAllocator&, const WakeAllocator&) = default;

  WakeMemory* memory;
};

struct AsioLoop::Reactor {
  struct Wake {
    using allocator_type = WakeAllocator<std::byte>;
    [[nodiscard]] allocator_type get_allocator() const noexcept { return allocator_type(memory); }
    void operator()() const { loop->runPosted(); }

    AsioLoop* loop;
    WakeMemory* memory;
  };

  struct Timer {
    asio::steady_timer timer;
    TimePoint armedFor = TimePoint::max();
  };

  WakeMemory wakeMemory;
  asio::io_context context{1};
  asio::executor_work_guard<asio::io_context::executor_type> work{context.get_executor()};
  /// With a single one, each short timer would cancel and restore the wait for a timeout, at two system calls.
  std::array<Timer, 2> timers = {Timer{asio::steady_timer(context)}, Timer{asio::steady_timer(context)}};

  /// Throws KafkaException if the process is out of file descriptors. The client's constructor propagates the
  /// exception.
  [[nodiscard]] static std::unique_ptr<Reactor> make() {
    try {
      return std::make_unique<Reactor>();
    } catch (const std::system_error& error) {
      throwError(Error(ErrorCode::IoFailed, std::string("cannot create an event loop: ") + error.what()));
    }
  }
};

std::unique_ptr<Loop> makeLoop(const Clock& clock) {
  if (SimulatedNetwork* simulated = SimulatedNetwork::current()) return simulated->makeLoop();
  return std::make_unique<AsioLoop>(clock);
}

AsioLoop::AsioLoop(const Clock& clock) : clock_(clock), reactor_(Reactor::make()) {
  // Reserve space so that posting a client's shutdown cannot fail. Swapping the lists preserves their capacity.
  constexpr std::size_t kRoom = 32;
  posted_.reserve(kRoom);
  running_.reserve(kRoom);
}

AsioLoop::~AsioLoop() = default;

asio::io_context& AsioLoop::context() noexcept { return reactor_->context; }

void AsioLoop::run() {
  const WithoutSigpipe held;  // sendfile() to a closed socket raises SIGPIPE and has no flag to prevent it
  runner_.store(std::this_thread::get_id());
  runTaken();  // the rest of the tasks, if one threw
  reactor_->context.run();
  runPosted();  // tasks accepted during shutdown must still run
  runner_.store(std::thread::id());
}

void AsioLoop::stop() {
  {
    MutexLock lock(mutex_);
    stopped_ = true;
  }
  reactor_->context.stop();
}

bool AsioLoop::runsHere() const noexcept {
  return runner_.load(std::memory_order_relaxed) == std::this_thread::get_id();
}

bool AsioLoop::post(Task task) {
  {
    MutexLock lock(mutex_);
    if (stopped_) return false;
    posted_.push_back(std::move(task));
    if (std::exchange(wakePending_, true)) return true;
  }
  const detail::CancellationGuard noCancel;  // without epoll, Asio writes to a pipe
  asio::post(reactor_->context, Reactor::Wake{this, &reactor_->wakeMemory});
  return true;
}

void AsioLoop::runPosted() {
  {
    MutexLock lock(mutex_);
    wakePending_ = false;
    running_.swap(posted_);
  }
  runTaken();
}

/// Runs all tasks by index and destroys them only afterwards. Tasks that they post go to posted_.
void AsioLoop::runTaken() {
  while (next_ < running_.size()) {
    Task& task = running_[next_];
    ++next_;  // first, because the task may throw
    task();
  }
  running_.clear();
  next_ = 0;
}

TimerId AsioLoop::schedule(TimePoint deadline, Task task) {
  const TimerId id = ++lastTimer_;
  timesById_.emplace(id, deadline);
  timers_.emplace(TimerKey{deadline, id}, std::move(task));
  try {
    armTimer();
  } catch (...) {  // a wait for other timers may be cancelled already, and the caller may carry on
    cancel(id);
    post([this] { armTimer(); });
    throw;
  }
  return id;
}

void AsioLoop::trimFramePoolLater() {
  // Under load, the pool must then allocate some blocks again, which takes about 1 % of this time.
  constexpr std::chrono::seconds kDelay(1);
  schedule(now() + kDelay, [this] { framePool_->trim(); });
  const TimerId timer = schedule(now() + SpareTimer::kIdleTime, [this] { framePool_->freeSpares(); });
  cancel(std::exchange(spareFramesTimer_, timer));
}

void AsioLoop::cancel(TimerId timer) {
  const auto at = timesById_.find(timer);
  if (at == timesById_.end()) return;
  timers_.erase({at->second, timer});
  timesById_.erase(at);  // a spurious firing is cheaper than rearming the reactor's timer
}

/// Arms the reactor for the earliest timer.
void AsioLoop::armTimer() {
  auto& [first, second] = reactor_->timers;
  if (timers_.empty()) return;
  const TimePoint deadline = timers_.begin()->first.deadline;
  if (deadline >= std::min(first.armedFor, second.armedFor)) return;
  Reactor::Timer& later = first.armedFor >= second.armedFor ? first : second;
  later.armedFor = TimePoint::max();
  later.timer.expires_at(deadline);  // this cancels its current wait
  later.timer.async_wait([this, &later](const asio::error_code& error) {
    if (error) return;  // it was rearmed
    later.armedFor = TimePoint::max();
    runTimers();
  });
  later.armedFor = deadline;
}

void AsioLoop::runTimers() {
  const TimePoint now = clock_.now();
  // Run one at a time, since a task may cancel or schedule timers. Timers added during this round wait for the next, so
  // a timer that reschedules itself cannot starve the loop.
  const TimerId last = lastTimer_;
  for (auto at = timers_.begin(); at != timers_.end() && at->first.deadline <= now;) {
    if (at->first.id > last) {
      ++at;
      continue;
    }
    Task task = std::move(at->second);
    timesById_.erase(at->first.id);
    timers_.erase(at);
    task();
    at = timers_.begin();
  }
  armTimer();
}

}  // namespace klamm::net

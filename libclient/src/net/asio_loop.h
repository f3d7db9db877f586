#pragma once
// The Asio implementation of Loop. Private to this directory.

#include <atomic>
#include <compare>
#include <map>
#include <memory>
#include <thread>
#include <vector>

#include "base/mutex.h"
#include "net/frame_pool.h"
#include "net/loop.h"

namespace asio {
class io_context;
}

namespace klamm::net {

/// Threading: see Loop.
class AsioLoop final : public Loop {
 public:
  explicit AsioLoop(const Clock& clock);
  ~AsioLoop() override;

  void run() override;
  void stop() override;
  bool post(Task task) override;
  TimerId schedule(TimePoint deadline, Task task) override;
  void cancel(TimerId timer) override;
  [[nodiscard]] bool runsHere() const noexcept override;
  [[nodiscard]] const Clock& clock() const noexcept override { return clock_; }

  [[nodiscard]] asio::io_context& context() noexcept;
  /// Returns the pool shared by this loop's connections.
  [[nodiscard]] const std::shared_ptr<FramePool>& framePool() const noexcept { return framePool_; }

 private:
  struct Reactor;
  struct TimerKey {
    TimePoint deadline;
    TimerId id;
    friend std::strong_ordering operator<=>(const TimerKey&, const TimerKey&) = default;
  };

  void runPosted();
  void runTaken();
  void runTimers();
  void armTimer();
  void trimFramePoolLater();

  const Clock& clock_;
  std::unique_ptr<Reactor> reactor_;
  const std::shared_ptr<FramePool> framePool_ = std::make_shared<FramePool>([this] { trimFramePoolLater(); });
  std::atomic<std::thread::id> runner_ = {};

  Mutex mutex_;
  std::vector<Task> posted_ KLAMM_GUARDED_BY(mutex_);
  bool wakePending_ KLAMM_GUARDED_BY(mutex_) = false;
  bool stopped_ KLAMM_GUARDED_BY(mutex_) = false;

  // Loop thread only.
  std::vector<Task> running_;  ///< reused across loop iterations
  std::size_t next_ = 0;       ///< index of the next task in running_
  std::map<TimerKey, Task> timers_;
  std::map<TimerId, TimePoint> timesById_;
  TimerId lastTimer_ = 0;
  TimerId spareFramesTimer_ = 0;
};

}  // namespace klamm::net

#pragma once
// The loop of a simulated client.

#include <deque>
#include <map>
#include <new>
#include <utility>

#include "net/loop.h"
#include "sim/core/world.h"

namespace klamm::sim {

/// Runs on a thread of the World and waits there for tasks and timers. Threading: simulated threads only.
class SimLoop final : public net::Loop {
 public:
  explicit SimLoop(World& world) : world_(world) {}

  void run() override {
    runner_ = world_.running();
    for (int tasks = 0; !stopped_;) {
      if (!runPosted() && !runTimer())
        (void)world_.wait(this, timers_.empty() ? TimePoint::max() : earliest());
      else if (++tasks % kTasksInARow == 0)
        world_.giveWay();
    }
    while (runPosted()) {
    }
    runner_ = 0;
  }
  void stop() override {
    stopped_ = true;
    world_.wake(this);
  }
  bool post(net::Task task) override {
    if (stopped_) return false;
    if (Memory::fails()) throw std::bad_alloc();  // the real loop allocates for each task
    posted_.push_back(std::move(task));
    world_.wake(this);
    return true;
  }
  net::TimerId schedule(TimePoint when, net::Task task) override {
    timers_.emplace(std::pair(when, ++lastTimer_), std::move(task));
    times_.emplace(lastTimer_, when);
    return lastTimer_;
  }
  void cancel(net::TimerId timer) override {
    const auto at = times_.find(timer);
    if (at == times_.end()) return;
    timers_.erase({at->second, timer});
    times_.erase(at);
  }
  [[nodiscard]] bool runsHere() const noexcept override { return runner_ != 0 && runner_ == world_.running(); }
  [[nodiscard]] const Clock& clock() const noexcept override { return world_.clock(); }

 private:
  /// Yield after this many tasks, because the client's queue may never be empty.
  static constexpr int kTasksInARow = 100;
  [[nodiscard]] TimePoint earliest() const { return timers_.begin()->first.first; }
  bool runPosted() {
    if (posted_.empty()) return false;
    net::Task task = std::move(posted_.front());
    posted_.pop_front();
    task();
    return true;
  }
  bool runTimer() {
    if (timers_.empty() || earliest() > world_.now()) return false;
    const auto first = timers_.begin();
    net::Task task = std::move(first->second);
    times_.erase(first->first.second);
    timers_.erase(first);
    task();
    return true;
  }

  World& world_;
  World::ThreadId runner_ = 0;
  bool stopped_ = false;
  std::deque<net::Task> posted_;
  std::map<std::pair<TimePoint, net::TimerId>, net::Task> timers_;
  std::map<net::TimerId, TimePoint> times_;
  net::TimerId lastTimer_ = 0;
};

}  // namespace klamm::sim

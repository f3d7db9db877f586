#pragma once
// The one queue of events in virtual time, and the processes that run on it. They can end and freeze.

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <unordered_map>
#include <utility>
#include <vector>

#include "net/loop.h"
#include "sim/core/trace.h"
#include "support/fakes/manual_clock.h"

namespace klamm::sim {

/// One incarnation of a process. Its pending events end with it. Threading: one thread.
struct Process {
  bool isAlive = true;
  TimePoint frozenUntil = {};
  std::function<void()> afterEvent = {};
};

/// Runs events in the order of their times, and then of their creation. Threading: one thread.
class Scheduler {
 public:
  /// The clock begins at `origin`, and has run for `uptime` when the run starts.
  explicit Scheduler(Trace::Listener listener = {}, TimePoint origin = {}, Duration uptime = std::chrono::hours(1))
      : clock_(clockAt(origin, uptime)), trace_(clock_, std::move(listener)) {}

  /// Adds an event, which must not block. Without an owner, it runs regardless of what happens to the processes.
  void at(TimePoint when, net::Task task, std::shared_ptr<Process> owner = nullptr) {
    const Memory::NoFailureScope noFailures;
    ++last_;
    events_.emplace(std::pair(when, last_), Event{std::move(task), std::move(owner)});
  }
  void in(Duration time, net::Task task, std::shared_ptr<Process> owner = nullptr) {
    at(now() + time, std::move(task), std::move(owner));
  }
  /// Adds an event that can be cancelled. A time in the past means now.
  net::TimerId schedule(TimePoint when, net::Task task, std::shared_ptr<Process> owner = nullptr) {
    when = std::max(when, now());
    at(when, std::move(task), std::move(owner));
    timers_.emplace(last_, when);
    return last_;
  }
  void cancel(net::TimerId id) {
    if (const auto timer = timers_.extract(id)) events_.erase({timer.mapped(), id});
  }
  /// Ends the process and destroys its events. Call it while the objects that they refer to still exist.
  void endProcess(Process& process) {
    process.isAlive = false;
    std::vector<net::Task> dead;
    for (auto& [when, event] : events_)
      if (event.owner != nullptr && !event.owner->isAlive) dead.push_back(std::move(event.task));
  }
  /// Runs the events of the next `time`. It is a violation if endless events keep time from advancing.
  void pass(Duration time) {
    constexpr int kMaxEvents = 200'000;
    const TimePoint until = now() + time;
    for (int count = 1; nextEvent() <= until; ++count) {
      if (count > kMaxEvents) {
        trace_.reportViolation("the nodes never rest");
        return;
      }
      runNextEvent();
    }
    advanceTo(until);
  }
  [[nodiscard]] const Clock& clock() const noexcept { return clock_; }
  [[nodiscard]] TimePoint now() const noexcept { return clock_.peek(); }
  [[nodiscard]] Trace& trace() noexcept { return trace_; }

 protected:
  [[nodiscard]] TimePoint nextEvent() const noexcept {
    return events_.empty() ? TimePoint::max() : events_.begin()->first.first;
  }
  void runNextEvent() {
    auto node = events_.extract(events_.begin());
    auto& [when, id] = node.key();
    auto& [task, owner] = node.mapped();
    const bool isTimer = timers_.erase(id) != 0;
    advanceTo(when);
    if (owner != nullptr && !owner->isAlive) return;
    if (owner != nullptr && owner->frozenUntil > now()) {
      when = owner->frozenUntil;
      if (isTimer) timers_.emplace(id, when);
      events_.insert(std::move(node));
      return;
    }
    task();
    if (owner != nullptr && owner->isAlive && owner->afterEvent) owner->afterEvent();
  }
  void advanceTo(TimePoint time) noexcept { clock_.advance(std::max(time, now()) - now()); }

  test::ManualClock clock_;

 private:
  struct Event {
    net::Task task;
    std::shared_ptr<Process> owner;
  };
  static test::ManualClock clockAt(TimePoint origin, Duration uptime) {
    test::ManualClock clock(origin);
    clock.advance(uptime);
    return clock;
  }

  Trace trace_;
  std::unordered_map<net::TimerId, TimePoint> timers_;
  std::map<std::pair<TimePoint, net::TimerId>, Event> events_;
  net::TimerId last_ = 0;
};

/// The loop of a new process. Its tasks and timers are events. Threading: one thread.
class ProcessLoop : public net::Loop {
 public:
  explicit ProcessLoop(Scheduler& scheduler) : scheduler_(scheduler) {}
  void run() override {}
  void stop() override {}
  bool post(net::Task task) override {
    scheduler_.at(scheduler_.now(), std::move(task), process);
    return true;
  }
  net::TimerId schedule(TimePoint when, net::Task task) override {
    return scheduler_.schedule(when, std::move(task), process);
  }
  void cancel(net::TimerId timer) override { scheduler_.cancel(timer); }
  [[nodiscard]] bool runsHere() const noexcept override { return true; }
  [[nodiscard]] const Clock& clock() const noexcept override { return scheduler_.clock(); }

  const std::shared_ptr<Process> process = std::make_shared<Process>();

 protected:
  Scheduler& scheduler_;
};

}  // namespace klamm::sim

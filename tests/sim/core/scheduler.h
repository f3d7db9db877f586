#pragma once
// Processes that end, freeze and start again, on one queue of events in virtual time.

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <unordered_map>
#include <utility>
#include <vector>

#include "net/loop.h"

namespace klamm::quorum_sim {

/// One incarnation of a process. Its pending events end with it. Threading: one thread.
struct Process {
  bool isAlive = true;
  TimePoint frozenUntil = {};
  std::function<void()> afterEvent = {};
};

/// All pending events, ordered by time and then by creation. Threading: one thread.
class Events {
 public:
  /// An event without an owner runs regardless of what happens to the processes.
  std::uint64_t add(TimePoint when, net::Task task, std::shared_ptr<Process> owner = nullptr) {
    when = times_[++last_] = std::max(when, clock_.time);
    events_.emplace(std::pair(when, last_), Event{std::move(task), std::move(owner)});
    return last_;
  }
  void cancel(std::uint64_t id) {
    if (const auto time = times_.extract(id)) events_.erase({time.mapped(), id});
  }
  /// Destroys the events of processes that have ended, while the objects that they refer to still exist.
  void dropDead() {
    std::vector<Event> dead;
    for (auto& [when, event] : events_)
      if (event.owner != nullptr && !event.owner->isAlive) dead.push_back({std::move(event.task)});
  }
  /// Advances time to `until`. Returns false if endless events keep time from advancing.
  [[nodiscard]] bool runUntil(TimePoint until) {
    constexpr int kMaxEvents = 200'000;
    int count = 0;
    while (!events_.empty() && events_.begin()->first.first <= until) {
      if (++count > kMaxEvents) return false;
      auto node = events_.extract(events_.begin());
      times_.erase(node.key().second);
      clock_.time = std::max(clock_.time, node.key().first);
      const std::shared_ptr<Process>& owner = node.mapped().owner;
      if (owner != nullptr && !owner->isAlive) continue;
      if (owner != nullptr && owner->frozenUntil > clock_.time) {
        node.key().first = times_[node.key().second] = owner->frozenUntil;
        events_.insert(std::move(node));
        continue;
      }
      node.mapped().task();
      if (owner != nullptr && owner->isAlive && owner->afterEvent) owner->afterEvent();
    }
    clock_.time = std::max(clock_.time, until);
    return true;
  }
  [[nodiscard]] const Clock& clock() const noexcept { return clock_; }
  [[nodiscard]] TimePoint now() const noexcept { return clock_.time; }

 private:
  struct Event {
    net::Task task;
    std::shared_ptr<Process> owner = {};
  };
  struct VirtualClock final : Clock {
    [[nodiscard]] TimePoint now() const noexcept override { return time; }
    [[nodiscard]] std::int64_t wallMillis() const noexcept override {
      return 1'700'000'000'000 + std::chrono::duration_cast<Millis>(time.time_since_epoch()).count();
    }
    TimePoint time = TimePoint(std::chrono::hours(1));
  };
  VirtualClock clock_;
  std::unordered_map<std::uint64_t, TimePoint> times_;  ///< by id
  std::map<std::pair<TimePoint, std::uint64_t>, Event> events_;
  std::uint64_t last_ = 0;
};

/// The loop of one process. Threading: one thread.
class ProcessLoop : public net::Loop {
 public:
  ProcessLoop(Events& events, std::shared_ptr<Process> process) : events_(events), process_(std::move(process)) {}
  void run() override {}
  void stop() override {}
  bool post(net::Task task) override {
    events_.add(events_.now(), std::move(task), process_);
    return true;
  }
  net::TimerId schedule(TimePoint when, net::Task task) override {
    return events_.add(when, std::move(task), process_);
  }
  void cancel(net::TimerId timer) override { events_.cancel(timer); }
  [[nodiscard]] bool runsHere() const noexcept override { return true; }
  [[nodiscard]] const Clock& clock() const noexcept override { return events_.clock(); }
  [[nodiscard]] const std::shared_ptr<Process>& process() const noexcept { return process_; }

 private:
  Events& events_;
  std::shared_ptr<Process> process_;
};

}  // namespace klamm::quorum_sim

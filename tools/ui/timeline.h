#pragma once
// What happened in a cluster: elections, ISR changes and faults.

#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "inspect/snapshot.h"

namespace klamm::tools::ui {

struct Event {
  std::int64_t time = 0;   ///< when it was seen, in milliseconds since 1970
  std::int64_t after = 0;  ///< it happened between this and `time`
  std::string kind = {};   ///< "fault", "node-down", "node-up", "controller", "leader", "offline", "isr-shrink", ...
  std::string text = {};
  TopicPartitions partitions = {};  ///< empty if it concerns the whole cluster; internal topics come last
};

[[nodiscard]] std::int64_t millisOf(std::chrono::system_clock::time_point time) noexcept;

/// Returns the changes, causes first. Partitions that changed in the same way share one event.
[[nodiscard]] std::vector<Event> changesBetween(const inspect::Snapshot& before, const inspect::Snapshot& now);

/// Keeps the latest events. Threading: any thread.
class Timeline {
 public:
  using Events = std::deque<std::shared_ptr<const Event>>;
  static constexpr std::size_t kMaxEvents = 300;
  static constexpr std::size_t kMaxPartitions = 100'000;

  void add(Event event);
  /// Returns the newest first.
  [[nodiscard]] Events events() const;

 private:
  mutable Mutex mutex_;
  Events events_ KLAMM_GUARDED_BY(mutex_);
  std::size_t partitions_ KLAMM_GUARDED_BY(mutex_) = 0;
};

}  // namespace klamm::tools::ui

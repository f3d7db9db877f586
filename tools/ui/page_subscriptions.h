#pragma once
// Decides what the collector reads, from the pages that are in view.

#include <map>
#include <optional>
#include <string>

#include "base/clock.h"
#include "inspect/inspector.h"

namespace klamm::tools::ui {

/// What a page shows beyond nodes, leaders and ISRs.
struct PageNeeds {
  bool offsets = false;    ///< of all topics
  bool groups = false;     ///< all groups, with their lag
  std::string topic = {};  ///< this topic's offsets, replica positions and settings
};
[[nodiscard]] bool covers(const inspect::Scope& scope, const PageNeeds& needs);

/// Threading: one thread at a time.
class PageSubscriptions {
 public:
  /// A page counts as in view for this long after a request.
  static constexpr Millis kViewTime{10'000};
  /// The timeline continues for longer, because the user may be running a test in another window.
  static constexpr Millis kTimelineTime{600'000};
  static constexpr std::size_t kMaxTopics = 8;

  void subscribe(const PageNeeds& needs, TimePoint now);
  /// Returns nullopt if there is nothing to read.
  [[nodiscard]] std::optional<inspect::Scope> scope(TimePoint now) const;

 private:
  TimePoint timelineUntil_ = TimePoint::min();
  TimePoint offsetsUntil_ = TimePoint::min();
  TimePoint groupsUntil_ = TimePoint::min();
  std::map<std::string, TimePoint> topicsUntil_;
};

}  // namespace klamm::tools::ui

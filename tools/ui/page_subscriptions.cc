#include "ui/page_subscriptions.h"

#include <algorithm>

namespace klamm::tools::ui {

bool covers(const inspect::Scope& scope, const PageNeeds& needs) {
  return !(needs.offsets && scope.offsetsOf) && !(needs.groups && scope.groups) &&
         (needs.topic.empty() || scope.replicasOf.contains(needs.topic));
}

void PageSubscriptions::subscribe(const PageNeeds& needs, TimePoint now) {
  timelineUntil_ = now + kTimelineTime;
  if (needs.offsets) offsetsUntil_ = now + kViewTime;
  if (needs.groups) groupsUntil_ = now + kViewTime;
  if (!needs.topic.empty()) topicsUntil_[needs.topic] = now + kViewTime;
  if (topicsUntil_.size() > kMaxTopics)
    topicsUntil_.erase(std::ranges::min_element(topicsUntil_, {}, [](const auto& entry) { return entry.second; }));
}

std::optional<inspect::Scope> PageSubscriptions::scope(TimePoint now) const {
  if (now >= timelineUntil_) return std::nullopt;
  inspect::Scope scope;
  if (now >= offsetsUntil_) scope.offsetsOf.emplace();
  if (now >= groupsUntil_) scope.groups.emplace();
  for (const auto& [topic, until] : topicsUntil_)
    if (now < until) scope.replicasOf.insert(topic);
  return scope;
}

}  // namespace klamm::tools::ui

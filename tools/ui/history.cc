#include "ui/history.h"

#include <algorithm>
#include <cmath>
#include <limits>

namespace klamm::tools::ui {
namespace {

constexpr float kNoValue = -1;
constexpr double kUnknownAddend = std::numeric_limits<double>::quiet_NaN();

template <class T>
double addend(const std::optional<T>& value) {
  return value ? static_cast<double>(*value) : kUnknownAddend;
}

void measureReplicas(const inspect::TopicStatus& topic, Measurements& sums) {
  std::map<std::int32_t, double> lags;
  for (const auto& partition : topic.partitions) {
    for (const auto& replica : partition.replicas) {
      const double lag = addend(partition.highWatermark) - addend(replica.logEndOffset);
      lags[replica.node] += lag < 0 ? 0 : lag;
    }
  }
  for (const auto& [node, lag] : lags)
    if (!std::isnan(lag)) sums[{Series::Kind::ReplicaLag, subjectOf(topic), node}] = lag;
}

}  // namespace

const std::string& subjectOf(const inspect::TopicStatus& topic) noexcept {
  return topic.id.empty() ? topic.name : topic.id;
}

Measurements measure(const inspect::Snapshot& snapshot) {
  using Kind = Series::Kind;
  Measurements sums;
  for (const auto& topic : snapshot.topics) {
    if (topic.rate) sums[{Kind::TopicRate, subjectOf(topic)}] = *topic.rate;
    if (!topic.isInternal) sums[{Kind::ClusterRate}] += addend(topic.rate);
    measureReplicas(topic, sums);
  }
  // A group without a coordinator has an error and a finding. One that the user may not see has only an error.
  const bool lacksGroups = snapshot.lacksGroups || std::ranges::any_of(snapshot.groups, [](const auto& group) {
                             return !group.error.empty() && !group.findings.empty();
                           });
  for (const auto& group : snapshot.groups) {
    sums[{Kind::GroupRate, group.id}] = addend(group.rate);
    sums[{Kind::GroupLag, group.id}] = addend(group.lag);
    for (const auto& partition : group.partitions) {
      const inspect::TopicStatus* topic = snapshot.topic(partition.partition.topic);
      if (topic == nullptr || !partition.countsForLag() || lacksGroups) continue;
      sums[{Kind::TopicLag, subjectOf(*topic)}] += addend(partition.lag);
      sums[{Kind::ClusterLag}] += addend(partition.lag);
    }
  }
  std::erase_if(sums, [](const auto& sum) { return std::isnan(sum.second); });
  return sums;
}

void History::add(std::int64_t time, const Measurements& measurements) {
  const MutexLock lock(mutex_);
  // The second condition starts over if the clock was set back.
  while (!times_.empty() && (times_.front() < time - kSpan.count() || times_.back() > time)) {
    times_.pop_front();
    ++firstSample_;
  }
  const auto sample = static_cast<std::uint32_t>(firstSample_ + times_.size());
  times_.push_back(time);
  for (const auto& measurement : measurements) changes_.try_emplace(measurement.first);
  for (auto& [series, changes] : changes_) {
    const auto found = measurements.find(series);
    const float value = found == measurements.end() ? kNoValue : static_cast<float>(found->second);
    if (changes.empty() || changes.back().value != value) changes.push_back({sample, value});
    while (changes.size() > 1 && changes[1].sample <= firstSample_) changes.erase(changes.begin());
  }
  std::erase_if(changes_, [](const auto& entry) { return entry.second.size() == 1 && entry.second[0].value < 0; });
}

std::vector<History::Point> History::points(const Series& series, std::size_t count) const {
  const MutexLock lock(mutex_);
  std::vector<Point> points;
  const auto found = changes_.find(series);
  if (found == changes_.end()) return points;
  auto next = found->second.begin();
  float value = kNoValue;
  for (std::size_t i = times_.size() - std::min(count, times_.size()); i < times_.size(); ++i) {
    for (; next != found->second.end() && next->sample <= firstSample_ + i; ++next) value = next->value;
    points.emplace_back(times_[i], value < 0 ? std::nullopt : std::optional(value));
  }
  return points;
}

}  // namespace klamm::tools::ui

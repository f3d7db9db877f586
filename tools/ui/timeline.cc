#include "ui/timeline.h"

#include <algorithm>
#include <map>

#include "base/format.h"

namespace klamm::tools::ui {
namespace {

using inspect::NodeStatus;
using inspect::PartitionStatus;

bool isInSync(const PartitionStatus& partition, std::int32_t node) {
  return std::ranges::any_of(partition.replicas,
                             [node](const auto& replica) { return replica.node == node && replica.isInSync; });
}

class ChangeFinder {
 public:
  ChangeFinder(const inspect::Snapshot& before, const inspect::Snapshot& now) : before_(before), now_(now) {}

  std::vector<Event> find() && {
    for (const NodeStatus& node : now_.nodes) compare(node);
    if (now_.controller && now_.controller != before_.controller)
      event("controller", formatted("Node {} is the active controller", *now_.controller));
    for (const bool isInternal : {false, true}) {
      for (const inspect::TopicStatus& topic : now_.topics)
        if (topic.isInternal == isInternal) compare(topic);
    }
    return std::move(events_);
  }

 private:
  Event& event(const char* kind, const std::string& text) {
    const auto [entry, isNew] = indexes_.try_emplace(text, events_.size());
    if (isNew)
      events_.push_back(
          {.time = millisOf(now_.takenAt), .after = millisOf(before_.takenAt), .kind = kind, .text = text});
    return events_[entry->second];
  }

  void compare(const NodeStatus& node) {
    const auto old = std::ranges::find(before_.nodes, node.id, &NodeStatus::id);
    if (node.state == NodeStatus::State::Unknown || (old != before_.nodes.end() && old->state == node.state)) return;
    event(node.state == NodeStatus::State::Up ? "node-up" : "node-down",
          formatted("Node {} is {}", node.id, toString(node.state)));
  }

  void compare(const inspect::TopicStatus& topic) {
    const inspect::TopicStatus* old = before_.topic(topic.name);
    const std::size_t known = old != nullptr && old->id == topic.id ? old->partitions.size() : 0;
    for (std::size_t i = 0; i < topic.partitions.size(); ++i) {
      const PartitionStatus& partition = topic.partitions[i];
      if (i < known)
        compare(topic.name, old->partitions[i], partition);
      else if (partition.leaderEpoch > 0)  // a test can create a topic and kill its leader between two snapshots
        compare(topic.name, {.replicas = partition.replicas}, partition);
    }
  }

  void compare(const std::string& topic, const PartitionStatus& old, const PartitionStatus& partition) {
    const auto add = [&](const char* kind, const std::string& text) {
      event(kind, text).partitions.push_back({topic, partition.partition});
    };
    for (const auto& replica : old.replicas)
      if (replica.isInSync && !isInSync(partition, replica.node))
        add("isr-shrink", formatted("Node {} left the ISR", replica.node));
    for (const auto& replica : partition.replicas)
      if (replica.isInSync && !isInSync(old, replica.node))
        add("isr-expand", formatted("Node {} joined the ISR", replica.node));
    if (old.leader == partition.leader) {
      if (old.leader && old.leaderEpoch && partition.leaderEpoch > old.leaderEpoch)
        add("leader", formatted("Node {} is the leader of a new epoch", *old.leader));
      return;
    }
    if (!partition.leader)
      add("offline", formatted("No leader after node {}", *old.leader));
    else if (old.leader)
      add("leader", formatted("Node {} replaced node {} as leader", *partition.leader, *old.leader));
    else
      add("leader", formatted("Node {} became leader", *partition.leader));
  }

  const inspect::Snapshot& before_;
  const inspect::Snapshot& now_;
  std::vector<Event> events_;
  std::map<std::string, std::size_t> indexes_;
};

}  // namespace

std::int64_t millisOf(std::chrono::system_clock::time_point time) noexcept {
  return std::chrono::duration_cast<Millis>(time.time_since_epoch()).count();
}

std::vector<Event> changesBetween(const inspect::Snapshot& before, const inspect::Snapshot& now) {
  return ChangeFinder(before, now).find();
}

void Timeline::add(Event event) {
  const MutexLock lock(mutex_);
  partitions_ += event.partitions.size();
  const auto place = std::ranges::find_if(events_, [&](const auto& other) { return other->time <= event.time; });
  events_.insert(place, std::make_shared<const Event>(std::move(event)));
  while (events_.size() > kMaxEvents || (partitions_ > kMaxPartitions && events_.size() > 1)) {
    partitions_ -= events_.back()->partitions.size();
    events_.pop_back();
  }
}

Timeline::Events Timeline::events() const {
  const MutexLock lock(mutex_);
  return events_;
}

}  // namespace klamm::tools::ui

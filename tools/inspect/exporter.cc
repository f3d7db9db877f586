#include "inspect/exporter.h"

#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <string>

#include "metrics/page.h"

namespace klamm::tools::inspect {
namespace {

using MetricsPage = broker::metrics::Page;

void exportBrokers(MetricsPage& page, const Snapshot& snapshot) {
  std::size_t listed = 0;
  page.metric("kafka_broker_info", "Always 1. The labels identify a broker that the cluster lists.");
  for (const NodeStatus& node : snapshot.nodes) {
    if (!node.isBroker || node.state == NodeStatus::State::Down) continue;
    page.add({{"address", node.address}, {"id", std::to_string(node.id)}}, 1);
    ++listed;
  }
  page.metric("kafka_brokers", "Brokers that the cluster lists.").add({}, listed);
}

void exportTopics(MetricsPage& page, const Snapshot& snapshot) {
  page.metric("kafka_topic_partitions", "Partitions of a topic.");
  for (const TopicStatus& topic : snapshot.topics) {
    if (!topic.partitions.empty()) page.add({{"topic", topic.name}}, topic.partitions.size());
  }
  const auto add = [&](const std::string& name, const char* help, const auto& valueOf) {
    page.metric("kafka_topic_partition_" + name, help);
    for (const TopicStatus& topic : snapshot.topics) {
      for (const PartitionStatus& each : topic.partitions)
        page.add({{"partition", std::to_string(each.partition)}, {"topic", topic.name}}, valueOf(each));
    }
  };
  const auto inSync = [](auto& each) { return std::ranges::count(each.replicas, true, &ReplicaStatus::isInSync); };
  add("current_offset", "The high watermark.", [](auto& each) { return each.highWatermark; });
  add("oldest_offset", "The log start offset.", [](auto& each) { return each.logStartOffset; });
  add("leader", "The node id of the leader.", [](auto& each) { return each.leader; });
  add("replicas", "Assigned replicas.", [](auto& each) { return each.replicas.size(); });
  add("in_sync_replica", "Replicas in the ISR.", inSync);
  add("leader_is_preferred", "1 if the first replica leads, otherwise 0.",
      [](auto& each) { return !each.replicas.empty() && each.leader == each.replicas.front().node; });
  add("under_replicated_partition", "1 if a replica is outside the ISR, otherwise 0.",
      [&](auto& each) { return inSync(each) < std::ssize(each.replicas); });
}

struct ExportedGroups {
  std::string label;
  std::vector<std::reference_wrapper<const GroupStatus>> groups = {};
};

/// Returns the share groups, or all others.
ExportedGroups exportMembers(MetricsPage& page, const Snapshot& snapshot, bool ofShareGroups) {
  ExportedGroups kind{ofShareGroups ? "sharegroup" : "consumergroup"};
  page.metric("kafka_" + kind.label + "_members", "Members of a group.");
  for (const GroupStatus& group : snapshot.groups) {
    if (group.isShareGroup() != ofShareGroups) continue;
    kind.groups.emplace_back(group);
    if (group.error.empty() && !group.state.empty()) page.add({{kind.label, group.id}}, group.members.size());
  }
  return kind;
}

/// Adds a value for each committed partition, and its sum for each topic.
void exportOffsets(MetricsPage& page, const ExportedGroups& kind, const std::string& suffix, const std::string& help,
                   MaybeOffset GroupPartition::* value) {
  const std::string name = "kafka_" + kind.label + "_" + suffix;
  page.metric(name, help + ".");
  for (const GroupStatus& group : kind.groups) {
    for (const GroupPartition& each : group.partitions) {
      if (!each.countsForLag()) continue;
      const auto& [topic, partition] = each.partition;
      page.add({{kind.label, group.id}, {"partition", std::to_string(partition)}, {"topic", topic}}, each.*value);
    }
  }
  // promtool rejects a gauge whose name ends in _sum.
  page.metric(name + "_sum", help + ", summed over a topic.", broker::metrics::Type::Untyped);
  for (const GroupStatus& group : kind.groups) {
    std::map<std::string, std::optional<double>> sums;
    for (const GroupPartition& each : group.partitions) {
      if (!each.countsForLag()) continue;
      auto& sum = sums.try_emplace(each.partition.topic, 0).first->second;
      if (!(each.*value)) sum.reset();
      if (sum) *sum += static_cast<double>(*(each.*value));
    }
    for (const auto& [topic, sum] : sums) page.add({{kind.label, group.id}, {"topic", topic}}, sum);
  }
}

}  // namespace

std::string metricsOf(const Snapshot& snapshot) {
  if (!snapshot.error.empty()) return {};
  MetricsPage page;
  exportBrokers(page, snapshot);
  exportTopics(page, snapshot);
  const ExportedGroups consumers = exportMembers(page, snapshot, /*ofShareGroups=*/false);
  exportOffsets(page, consumers, "current_offset", "The committed offset", &GroupPartition::committed);
  exportOffsets(page, consumers, "lag", "The high watermark minus the committed offset", &GroupPartition::lag);
  const ExportedGroups shares = exportMembers(page, snapshot, /*ofShareGroups=*/true);
  exportOffsets(page, shares, "start_offset", "The start offset", &GroupPartition::committed);
  exportOffsets(page, shares, "lag", "Records that are neither accepted nor archived", &GroupPartition::lag);
  return page.finish();
}

}  // namespace klamm::tools::inspect

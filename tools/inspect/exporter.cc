#include "inspect/exporter.h"

#include <algorithm>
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

/// Adds a value for each committed partition, and its sum for each topic.
void exportOffsets(MetricsPage& page, const Snapshot& snapshot, const std::string& name, const std::string& help,
                   MaybeOffset GroupPartition::* value) {
  page.metric(name, help + ".");
  for (const GroupStatus& group : snapshot.groups) {
    for (const GroupPartition& each : group.partitions) {
      if (!each.committed) continue;
      const auto& [topic, partition] = each.partition;
      page.add({{"consumergroup", group.id}, {"partition", std::to_string(partition)}, {"topic", topic}}, each.*value);
    }
  }
  // promtool rejects a gauge whose name ends in _sum.
  page.metric(name + "_sum", help + ", summed over a topic.", broker::metrics::Type::Untyped);
  for (const GroupStatus& group : snapshot.groups) {
    std::map<std::string, std::optional<double>> sums;
    for (const GroupPartition& each : group.partitions) {
      if (!each.committed) continue;
      auto& sum = sums.try_emplace(each.partition.topic, 0).first->second;
      if (!(each.*value)) sum.reset();
      if (sum) *sum += static_cast<double>(*(each.*value));
    }
    for (const auto& [topic, sum] : sums) page.add({{"consumergroup", group.id}, {"topic", topic}}, sum);
  }
}

}  // namespace

std::string metricsOf(const Snapshot& snapshot) {
  if (!snapshot.error.empty()) return {};
  MetricsPage page;
  exportBrokers(page, snapshot);
  exportTopics(page, snapshot);
  page.metric("kafka_consumergroup_members", "Members of a group.");
  for (const GroupStatus& group : snapshot.groups) {
    if (group.error.empty() && !group.state.empty()) page.add({{"consumergroup", group.id}}, group.members.size());
  }
  exportOffsets(page, snapshot, "kafka_consumergroup_current_offset", "The committed offset",
                &GroupPartition::committed);
  exportOffsets(page, snapshot, "kafka_consumergroup_lag", "The high watermark minus the committed offset",
                &GroupPartition::lag);
  return page.finish();
}

}  // namespace klamm::tools::inspect

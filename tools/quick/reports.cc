#include "quick/reports.h"

#include <algorithm>
#include <map>
#include <tuple>

#include "base/format.h"
#include "common/lists.h"

namespace klamm::tools::quick {
namespace {

using inspect::GroupPartition;
using inspect::GroupStatus;
using inspect::Health;
using inspect::NodeStatus;
using inspect::PartitionStatus;
using inspect::Snapshot;
using inspect::TopicStatus;

Cell textCell(std::string_view text, Style style = Style::Plain) {
  return text.empty() ? Cell{"-", Style::Dim} : Cell{std::string(text), style};
}

std::string withCommas(std::string digits, const ReportOptions& options) {
  if (!options.groupsDigits) return digits;
  for (std::size_t end = digits.size(); end > 3; end -= 3) digits.insert(end - 3, 1, ',');
  return digits;
}

Cell numberCell(inspect::MaybeOffset number, const ReportOptions& options = {}, Style ifPositive = Style::Plain) {
  return textCell(number ? withCommas(std::to_string(*number), options) : "", number > 0 ? ifPositive : Style::Plain);
}

Cell rateCell(std::optional<double> rate, const ReportOptions& options) {
  if (!rate || *rate <= 0) return textCell(rate ? "0" : "", Style::Dim);
  return {*rate < 10 ? formatted("{:.1f}", *rate) : withCommas(formatted("{:.0f}", *rate), options), Style::Cyan};
}

Cell sizeCell(const TopicStatus& topic) {
  if (!topic.size) return textCell("");
  constexpr const char* kUnits[] = {"B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"};
  auto size = static_cast<double>(*topic.size);
  std::size_t unit = 0;
  for (; size >= 1024; ++unit) size /= 1024;
  // No space before the unit, so that awk sees one field.
  return {formatted("{:.{}f}{}{}", size, unit > 0 && size < 10 ? 1 : 0, kUnits[unit], topic.isSizePartial ? "+" : "")};
}

Cell healthCell(Health health) {
  constexpr Style kStyles[] = {Style::Green, Style::Yellow, Style::Red, Style::Red, Style::Red};
  return textCell(toString(health), kStyles[static_cast<std::size_t>(health)]);
}

Cell stateCell(const GroupStatus& group) {
  if (group.state.empty()) return {"unknown", Style::Red};
  if (group.isRebalancing()) return {group.state, Style::Yellow};
  return {group.state, group.members.empty() ? Style::Plain : Style::Green};
}

std::string counted(std::size_t count, std::string_view noun) {
  return formatted("{} {}{}", count, noun, count == 1 ? "" : "s");
}

Block tableOf(std::string columns, std::string_view header) {
  Block table{std::move(columns), {Row()}};
  for (std::string& name : splitList(header)) table.rows.front().push_back({std::move(name)});
  return table;
}

/// Orders by descending rank, and keeps the order of equal items.
template <class Item, class Rank>
std::vector<const Item*> ranked(const std::vector<Item>& items, Rank rank) {
  std::multimap<decltype(rank(items.front())), const Item*, std::greater<>> byRank;
  for (const Item& item : items) byRank.emplace(rank(item), &item);
  std::vector<const Item*> order;
  for (const auto& entry : byRank) order.push_back(entry.second);
  return order;
}

Block warningLines(const Snapshot& snapshot) {
  Block lines;
  for (const NodeStatus& node : snapshot.nodes)
    if (node.state == NodeStatus::State::Unreachable)
      lines.rows.push_back({{"warning:", Style::Yellow}, {formatted("cannot reach node {}: {}", node.id, node.error)}});
  for (const std::string& warning : snapshot.warnings) lines.rows.push_back({{"warning:", Style::Yellow}, {warning}});
  return lines;
}

Block clusterSummary(const Snapshot& snapshot, const ReportOptions& options) {
  std::size_t brokers = 0, up = 0, topics = 0, partitions = 0;
  for (const NodeStatus& node : snapshot.nodes) {
    if (node.isBroker) ++brokers;
    if (node.state == NodeStatus::State::Up) ++up;
  }
  std::map<Health, std::size_t, std::greater<>> unhealthy;
  for (const TopicStatus& topic : snapshot.topics) {
    if (!topic.isInternal || options.hasInternalTopics) ++topics;
    partitions += topic.partitions.size();
    for (const PartitionStatus& partition : topic.partitions)
      if (partition.health != Health::Healthy) ++unhealthy[partition.health];
  }
  const std::size_t hidden = snapshot.topics.size() - topics;
  Row sizes{
      {formatted("{}{}, {}, {}", counted(topics, "topic"), hidden > 0 ? formatted(" and {} internal", hidden) : "",
                 snapshot.lacksGroups ? "an unknown number of groups" : counted(snapshot.groups.size(), "group"),
                 counted(partitions, "partition"))}};
  for (const auto& [health, count] : unhealthy) {
    sizes.back().text += sizes.size() == 1 ? ':' : ',';
    sizes.push_back({formatted("{} {}", count, toString(health)), healthCell(health).style});
  }
  const Row title{
      {formatted("Cluster {}:", snapshot.clusterId), Style::Bold},
      {formatted("{} of {} up,", up, counted(brokers, "broker")), up == brokers ? Style::Green : Style::Red},
      snapshot.controller ? Cell{formatted("controller {}", *snapshot.controller)}
                          : Cell{"controller unknown", Style::Yellow}};
  return {.rows = {title, sizes}};
}

Block nodeTable(const Snapshot& snapshot, const ReportOptions& options) {
  constexpr Style kStyles[] = {Style::Green, Style::Red, Style::Red, Style::Dim};
  const auto styleOf = [&](const NodeStatus& node) { return kStyles[static_cast<std::size_t>(node.state)]; };
  Block table = tableOf("lll-lrr", "NODE,STATE,ADDRESS,RACK,ROLES,LEADERS,REPLICAS");
  for (const NodeStatus* node :
       ranked(snapshot.nodes, [&](const NodeStatus& status) { return styleOf(status) == Style::Red; })) {
    std::vector<std::string> roles;
    if (node->isBroker) roles.emplace_back("broker");
    const bool isController = node->id == snapshot.controller;
    if (isController || node->isVoter) roles.emplace_back(isController ? "controller" : "voter");
    if (node->rack) table.columns[3] = 'l';
    table.rows.push_back({numberCell(node->id), textCell(toString(node->state), styleOf(*node)),
                          textCell(node->address), textCell(node->rack.value_or("")), textCell(joinList(roles)),
                          numberCell(node->leaders, options), numberCell(node->replicas, options)});
  }
  return table;
}

Block topicTable(const Snapshot& snapshot, const ReportOptions& options) {
  Block table = tableOf(options.hasRates ? "lrrrrrl-" : "lrrrr-l-",
                        "TOPIC,PARTITIONS,REPLICAS,RECORDS,SIZE,RECORDS/S,HEALTH,SCHEMA");
  const auto rank = [](const TopicStatus& status) {
    return std::tuple(status.health, !status.isInternal, status.rate.value_or(0));
  };
  for (const TopicStatus* topic : ranked(snapshot.topics, rank)) {
    if (topic->isInternal && !options.hasInternalTopics && topic->health == Health::Healthy) continue;
    const auto& partitions = topic->partitions;
    const std::string schema = topic->schemaText();
    if (!schema.empty()) table.columns.back() = 'l';
    table.rows.push_back({textCell(topic->name), numberCell(std::ssize(partitions), options),
                          numberCell(partitions.empty() ? 0 : std::ssize(partitions.front().replicas)),
                          numberCell(topic->records, options), sizeCell(*topic), rateCell(topic->rate, options),
                          healthCell(topic->health), textCell(schema)});
  }
  return table;
}

Row unhealthyRow(const TopicStatus& topic, const PartitionStatus& partition) {
  std::vector<std::int32_t> replicas, inSync;
  for (const inspect::ReplicaStatus& replica : partition.replicas) {
    replicas.push_back(replica.node);
    if (replica.isInSync) inSync.push_back(replica.node);
  }
  return {textCell(formatted("{}-{}", topic.name, partition.partition)), healthCell(partition.health),
          numberCell(partition.leader), textCell(joinList(replicas)), textCell(joinList(inSync))};
}

Block unhealthyTable(const Snapshot& snapshot) {
  Block table = tableOf("llrll", "PARTITION,HEALTH,LEADER,REPLICAS,ISR");
  const auto topics = ranked(snapshot.topics, [](const TopicStatus& status) { return !status.isInternal; });
  for (const Health health : {Health::Offline, Health::LeaderUnreachable, Health::UnderMinIsr, Health::UnderReplicated})
    for (const TopicStatus* topic : topics)
      for (const PartitionStatus& partition : topic->partitions)
        if (partition.health == health) table.rows.push_back(unhealthyRow(*topic, partition));
  return table;
}

std::vector<const GroupStatus*> groupsByLag(const Snapshot& snapshot) {
  return ranked(snapshot.groups,
                [](const GroupStatus& group) { return std::pair(!group.lag && !group.findings.empty(), group.lag); });
}

Block groupTable(const Snapshot& snapshot, const ReportOptions& options) {
  Block table = tableOf(options.hasRates ? "l-lrrrl" : "l-lrr-l", "GROUP,TYPE,STATE,MEMBERS,LAG,RECORDS/S,FINDINGS");
  for (const GroupStatus* group : groupsByLag(snapshot)) {
    std::set<std::string> kinds;
    for (const inspect::Finding& finding : group->findings) kinds.insert(finding.kind);
    if (group->isShareGroup()) table.columns[1] = 'l';
    table.rows.push_back({textCell(group->id), textCell(group->type), stateCell(*group),
                          group->error.empty() ? numberCell(std::ssize(group->members)) : textCell(""),
                          numberCell(group->lag, options, Style::Yellow), rateCell(group->rate, options),
                          textCell(joinList(kinds), group->lag == 0 ? Style::Dim : Style::Yellow)});
  }
  return table;
}

Block groupSummary(const GroupStatus& group, const ReportOptions& options) {
  Row title{{formatted("{} {}:", group.isShareGroup() ? "Share group" : "Group", group.id), Style::Bold},
            stateCell(group)};
  const auto add = [&](std::string text, Style style) {
    title.back().text += ',';
    title.push_back({std::move(text), style});
  };
  if (group.error.empty()) add(counted(group.members.size(), "member"), Style::Plain);
  if (group.coordinator) add(formatted("coordinator {}", *group.coordinator), Style::Plain);
  if (group.lag) add("lag " + numberCell(group.lag, options).text, group.lag > 0 ? Style::Yellow : Style::Green);
  if (group.rate && options.hasRates) add(rateCell(group.rate, options).text + " records/s", Style::Cyan);
  return {.rows = {title}};
}

Block lagTable(const GroupStatus& group, const ReportOptions& options) {
  Block table =
      tableOf(group.members.empty() ? "lrrrr--" : "lrrrrll",
              formatted("TOPIC,PARTITION,{},END,LAG,MEMBER,HOST", group.isShareGroup() ? "START" : "COMMITTED"));
  for (const GroupPartition* consumed :
       ranked(group.partitions, [](const GroupPartition& read) { return read.lag != 0; })) {
    table.rows.push_back({textCell(consumed->partition.topic), numberCell(consumed->partition.partition),
                          numberCell(consumed->committed, options), numberCell(consumed->highWatermark, options),
                          numberCell(consumed->lag, options, Style::Yellow), textCell(""), textCell("")});
    for (std::size_t i = 0; i < consumed->members.size(); ++i) {
      const MemberDescription& member = group.members[consumed->members[i]];
      if (i > 0) table.rows.emplace_back(table.columns.size());
      Row& row = table.rows.back();
      row[row.size() - 2] = textCell(inspect::memberName(member));
      row.back() = textCell(member.host.substr(member.host.starts_with('/') ? 1 : 0));
    }
  }
  return table;
}

}  // namespace

Blocks clusterReport(const Snapshot& snapshot, const ReportOptions& options) {
  Blocks blocks{clusterSummary(snapshot, options), warningLines(snapshot), nodeTable(snapshot, options),
                topicTable(snapshot, options), groupTable(snapshot, options)};
  blocks.push_back(unhealthyTable(snapshot));  // the list above would copy it
  return blocks;
}

Blocks groupsReport(const Snapshot& snapshot, const ReportOptions& options) {
  Block notes;
  if (snapshot.groups.empty() && !snapshot.lacksGroups)
    notes.rows.push_back({textCell("No consumer groups or share groups were found.")});
  for (const GroupStatus* group : groupsByLag(snapshot))
    for (const inspect::Finding& finding : group->findings)
      if (group->lag != 0) notes.rows.push_back({{group->id + ":", Style::Yellow}, {finding.text}});
  return {warningLines(snapshot), groupTable(snapshot, options), notes};
}

Blocks lagReport(const Snapshot& snapshot, const ReportOptions& options) {
  Blocks blocks{warningLines(snapshot)};
  for (const GroupStatus& group : snapshot.groups) {
    Block findings;
    for (const inspect::Finding& finding : group.findings)
      findings.rows.push_back({{"!", Style::Yellow}, {finding.text}});
    blocks.insert(blocks.end(), {groupSummary(group, options), findings, lagTable(group, options)});
  }
  return blocks;
}

}  // namespace klamm::tools::quick

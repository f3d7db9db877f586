#include "kafka/groups/tables.h"

#include <algorithm>

#include "base/format.h"

namespace klamm::tools {
namespace {

constexpr std::string_view kMissing = "-";

template <class T>
std::string orMissing(const std::optional<T>& value) {
  return value ? std::to_string(*value) : std::string(kMissing);
}

/// Formats an assignment, e.g. "orders:0,1;payments:2".
std::string assignmentText(TopicPartitions partitions) {
  std::sort(partitions.begin(), partitions.end());
  std::string text;
  const std::string* topic = nullptr;
  for (const TopicPartition& partition : partitions) {
    if (topic != nullptr && *topic == partition.topic)
      text.append(",");
    else
      text.append(text.empty() ? "" : ";").append(partition.topic).append(":");
    text += std::to_string(partition.partition);
    topic = &partition.topic;
  }
  return text;
}

/// Returns true if the group has members of both protocols.
bool isMigrating(const ConsumerGroupDescription& group) {
  const auto has = [&](bool upgraded) {
    return std::any_of(group.members.begin(), group.members.end(),
                       [&](const MemberDescription& member) { return member.upgraded == upgraded; });
  };
  return has(true) && has(false);
}

std::string coordinatorText(const Node& node) { return formatted("{}:{}  ({})", node.host, node.port, node.id); }

}  // namespace

void Table::drop(std::string_view title) {
  const auto column = std::ranges::find(columns_, title, &Column::title);
  for (auto& row : rows_) row.erase(row.begin() + (column - columns_.begin()));
  columns_.erase(column);
}

std::string Table::text(bool padLast, std::string_view after) const {
  std::vector<std::size_t> widths;
  for (std::size_t i = 0; i < columns_.size(); ++i) {
    std::size_t width = columns_[i].minWidth;
    for (const auto& row : rows_) width = std::max(width, row[i].size());
    widths.push_back(width);
  }
  std::string text;
  const auto line = [&](const auto& cellOf) {
    for (std::size_t i = 0; i < columns_.size(); ++i) {
      const bool last = i + 1 == columns_.size();
      if (last && !padLast)
        text += cellOf(i);
      else
        appendFormatted(text, "{:<{}}", cellOf(i), widths[i]);
      if (!last) text += ' ';
    }
    text.append(after).append("\n");
  };
  line([this](std::size_t i) { return columns_[i].title; });
  for (const auto& row : rows_) line([&row](std::size_t i) { return std::string_view(row[i]); });
  return text;
}

std::string offsetsTable(const std::string& group, const std::vector<GroupPartition>& partitions, bool verbose) {
  std::vector<Table::Column> columns = {{"GROUP", 15}, {"TOPIC", 15}, {"PARTITION", 10}};
  if (verbose) columns.push_back({"LEADER-EPOCH", 15});
  for (const Table::Column column : {Table::Column{"CURRENT-OFFSET", 15},
                                     {"LOG-END-OFFSET", 15},
                                     {"LAG", 15},
                                     {"CONSUMER-ID", 15},
                                     {"HOST", 15},
                                     {"CLIENT-ID", 0}})
    columns.push_back(column);
  Table table(std::move(columns));
  for (const GroupPartition& partition : partitions) {
    std::optional<std::int64_t> lag;
    if (partition.committed && partition.end) lag = *partition.end - *partition.committed;
    std::vector<std::string> row = {group, partition.topic, std::to_string(partition.partition)};
    if (verbose) row.push_back(orMissing(partition.leaderEpoch));
    for (std::string cell : {orMissing(partition.committed), orMissing(partition.end), orMissing(lag),
                             partition.consumerId, partition.host, partition.clientId})
      row.push_back(std::move(cell));
    table.add(std::move(row));
  }
  return table.text();
}

std::vector<MemberDescription> byPartitions(std::vector<MemberDescription> members) {
  std::stable_sort(members.begin(), members.end(), [](const MemberDescription& a, const MemberDescription& b) {
    return a.assignment.size() > b.assignment.size();
  });
  return members;
}

std::string membersTable(const ConsumerGroupDescription& group, bool verbose) {
  const bool instances = std::any_of(group.members.begin(), group.members.end(),
                                     [](const MemberDescription& m) { return m.groupInstanceId.has_value(); });
  std::vector<Table::Column> columns = {{"GROUP", 15}, {"CONSUMER-ID", 15}};
  if (instances) columns.push_back({"GROUP-INSTANCE-ID", 17});
  for (const Table::Column column : {Table::Column{"HOST", 15}, {"CLIENT-ID", 15}, {"#PARTITIONS", 15}})
    columns.push_back(column);
  if (verbose)
    for (const Table::Column column : {Table::Column{"CURRENT-EPOCH", 15},
                                       {"CURRENT-ASSIGNMENT", 20},
                                       {"TARGET-EPOCH", 15},
                                       {"TARGET-ASSIGNMENT", 20}})
      columns.push_back(column);
  const bool showsUpgraded = verbose && isMigrating(group);
  if (showsUpgraded) columns.push_back({"UPGRADED", 0});
  Table table(std::move(columns));
  for (const MemberDescription& member : group.members) {
    std::vector<std::string> row = {group.groupId, member.memberId};
    if (instances) row.push_back(member.groupInstanceId.value_or(""));
    for (std::string cell : {member.host, member.clientId, std::to_string(member.assignment.size())})
      row.push_back(std::move(cell));
    if (verbose) {
      const std::string current = assignmentText(member.assignment);
      const std::string target = assignmentText(member.targetAssignment);
      for (std::string cell : {orMissing(member.memberEpoch), current.empty() ? std::string(kMissing) : current,
                               orMissing(group.targetAssignmentEpoch), target.empty() ? std::string(kMissing) : target})
        row.push_back(std::move(cell));
    }
    if (showsUpgraded) row.push_back(member.upgraded ? formatted("{}", *member.upgraded) : std::string(kMissing));
    table.add(std::move(row));
  }
  return table.text(!showsUpgraded, verbose ? "" : " ");
}

std::string stateTable(const ConsumerGroupDescription& group, bool verbose) {
  std::vector<Table::Column> columns = {
      {"GROUP", 15}, {"COORDINATOR (ID)", 25}, {"ASSIGNMENT-STRATEGY", 20}, {"STATE", 20}};
  if (verbose)
    for (const Table::Column column : {Table::Column{"GROUP-EPOCH", 15}, {"TARGET-ASSIGNMENT-EPOCH", 25}})
      columns.push_back(column);
  columns.push_back({"#MEMBERS", 0});
  Table table(std::move(columns));
  std::vector<std::string> row = {group.groupId, coordinatorText(group.coordinator),
                                  group.partitionAssignor.empty() ? std::string(kMissing) : group.partitionAssignor,
                                  group.state};
  if (verbose)
    for (std::string cell : {orMissing(group.groupEpoch), orMissing(group.targetAssignmentEpoch)})
      row.push_back(std::move(cell));
  row.push_back(std::to_string(group.members.size()));
  table.add(std::move(row));
  return table.text();
}

std::string listTable(const std::vector<GroupListing>& groups, GroupListColumns shown) {
  if (!shown.type && !shown.state) {
    std::string text;
    for (const GroupListing& group : groups) text.append(group.groupId).append("\n");
    return text;
  }
  std::size_t longest = 15;
  for (const GroupListing& group : groups) longest = std::max(longest, group.groupId.size());
  std::vector<Table::Column> columns = {{"GROUP", longest + 10}};
  if (shown.type) columns.push_back({"TYPE", 20});
  if (shown.state) columns.push_back({"STATE", 20});
  Table table(std::move(columns));
  for (const GroupListing& group : groups) {
    std::vector<std::string> row = {group.groupId};
    if (shown.type) row.push_back(group.type);
    if (shown.state) row.push_back(group.state);
    table.add(std::move(row));
  }
  return table.text(/*padLast=*/true);
}

std::string shareOffsetsTable(const std::string& group, const ShareGroupOffsets& offsets, bool verbose) {
  Table table(
      {{"GROUP", 15}, {"TOPIC", 15}, {"PARTITION", 10}, {"LEADER-EPOCH", 13}, {"START-OFFSET", 13}, {"LAG", 0}});
  for (const auto& [name, info] : offsets)
    table.add({group, name.topic, std::to_string(name.partition), orMissing(info.leaderEpoch),
               orMissing(info.startOffset), orMissing(info.lag)});
  if (!verbose) table.drop("LEADER-EPOCH");
  return table.text();
}

std::string shareMembersTable(ShareGroupDescription group, bool verbose) {
  Table table({{"GROUP", 15},
               {"CONSUMER-ID", 15},
               {"HOST", 15},
               {"CLIENT-ID", 15},
               {"#PARTITIONS", 12},
               {"MEMBER-EPOCH", 13},
               {"ASSIGNMENT", 0}});
  std::ranges::sort(group.members, {}, &MemberDescription::memberId);
  for (const MemberDescription& member : group.members)
    table.add({group.groupId, member.memberId, member.host, member.clientId, std::to_string(member.assignment.size()),
               orMissing(member.memberEpoch), assignmentText(member.assignment)});
  if (!verbose) table.drop("MEMBER-EPOCH");
  return table.text();
}

std::string shareStateTable(const ShareGroupDescription& group, bool verbose) {
  Table table({{"GROUP", 15},
               {"COORDINATOR (ID)", 25},
               {"STATE", 15},
               {"GROUP-EPOCH", 12},
               {"ASSIGNMENT-EPOCH", 17},
               {"#MEMBERS", 0}});
  table.add({group.groupId, coordinatorText(group.coordinator), group.state, std::to_string(group.groupEpoch),
             std::to_string(group.targetAssignmentEpoch), std::to_string(group.members.size())});
  if (!verbose)
    for (const std::string_view title : {"GROUP-EPOCH", "ASSIGNMENT-EPOCH"}) table.drop(title);
  return table.text();
}

std::string groupsTable(const std::vector<GroupListing>& groups) {
  std::size_t width = 20;
  for (const GroupListing& group : groups)
    width = std::max({width, group.groupId.size(), group.type.size(), group.protocol.size()});
  const auto line = [width](std::string_view id, std::string_view type, std::string_view protocol) {
    return formatted("{1:<{0}} {2:<{0}} {3:<{0}}", width, id, type, protocol);
  };
  std::string text = line("GROUP", "TYPE", "PROTOCOL") + "\n";
  for (const GroupListing& group : groups) text += line(group.groupId, group.type, group.protocol) + " \n";
  return text;
}

}  // namespace klamm::tools

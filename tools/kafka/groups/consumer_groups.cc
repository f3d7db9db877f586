// klamm consumer-groups: Kafka's ConsumerGroupCommand.

#include <klamm/admin.h>

#include <algorithm>
#include <set>

#include "base/format.h"
#include "common/name_pattern.h"
#include "common/styled_text.h"
#include "common/terminal.h"
#include "kafka/groups/group_tool.h"
#include "kafka/groups/partitions.h"
#include "kafka/groups/reset.h"
#include "kafka/groups/tables.h"

namespace klamm::tools {
namespace {

constexpr Option kConsumerGroupsOwnOptions[] = {
    {"type", Takes::OptionalValue, "TYPE,...",
     "--list: show types, or only groups of the given types: classic, consumer."},
    {"topic", Takes::Value, "TOPIC[:0,1,...]",
     "--reset-offsets, --delete-offsets: the topic, or some of its partitions."},
    {"shift-by", Takes::Value, "N", "--reset-offsets: forwards, or backwards when negative."},
    {"by-duration", Takes::Value, "PnDTnHnMnS", "--reset-offsets: to the time this long ago."},
    {"validate-regex", Takes::Value, "REGEX", "Validate a topic regular expression (RE2 syntax)."},
};
constexpr auto kConsumerGroupsOptions = joinOptions(kGroupToolOptions, kConsumerGroupsOwnOptions);

constexpr RetiredOption kConsumerGroupsRetired[] = {
    {"zookeeper", "--zookeeper was removed together with ZooKeeper: use --bootstrap-server HOST:PORT"},
    {"broker-list", "--broker-list was replaced: use --bootstrap-server HOST:PORT"},
    {"new-consumer", "--new-consumer was removed: there is only one consumer"},
};

constexpr std::string_view kConsumerGroupsActions[] = {"list",          "describe",       "delete",
                                                       "reset-offsets", "delete-offsets", "validate-regex"};
constexpr std::string_view kStates[] = {"Dead",   "CompletingRebalance", "Reconciling", "Assigning",
                                        "Stable", "PreparingRebalance",  "Empty"};
constexpr std::string_view kTypes[] = {"Consumer", "Classic"};

void listGroups(Admin& admin, const Arguments& arguments) {
  ListGroupsOptions options{.timeout = timeoutOption(arguments)};
  options.groupStates = chosenAmong(arguments, "state", kStates);
  options.groupTypes = chosenAmong(arguments, "type", kTypes);
  print(listTable(admin.listConsumerGroups(options).get(),
                  {.type = arguments.has("type"), .state = arguments.has("state")}));
}

/// Explains the state of a group on standard error. Returns true if there is a table to print.
bool explainState(const ConsumerGroupDescription& group, std::size_t rows) {
  if (group.state == "Dead")
    say(formatted("\nError: Consumer group '{}' does not exist.", group.groupId));
  else if (group.state == "Empty")
    say(formatted("\nConsumer group '{}' has no active members.", group.groupId));
  else if (group.state != "Stable")
    say(formatted("\nWarning: Consumer group '{}' is rebalancing.", group.groupId));
  return group.state != "Dead" && rows > 0;
}

/// Returns one row per assigned partition, grouped by member, then one per unassigned partition that has an offset.
std::vector<GroupPartition> groupPartitions(const ConsumerGroupDescription& group, const OffsetMap& committed) {
  std::vector<GroupPartition> rows;
  std::set<TopicPartition> assigned;
  const auto add = [&](const TopicPartition& partition) -> GroupPartition& {
    GroupPartition& row = rows.emplace_back();
    row.topic = partition.topic;
    row.partition = partition.partition;
    if (const auto found = committed.find(partition); found != committed.end()) {
      row.committed = found->second.offset;
      row.leaderEpoch = found->second.leaderEpoch;
    }
    return row;
  };
  for (MemberDescription& member : byPartitions(group.members)) {
    std::sort(member.assignment.begin(), member.assignment.end());
    for (const TopicPartition& partition : member.assignment) {
      assigned.insert(partition);
      GroupPartition& row = add(partition);
      row.consumerId = member.memberId;
      row.host = member.host;
      row.clientId = member.clientId;
    }
  }
  for (const auto& [partition, offset] : committed)
    if (!assigned.contains(partition)) add(partition);
  return rows;
}

void fillEnds(Admin& admin, std::optional<Millis> timeout, std::vector<GroupPartition>& rows) {
  TopicPartitions partitions;
  for (const GroupPartition& row : rows) partitions.push_back({row.topic, row.partition});
  if (partitions.empty()) return;
  std::map<TopicPartition, OffsetSpec> wanted;
  for (const TopicPartition& partition : findPartitions(admin, partitions, timeout).withLeader)
    wanted[partition] = OffsetSpec::latest();
  if (wanted.empty()) return;
  const auto ends = admin.listOffsets(std::move(wanted), {.timeout = timeout});
  for (GroupPartition& row : rows) {
    const auto end = ends.values.find({row.topic, row.partition});
    if (end == ends.values.end()) continue;  // the topic was deleted, but its offsets remain
    try {
      row.end = end->second.get().offset;
    } catch (const KafkaException&) {
      // The column stays empty.
    }
  }
}

bool describeGroups(Admin& admin, const Arguments& arguments) {
  const std::optional<Millis> timeout = timeoutOption(arguments);
  std::vector<std::string> groups = arguments.all("group");
  if (arguments.has("all-groups"))
    for (const GroupListing& group : admin.listConsumerGroups({.timeout = timeout}).get())
      groups.push_back(group.groupId);
  bool fine = true;
  const bool verbose = arguments.has("verbose");
  const auto described = admin.describeConsumerGroups(groups, {.timeout = timeout});
  for (const auto& [name, future] : described.values) {
    try {
      const ConsumerGroupDescription group = future.get();
      std::string table;
      if (arguments.has("members")) {
        if (explainState(group, 1)) table = membersTable(group, verbose);
      } else if (arguments.has("state")) {
        if (explainState(group, 1)) table = stateTable(group, verbose);
      } else {
        OffsetMap committed;
        for (const auto& [key, offsets] :
             admin.listConsumerGroupOffsets({{name, std::nullopt}}, {.timeout = timeout}).values)
          committed = offsets.get();
        auto rows = groupPartitions(group, committed);
        fillEnds(admin, timeout, rows);
        if (explainState(group, rows.size())) table = offsetsTable(name, rows, verbose);
      }
      if (!table.empty()) print("\n" + table);
    } catch (const GroupIdNotFoundException&) {
      say(formatted("\nError: Consumer group '{}' does not exist.", name));
      fine = false;
    }
  }
  return fine;
}

bool deleteGroups(Admin& admin, const Arguments& arguments) {
  std::vector<std::string> groups = arguments.all("group");
  if (arguments.has("all-groups"))
    for (const GroupListing& group : admin.listConsumerGroups({.timeout = timeoutOption(arguments)}).get())
      groups.push_back(group.groupId);
  return reportDeletions("consumer", admin.deleteConsumerGroups(groups, {.timeout = timeoutOption(arguments)}));
}

bool deleteOffsets(Admin& admin, const Arguments& arguments) {
  const std::string group = arguments.required("group");
  TopicPartitions partitions;
  Table table({{"TOPIC", 15}, {"PARTITION", 10}, {"STATUS", 15}});
  bool fine = true;
  for (const std::string& word : arguments.all("topic")) {
    const auto [topic, numbers] = parseTopicPartitions(word);
    for (const std::int32_t number : numbers) partitions.push_back({topic, number});
    if (!numbers.empty()) continue;
    try {
      const TopicDescription described =
          admin.describeTopics({topic}, {.timeout = timeoutOption(arguments)}).values.at(topic).get();
      for (const auto& partition : described.partitions) partitions.push_back({topic, partition.partition});
    } catch (const KafkaException& error) {
      table.add({topic, "-", formatted("Error: {}", printable(error.what()))});
      fine = false;
    }
  }
  if (!partitions.empty()) {
    for (const auto& [partition, result] :
         admin.deleteConsumerGroupOffsets(group, partitions, {.timeout = timeoutOption(arguments)}).values) {
      std::string status = "Successful";
      try {
        result.get();
      } catch (const KafkaException& error) {
        status = formatted("Error: {}", printable(error.what()));
        fine = false;
      }
      table.add({partition.topic, std::to_string(partition.partition), status});
    }
  }
  if (fine)
    print(
        formatted("Request succeeded for deleting offsets from group {}.\n\n{}", group, table.text(/*padLast=*/true)));
  else
    print("Encountered some partition-level error, see the follow-up details.\n\n" + table.text(/*padLast=*/true));
  return fine;
}

void validateRegex(const std::string& regex) {
  const NamePattern pattern(regex);
  print(pattern.error().empty() ? formatted("The regular expression `{}` is valid.\n", regex)
                                : formatted("The regular expression `{}` is invalid: {}.\n", regex, pattern.error()));
}

int runConsumerGroups(const Arguments& arguments) {
  checkGroupOptions(arguments, kConsumerGroupsActions);
  if (const auto regex = arguments.text("validate-regex")) {
    validateRegex(*regex);
    return 0;
  }
  Admin admin(groupsConfig(arguments, "klamm-consumer-groups"));
  bool fine = true;
  try {
    if (arguments.has("list"))
      listGroups(admin, arguments);
    else if (arguments.has("describe"))
      fine = describeGroups(admin, arguments);
    else if (arguments.has("delete"))
      fine = deleteGroups(admin, arguments);
    else if (arguments.has("delete-offsets"))
      fine = deleteOffsets(admin, arguments);
    else
      fine = resetOffsets(admin, arguments);
  } catch (const KafkaException& error) {
    say(formatted("\nError: Executing consumer group command failed due to {}", printable(error.what())));
    return 1;
  }
  return fine ? 0 : 1;
}

}  // namespace

extern const Command kConsumerGroupsCommand = {
    .summary = "Lists and describes consumer groups, resets and deletes their offsets.",
    .usage =
        "--bootstrap-server HOST:PORT (--list | --describe | --delete | --reset-offsets | --delete-offsets) [options]",
    .examples =
        "  klamm consumer-groups --bootstrap-server localhost:9092 --list --state\n"
        "  klamm consumer-groups --bootstrap-server localhost:9092 --describe --group billing --members\n"
        "  klamm consumer-groups --bootstrap-server localhost:9092 --reset-offsets --group billing --topic orders "
        "--to-earliest --execute\n",
    .options = kConsumerGroupsOptions,
    .retired = kConsumerGroupsRetired,
    .destructiveOptions = "delete,delete-offsets,reset-offsets",
    .run = runConsumerGroups};

}  // namespace klamm::tools

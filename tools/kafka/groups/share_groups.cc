// klamm share-groups: Kafka's ShareGroupCommand.

#include <algorithm>

#include "base/format.h"
#include "common/client_config.h"
#include "common/styled_text.h"
#include "common/terminal.h"
#include "kafka/groups/group_tool.h"
#include "kafka/groups/reset.h"
#include "kafka/groups/tables.h"

namespace klamm::tools {
namespace {

constexpr Option kShareGroupsOwnOptions[] = {
    {.name = "topic",
     .takes = Takes::Value,
     .value = "TOPIC[:0,1,...]",
     .help = "--reset-offsets: the topic, or some of its partitions. --delete-offsets: a whole topic."},
};
constexpr auto kShareGroupsOptions = joinOptions(kGroupToolOptions, kShareGroupsOwnOptions);

constexpr std::string_view kShareGroupsActions[] = {"list", "describe", "delete", "reset-offsets", "delete-offsets"};
constexpr std::string_view kShareStates[] = {"Stable", "Dead", "Empty"};

/// The actions of the command. Each returns false if a part of it failed. Threading: one thread.
class ShareGroupsTool {
 public:
  explicit ShareGroupsTool(const Arguments& arguments)
      : arguments_(arguments),
        timeout_(timeoutOption(arguments)),
        admin_(groupsConfig(arguments, "klamm-share-groups")) {}

  bool run() {
    if (arguments_.has("list")) return list();
    if (arguments_.has("describe")) return describe();
    if (arguments_.has("delete")) return remove();
    if (arguments_.has("delete-offsets")) return removeOffsets();
    return resetShareOffsets(admin_, arguments_);
  }

 private:
  std::vector<GroupListing> listings(std::vector<std::string> states = {}) {
    return admin_.listGroups({.timeout = timeout_, .groupStates = std::move(states), .groupTypes = {"Share"}}).get();
  }

  std::vector<std::string> selectedGroups() {
    std::vector<std::string> groups = arguments_.all("group");
    if (arguments_.has("all-groups"))
      for (const GroupListing& group : listings()) groups.push_back(group.groupId);
    return groups;
  }

  bool list() {
    const auto groups = listings(chosenAmong(arguments_, "state", kShareStates));
    Table table({{"GROUP", 15}, {"STATE", 0}});
    for (const GroupListing& group : groups) table.add({group.groupId, group.state});
    print(arguments_.has("state") ? table.text() : listTable(groups));
    return true;
  }

  bool describe() {
    bool fine = true;
    for (const auto& [name, group] : admin_.describeShareGroups(selectedGroups(), {.timeout = timeout_}).values) {
      try {
        fine &= printGroup(group.get());
      } catch (const GroupIdNotFoundException&) {
        say(formatted("\nError: Share group '{}' does not exist.", name));
        fine = false;
      }
    }
    return fine;
  }

  bool printGroup(const ShareGroupDescription& group) {
    if (!arguments_.has("members") && !arguments_.has("state")) return printOffsets(group.groupId);
    if (group.members.empty()) say(formatted("\nShare group '{}' has no active members.", group.groupId));
    if (arguments_.has("state"))
      print("\n" + shareStateTable(group, arguments_.has("verbose")));
    else if (!group.members.empty())
      print("\n" + shareMembersTable(group, arguments_.has("verbose")));
    return true;
  }

  bool printOffsets(const std::string& group) {
    const ShareGroupOffsets offsets =
        admin_.listShareGroupOffsets({{group, std::nullopt}}, {.timeout = timeout_}).values.at(group).get();
    print(offsets.empty() ? formatted("\nShare group '{}' has no offset information.\n", group)
                          : "\n" + shareOffsetsTable(group, offsets, arguments_.has("verbose")));
    bool fine = true;
    for (const auto& [partition, info] : offsets) {
      if (info.error) say("Error: " + printable(info.error.message()));
      fine &= !info.error;
    }
    return fine;
  }

  bool remove() {
    const auto existing = listings();
    std::vector<std::string> groups;
    std::map<std::string, std::string> failures;
    for (const std::string& name : selectedGroups()) {  // the broker would delete a consumer group too
      if (std::ranges::binary_search(existing, name, {}, &GroupListing::groupId))
        groups.push_back(name);
      else
        failures[name] = formatted("Group '{}' is not a share group.", name);
    }
    return reportDeletions("share", admin_.deleteShareGroups(groups, {.timeout = timeout_}), std::move(failures));
  }

  bool removeOffsets() {
    Table table({{"TOPIC", 15}, {"STATUS", 0}});
    bool fine = true;
    const auto results =
        admin_.deleteShareGroupOffsets(arguments_.required("group"), arguments_.all("topic"), {.timeout = timeout_});
    for (const auto& [topic, result] : results.values) {
      try {
        result.get();
        table.add({topic, "Successful"});
      } catch (const KafkaException& error) {
        table.add({topic, "Error: " + reasonOf(error)});
        fine = false;
      }
    }
    print("\n" + table.text());
    return fine;
  }

  const Arguments& arguments_;
  const std::optional<Millis> timeout_;
  Admin admin_;
};

int runShareGroups(const Arguments& arguments) {
  checkGroupOptions(arguments, kShareGroupsActions);
  arguments.rejectTogether("delete", {"all-topics"});
  ShareGroupsTool tool(arguments);
  try {
    return tool.run() ? 0 : 1;
  } catch (const KafkaException& error) {
    say(formatted("\nError: Executing share group command failed due to {}", printable(error.what())));
    return 1;
  }
}

}  // namespace

extern const Command kShareGroupsCommand = {
    .summary = "Lists and describes share groups, resets and deletes their offsets.",
    .usage =
        "--bootstrap-server HOST:PORT (--list | --describe | --delete | --reset-offsets | --delete-offsets) [options]",
    .examples =
        "  klamm share-groups --bootstrap-server localhost:9092 --list --state\n"
        "  klamm share-groups --bootstrap-server localhost:9092 --describe --group workers\n"
        "  klamm share-groups --bootstrap-server localhost:9092 --reset-offsets --group workers --topic jobs \\\n"
        "      --to-earliest --execute\n",
    .options = kShareGroupsOptions,
    .destructiveOptions = "delete,delete-offsets,reset-offsets",
    .run = runShareGroups};

}  // namespace klamm::tools

// klamm groups: Kafka's GroupsCommand.

#include <klamm/admin.h>

#include <algorithm>

#include "base/text.h"
#include "common/client_config.h"
#include "common/terminal.h"
#include "kafka/groups/tables.h"

namespace klamm::tools {
namespace {

constexpr Option kGroupsOptions[] = {
    kBootstrapServer,
    kAdminConfigFile,
    {"list", Takes::Nothing, "", "List the groups, with their types and protocols."},
    {"group-type", Takes::Value, "TYPE", "Only groups of this type: classic, consumer, share or streams."},
    {"protocol", Takes::Value, "PROTOCOL", "Only groups with this protocol, such as consumer or connect."},
    {"consumer", Takes::Nothing, "", "Only consumer groups, including classic ones and those that only store offsets."},
    {"share", Takes::Nothing, "", "Only share groups."},
    {"streams", Takes::Nothing, "", "Only streams groups."},
};

void checkFilters(const Arguments& arguments) {
  if (!arguments.has("list")) throw UsageError("Command must include exactly one action: --list.");
  arguments.rejectTogether("consumer", {"share", "streams", "group-type", "protocol"});
  arguments.rejectTogether("share", {"streams", "group-type", "protocol"});
  arguments.rejectTogether("streams", {"group-type", "protocol"});
}

/// Returns the selected type in lower case, if there is one.
std::optional<std::string> selectedType(const Arguments& arguments) {
  if (arguments.has("share")) return "share";
  if (arguments.has("streams")) return "streams";
  if (!arguments.has("group-type")) return std::nullopt;
  const std::string type = lowerCase(arguments.required("group-type"));
  for (const std::string_view known : {"classic", "consumer", "share", "streams"})
    if (type == known) return type;
  throw UsageError("--group-type must be a valid group type.");
}

int runGroups(const Arguments& arguments) {
  checkFilters(arguments);
  const auto type = selectedType(arguments);
  const auto protocol = arguments.text("protocol");
  Admin admin(adminConfig(arguments, "klamm-groups"));
  auto groups = (arguments.has("consumer") ? admin.listConsumerGroups() : admin.listGroups()).get();
  std::erase_if(groups, [&](const GroupListing& group) {
    return (type && lowerCase(group.type) != *type) || (protocol && group.protocol != *protocol);
  });
  print(groupsTable(groups));
  return 0;
}

}  // namespace

extern const Command kGroupsCommand = {
    .summary = "Lists groups of all types.",
    .usage = "--bootstrap-server HOST:PORT --list [options]",
    .examples =
        "  klamm groups --bootstrap-server localhost:9092 --list\n"
        "  klamm groups --bootstrap-server localhost:9092 --list --group-type classic\n",
    .options = kGroupsOptions,
    .run = runGroups};

}  // namespace klamm::tools

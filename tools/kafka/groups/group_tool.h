#pragma once
// What consumer-groups and share-groups have in common.

#include <klamm/admin.h>

#include "common/join_options.h"

namespace klamm::tools {

inline constexpr Option kGroupToolOptions[] = {
    kBootstrapServer,
    kAdminConfigFile,
    {"list", Takes::Nothing, "", "List the groups."},
    {"describe", Takes::Nothing, "", "Show a group: its offsets, members or state."},
    {"delete", Takes::Nothing, "", "Delete groups that have no members."},
    {"reset-offsets", Takes::Nothing, "", "Plan new offsets for a group without members; set them with --execute."},
    {"delete-offsets", Takes::Nothing, "", "Delete a group's offsets for the given topics."},
    {"group", Takes::Value, "GROUP", "The group; may be repeated."},
    {"all-groups", Takes::Nothing, "", "All groups."},
    {"offsets", Takes::Nothing, "", "--describe: offsets and lag of each partition. The default."},
    {"members", Takes::Nothing, "", "--describe: the members."},
    {"state", Takes::OptionalValue, "STATE,...",
     "--describe: the state. --list: show states, or only groups in the given states."},
    {"verbose", Takes::Nothing, "", "--describe: more columns."},
    {"timeout", Takes::Value, "MS", "Timeout (default: default.api.timeout.ms if it is set, otherwise 30000)."},
    {"all-topics", Takes::Nothing, "", "--reset-offsets: all topics for which the group has offsets."},
    {"to-earliest", Takes::Nothing, "", "--reset-offsets: to the beginning."},
    {"to-latest", Takes::Nothing, "", "--reset-offsets: to the end."},
    {"to-current", Takes::Nothing, "", "--reset-offsets: to the current offset."},
    {"to-offset", Takes::Value, "OFFSET", "--reset-offsets: to this offset."},
    {"to-datetime", Takes::Value, "TIME",
     "--reset-offsets: to a time, YYYY-MM-DDTHH:mm:ss.sss[Z|+hh:mm]; UTC without a zone."},
    {"from-file", Takes::Value, "FILE", "--reset-offsets: to the offsets in a CSV file (see --export)."},
    {"dry-run", Takes::Nothing, "", "--reset-offsets: only show the new offsets."},
    {"execute", Takes::Nothing, "", "--reset-offsets: set the new offsets."},
    {"export", Takes::Nothing, "", "--reset-offsets: show the new offsets as CSV."},
};

/// Throws UsageError unless there is exactly one of `actions`, with options that suit it.
void checkGroupOptions(const Arguments& arguments, std::span<const std::string_view> actions);

/// Without --timeout, the configured timeout applies.
[[nodiscard]] std::optional<Millis> timeoutOption(const Arguments& arguments);

/// Returns the admin client's configuration. As in Kafka's tools, the default timeout is 30 s.
[[nodiscard]] Config groupsConfig(const Arguments& arguments, std::string_view clientId);

/// Splits a list such as "stable,empty" and returns Kafka's spelling of each item. Throws UsageError.
[[nodiscard]] std::vector<std::string> chosenAmong(const Arguments& arguments, std::string_view option,
                                                   std::span<const std::string_view> known);

/// Prints the result of --delete, and returns true if all groups are gone. `kind` is "consumer" or "share". `failures`
/// has the reason for each group that was not even tried.
[[nodiscard]] bool reportDeletions(std::string_view kind, const AdminResult<std::string, void>& results,
                                   std::map<std::string, std::string> failures = {});

}  // namespace klamm::tools

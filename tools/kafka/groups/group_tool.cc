#include "kafka/groups/group_tool.h"

#include <algorithm>

#include "base/format.h"
#include "base/text.h"
#include "common/client_config.h"
#include "common/styled_text.h"
#include "common/terminal.h"
#include "kafka/groups/reset.h"

namespace klamm::tools {
namespace {

/// Normalizes a state or type for comparison: lower case, without spaces or underscores.
std::string comparable(std::string_view text) {
  std::string copy = lowerCase(text);
  std::erase_if(copy, [](char c) { return c == ' ' || c == '_'; });
  return copy;
}

/// Returns Kafka's spelling of `word`, or an empty view if it is unknown.
std::string_view knownAs(std::string_view word, std::span<const std::string_view> known) {
  const auto found = std::find_if(known.begin(), known.end(),
                                  [&](std::string_view name) { return comparable(name) == comparable(word); });
  return found == known.end() ? std::string_view() : *found;
}

}  // namespace

void checkGroupOptions(const Arguments& arguments, std::span<const std::string_view> actions) {
  if (arguments.has("describe")) {
    if (arguments.has("group") == arguments.has("all-groups"))
      throw UsageError("Option [describe] takes one of these options: [group], [all-groups]");
    if (arguments.has("members") + arguments.has("offsets") + arguments.has("state") > 1)
      throw UsageError("Option [describe] takes at most one of these options: [members], [offsets], [state]");
    if (arguments.has("state") && !arguments.all("state").front().empty())
      throw UsageError("Option [describe] does not take a value for [state]");
  }
  if (arguments.countOf(actions) != 1)
    throw UsageError(formatted("Command must include exactly one action: --{}", joinedWith(actions, ", --")));
  // Silently ignoring an option could delete more than the user intended.
  if (arguments.has("delete") && arguments.has("topic"))
    throw UsageError("Option [delete] deletes whole groups: use [delete-offsets] for the offsets of a topic");
  arguments.rejectTogether("group", {"all-groups", "list"});
  arguments.rejectTogether("topic", {"list", "describe"});
  for (const std::string_view option : {"members", "offsets", "verbose"})
    arguments.rejectTogether(option, {"list", "delete", "reset-offsets", "delete-offsets"});
  for (const std::string_view option : {"state", "type"})
    arguments.rejectTogether(option, {"delete", "reset-offsets", "delete-offsets"});
  for (const std::string_view option : {"dry-run", "export"})
    arguments.rejectTogether(option, {"delete", "delete-offsets"});
  for (const std::string_view option : kResetScenarios) arguments.rejectTogether(option, {"delete", "delete-offsets"});
  arguments.rejectTogether("all-topics", {"topic"});
  if (arguments.has("delete") && !arguments.has("group") && !arguments.has("all-groups"))
    throw UsageError("Option [delete] takes one of these options: [group], [all-groups]");
  if (arguments.has("delete-offsets") && (!arguments.has("group") || !arguments.has("topic")))
    throw UsageError("Option [delete-offsets] takes the following options: [topic], [group]");
}

std::optional<Millis> timeoutOption(const Arguments& arguments) {
  const auto timeout = arguments.int64("timeout");
  return timeout ? std::optional(Millis(*timeout)) : std::nullopt;
}

Config groupsConfig(const Arguments& arguments, std::string_view clientId) {
  Config config = adminConfig(arguments, clientId);
  if (!config.has("default.api.timeout.ms") && !config.has("request.timeout.ms"))
    config.set("default.api.timeout.ms", "30000");
  if (const auto timeout = timeoutOption(arguments); timeout && arguments.has("reset-offsets")) {
    // A reset makes its many calls without options.
    const auto millis = std::to_string(std::clamp<std::int64_t>(timeout->count(), 1, INT32_MAX));
    config.set("default.api.timeout.ms", millis).set("request.timeout.ms", millis);
  }
  return config;
}

std::vector<std::string> chosenAmong(const Arguments& arguments, std::string_view option,
                                     std::span<const std::string_view> known) {
  std::vector<std::string> chosen;
  const std::string text = arguments.textOr(option, "");
  for (const std::string& word : splitList(text)) {
    const std::string_view name = knownAs(word, known);
    if (name.empty())
      throw UsageError(formatted("Invalid {} list '{}'. Valid {}s are: {}", option == "type" ? "types" : option, text,
                                 option, joinedWith(known, ", ")));
    chosen.emplace_back(name);
  }
  return chosen;
}

bool reportDeletions(std::string_view kind, const AdminResult<std::string, void>& results,
                     std::map<std::string, std::string> failures) {
  std::vector<std::string> deleted;
  for (const auto& [name, result] : results.values) {
    try {
      result.get();
      deleted.push_back("'" + name + "'");
    } catch (const KafkaException& error) {
      failures[name] = printable(error.what());
    }
  }
  if (failures.empty()) {
    print(formatted("Deletion of requested {} groups ({}) was successful.\n", kind, joinedWith(deleted, ", ")));
    return true;
  }
  say(formatted("\nError: Deletion of some {} groups failed:", kind));
  for (const auto& [name, reason] : failures)
    say(formatted("* Group '{}' could not be deleted due to: {}", name, reason));
  if (!deleted.empty())
    print(formatted("\nThese {} groups were deleted successfully: {}\n", kind, joinedWith(deleted, ", ")));
  return false;
}

}  // namespace klamm::tools

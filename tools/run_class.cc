// klamm run-class: runs the command that replaces one of Kafka's main classes.

#include <algorithm>
#include <cstddef>

#include "base/format.h"
#include "catalogue.h"
#include "common/terminal.h"

namespace klamm::tools {
namespace {

constexpr Option kRunClassOptions[] = {
    {.name = "daemon", .takes = Takes::Nothing, .value = "", .help = "Run kafka.Kafka in the background."},
    {.name = "name", .takes = Takes::Value, .value = "", .help = ""},
    {.name = "loggc", .takes = Takes::Nothing, .value = "", .help = ""},
};

/// Returns the position of the class name. The words after it belong to the class.
std::size_t classPosition(const std::vector<std::string>& words) {
  std::size_t at = 0;
  while (at < words.size() && words[at].starts_with('-')) at += words[at] == "-name" ? 2U : 1U;
  return std::min(at, words.size());
}

int runRunClass(const Command& command, const Call& call) {
  const auto name = call.words.begin() + static_cast<std::ptrdiff_t>(classPosition(call.words));
  const auto arguments = readCall(command, {call.name, {call.words.begin(), name}});
  if (!arguments) return 0;
  if (name == call.words.end()) throw UsageError("Specify a class, such as kafka.tools.DumpLogSegments");
  const Tool* tool = findToolOfClass(*name);
  if (tool == nullptr)
    throw ToolError(
        formatted("Klamm has no command for the class {}, and cannot run Java. See klamm help --all", *name));
  for (const std::string_view option : {"name", "loggc"})
    if (arguments->has(option)) say(formatted("Warning: -{} has no effect without Java.", option));
  Call inner{formatted("{} {}", call.name, *name), {name + 1, call.words.end()}};
  if (arguments->has("daemon")) {
    if (tool->name != "server-start") throw UsageError("-daemon is supported only for kafka.Kafka");
    inner.words.insert(inner.words.begin(), "-daemon");
  }
  return runTool(*tool, inner);
}

}  // namespace

extern const Command kRunClassCommand = {
    .summary = "Runs the command that replaces one of Kafka's main classes. It does not start Java.",
    .usage = "[-daemon] CLASS [options of the command]",
    .examples =
        "  klamm run-class kafka.tools.DumpLogSegments --files 00000000000000000000.log\n"
        "  klamm run-class org.apache.kafka.tools.GetOffsetShell --bootstrap-server localhost:9092 --topic orders\n",
    .options = kRunClassOptions,
    .takesWords = true,
    .runUnparsed = runRunClass};

}  // namespace klamm::tools

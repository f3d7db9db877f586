// klamm reassign-partitions: Kafka's ReassignPartitionsCommand.

#include <algorithm>

#include "base/format.h"
#include "common/client_config.h"
#include "common/lists.h"
#include "kafka/replicas/reassign.h"

namespace klamm::tools {
namespace {

constexpr Option kReassignPartitionsOptions[] = {
    kBootstrapServer,
    {"bootstrap-controller", Takes::Value, "HOST:PORT,...", "With --list or --cancel: connect to controllers instead."},
    kAdminConfigFile,
    {"generate", Takes::Nothing, "", "Propose a plan that spreads topics over brokers. Changes nothing."},
    {"execute", Takes::Nothing, "", "Start the moves of a plan, and print the plan that undoes them."},
    {"verify", Takes::Nothing, "", "Show the progress of a plan. Remove the throttles once nothing is moving."},
    {"cancel", Takes::Nothing, "",
     "Stop the unfinished moves of a plan. Remove the throttles if nothing else is moving."},
    {"list", Takes::Nothing, "", "List the partitions that are moving."},
    {"topics-to-move-json-file", Takes::Value, "FILE",
     R"(The topics for --generate. Example: {"topics": [{"topic": "orders"}]})"},
    {"broker-list", Takes::Value, "ID,...", "The target brokers for --generate."},
    {"disable-rack-aware", Takes::Nothing, "", "With --generate: ignore the racks of the brokers."},
    {"reassignment-json-file", Takes::Value, "FILE",
     R"(The plan. Example: {"partitions": [{"topic": "orders", "partition": 0, "replicas": [2, 3]}]}. )"
     R"(An entry may add "log_dirs" with an absolute path or "any" for each replica.)"},
    {"additional", Takes::Nothing, "", "Execute even if partitions are moving. Use it to change a throttle, too."},
    {"throttle", Takes::Value, "BYTES",
     "With --execute: the bytes per second that each broker sends or receives for moves."},
    {"replica-alter-log-dirs-throttle", Takes::Value, "BYTES",
     "With --execute: the bytes per second that each broker copies between its log directories."},
    {"disallow-replication-factor-change", Takes::Nothing, "",
     "With --execute: reject moves that change the number of replicas."},
    {"timeout", Takes::Value, "MS", "How long to wait for moves between log directories to start. Default: 10000."},
    {"preserve-throttles", Takes::Nothing, "", "With --verify or --cancel: keep the throttles."},
};

struct Action {
  std::string_view name;
  void (*run)(Admin&, const Arguments&);
  std::string_view required;  ///< a list of options
  std::string_view optional;
};

constexpr Action kReassignPartitionsActions[] = {
    {"generate", generateReassignment, "topics-to-move-json-file,broker-list", "disable-rack-aware"},
    {"execute", executeReassignment, "reassignment-json-file",
     "additional,throttle,replica-alter-log-dirs-throttle,timeout,disallow-replication-factor-change"},
    {"verify", verifyReassignment, "reassignment-json-file", "preserve-throttles"},
    {"cancel", cancelReassignment, "reassignment-json-file", "bootstrap-controller,preserve-throttles,timeout"},
    {"list", listReassignments, "", "bootstrap-controller"},
};

const Action& actionOf(const Arguments& arguments) {
  const auto isGiven = [&](const Action& action) { return arguments.has(action.name); };
  if (std::count_if(std::begin(kReassignPartitionsActions), std::end(kReassignPartitionsActions), isGiven) != 1)
    throw UsageError("Command must include exactly one action: --generate, --execute, --verify, --cancel, --list");
  return *std::find_if(std::begin(kReassignPartitionsActions), std::end(kReassignPartitionsActions), isGiven);
}

void checkReassignOptions(const Action& action, const Arguments& arguments) {
  if (arguments.has("bootstrap-server") && arguments.has("bootstrap-controller"))
    throw UsageError("Please don't specify both --bootstrap-server and --bootstrap-controller");
  for (const std::string& option : splitList(action.required)) static_cast<void>(arguments.required(option));
  const auto allowed =
      splitList(formatted("bootstrap-server,command-config,{},{},{}", action.name, action.required, action.optional));
  for (const Option& option : kReassignPartitionsOptions) {
    if (arguments.has(option.name) && std::find(allowed.begin(), allowed.end(), option.name) == allowed.end())
      throw UsageError(formatted(R"(Option "[{}]" can't be used with action "[{}]")", option.name, action.name));
  }
}

int runReassignPartitions(const Arguments& arguments) {
  const Action& action = actionOf(arguments);
  checkReassignOptions(action, arguments);
  Admin admin(adminConfig(arguments, "klamm-reassign-partitions"));
  action.run(admin, arguments);
  return 0;
}

}  // namespace

extern const Command kReassignPartitionsCommand = {
    .summary = "Moves partitions between brokers and log directories.",
    .usage = "--bootstrap-server HOST:PORT (--generate | --execute | --verify | --cancel | --list) [options]",
    .examples =
        "  klamm reassign-partitions --bootstrap-server localhost:9092 --execute --reassignment-json-file plan.json\n"
        "  klamm reassign-partitions --bootstrap-server localhost:9092 --verify --reassignment-json-file plan.json\n"
        "  klamm reassign-partitions --bootstrap-server localhost:9092 --list\n",
    .options = kReassignPartitionsOptions,
    .destructiveOptions = "execute,verify,cancel",
    .run = runReassignPartitions};

}  // namespace klamm::tools

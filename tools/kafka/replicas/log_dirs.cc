// klamm log-dirs: Kafka's LogDirsCommand.

#include <klamm/admin.h>

#include <set>

#include "common/client_config.h"
#include "common/lists.h"
#include "common/terminal.h"
#include "common/tools.h"
#include "kafka/replicas/json.h"
#include "kafka/replicas/reassign.h"

namespace klamm::tools {
namespace {

constexpr Option kLogDirsOptions[] = {
    kBootstrapServer,
    kAdminConfigFile,
    {"describe", Takes::Nothing, "", "Print the log directories and their replicas as JSON. Required."},
    {"broker-list", Takes::Value, "ID,...", "Query only these brokers."},
    {"topic-list", Takes::Value, "NAME,...", "Show only the replicas of these topics."},
};

std::vector<std::int32_t> brokersToQuery(Admin& admin, const std::vector<std::int32_t>& listed) {
  const auto live = liveBrokers(admin);
  if (listed.empty()) return {live.begin(), live.end()};
  std::set<std::int32_t> unknown;
  for (const std::int32_t broker : listed)
    if (!live.contains(broker)) unknown.insert(broker);
  if (unknown.empty()) return listed;
  throw ToolError("ERROR: The given brokers do not exist from --broker-list: " + joinList(unknown) +
                  ". Current existent brokers: " + joinList(live));
}

int runLogDirs(const Arguments& arguments) {
  Admin admin(adminConfig(arguments, "klamm-log-dirs"));
  if (!arguments.has("describe")) throw UsageError("Missing required argument \"[describe]\"");
  const auto topics = splitList(arguments.textOr("topic-list", ""));
  const auto result = admin.describeLogDirs(brokersToQuery(admin, idsOf(arguments, "broker-list", "broker")));
  print("Querying brokers for log directories information\n");
  LogDirsByBroker logDirs;
  for (const auto& [broker, described] : result.values) logDirs[broker] = described.get();
  print("Received log directory information from brokers " + joinList(keyList(logDirs)) + "\n");
  print(logDirsJson(logDirs, {topics.begin(), topics.end()}) + "\n");
  return 0;
}

}  // namespace

extern const Command kLogDirsCommand = {
    .summary = "Shows the replicas in each log directory and their sizes.",
    .usage = "--bootstrap-server HOST:PORT --describe [options]",
    .examples =
        "  klamm log-dirs --bootstrap-server localhost:9092 --describe\n"
        "  klamm log-dirs --bootstrap-server localhost:9092 --describe --broker-list 1 --topic-list orders\n",
    .options = kLogDirsOptions,
    .run = runLogDirs};

}  // namespace klamm::tools

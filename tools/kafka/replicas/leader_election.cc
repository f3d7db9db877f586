// klamm leader-election: Kafka's LeaderElectionCommand.

#include <klamm/admin.h>

#include <cctype>

#include "base/format.h"
#include "base/text.h"
#include "common/client_config.h"
#include "common/java_text.h"
#include "common/lists.h"
#include "common/styled_text.h"
#include "common/terminal.h"
#include "common/tools.h"
#include "kafka/replicas/json.h"

namespace klamm::tools {
namespace {

constexpr Option kLeaderElectionOptions[] = {
    kBootstrapServer,
    kAdminConfigFile,
    {"admin.config", Takes::Value, "", ""},
    {"election-type", Takes::Value, "TYPE",
     "preferred or unclean. Required. A preferred election picks the first replica if it is in sync. An unclean "
     "election picks any live replica of a partition without a leader, and may lose records."},
    {"topic", Takes::Value, "NAME", "Elect a leader for one partition of this topic."},
    {"partition", Takes::Value, "NUMBER", "The partition. Required with --topic."},
    {"all-topic-partitions", Takes::Nothing, "", "Elect a leader for every partition that needs one."},
    {"path-to-json-file", Takes::Value, "FILE",
     R"(Elect leaders for the partitions in a file. Example: {"partitions": [{"topic": "orders", "partition": 0}]})"},
};

void checkElectionOptions(const Arguments& arguments) {
  if (!arguments.has("election-type")) throw UsageError("Missing required option(s): election-type");
  if (arguments.has("topic") + arguments.has("all-topic-partitions") + arguments.has("path-to-json-file") != 1)
    throw UsageError(
        "One and only one of the following options is required: topic, all-topic-partitions, path-to-json-file");
  if (arguments.has("topic") && !arguments.has("partition")) throw UsageError("Missing required option(s): partition");
  if (arguments.has("partition") && !arguments.has("topic"))
    throw UsageError("Option partition is only allowed if topic is used");
}

std::string_view electionName(ElectionType type) { return type == ElectionType::Preferred ? "PREFERRED" : "UNCLEAN"; }

ElectionType parseType(const std::string& text) {
  for (const ElectionType type : {ElectionType::Preferred, ElectionType::Unclean})
    if (lowerCase(text) == lowerCase(electionName(type))) return type;
  throw UsageError("Cannot parse argument '" + text + "' of option election-type: use preferred or unclean");
}

std::optional<TopicPartitions> partitionsToElect(const Arguments& arguments) {
  if (const auto path = arguments.text("path-to-json-file")) return readJsonFile(*path, parseElectionJson);
  if (const auto index = arguments.int32("partition")) return TopicPartitions{{arguments.required("topic"), *index}};
  return std::nullopt;
}

void report(ElectionType type, const std::map<TopicPartition, Error>& results) {
  TopicPartitions elected;
  TopicPartitions unchanged;
  std::vector<std::string> failures;
  for (const auto& [partition, error] : results) {
    if (!error)
      elected.push_back(partition);
    else if (error.code() == ErrorCode::ElectionNotNeeded)
      unchanged.push_back(partition);
    else
      failures.push_back(formatted("{}: {}: {}", partition.toString(), javaClassOf(error.code()),
                                   printable(error.context().empty() ? error.message() : error.context())));
  }
  if (!elected.empty())
    print(formatted("Successfully completed leader election ({}) for partitions {}\n", electionName(type),
                    joinList(elected, ", ")));
  if (!unchanged.empty()) print("Valid replica already elected for partitions " + joinList(unchanged, ", ") + "\n");
  for (const std::string& failure : failures)
    print(formatted("Error completing leader election ({}) for partition: {}\n", electionName(type), failure));
  if (!failures.empty()) throw ToolError(formatted("{} replica(s) could not be elected", failures.size()));
}

int runLeaderElection(const Arguments& arguments) {
  checkElectionOptions(arguments);
  const ElectionType type = parseType(arguments.required("election-type"));
  const auto partitions = partitionsToElect(arguments);
  PropertyMap properties = readProperties(
      arguments,
      {.file = "command-config", .deprecatedFile = "admin.config", .properties = "", .deprecatedProperties = ""});
  if (!properties.contains("default.api.timeout.ms") && !properties.contains("request.timeout.ms"))
    properties.insert({{"default.api.timeout.ms", "30000"}, {"request.timeout.ms", "15000"}});
  Admin admin(adminConfig(arguments, properties, "klamm-leader-election"));
  try {
    report(type, admin.electLeaders(type, partitions).get());
  } catch (const TimeoutException& error) {
    throw ToolError("Timeout waiting for election results: " + reasonOf(error));
  } catch (const ClusterAuthorizationException&) {
    throw ToolError("Not authorized to perform leader election");
  }
  return 0;
}

}  // namespace

extern const Command kLeaderElectionCommand = {
    .summary = "Elects new leaders for partitions.",
    .usage = "--bootstrap-server HOST:PORT --election-type TYPE [options]",
    .examples =
        "  klamm leader-election --bootstrap-server localhost:9092 --election-type preferred --all-topic-partitions\n"
        "  klamm leader-election --bootstrap-server localhost:9092 --election-type unclean --topic orders --partition "
        "0\n",
    .options = kLeaderElectionOptions,
    .destructiveOptions = "election-type",
    .run = runLeaderElection};

}  // namespace klamm::tools

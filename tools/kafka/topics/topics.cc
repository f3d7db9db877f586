// klamm topics: Kafka's TopicCommand.

#include <klamm/admin.h>

#include <algorithm>

#include "base/format.h"
#include "base/text.h"
#include "common/client_config.h"
#include "common/name_pattern.h"
#include "common/styled_text.h"
#include "common/terminal.h"
#include "common/tools.h"
#include "kafka/topics/describe.h"

namespace klamm::tools {
namespace {

constexpr Option kTopicsOptions[] = {
    kBootstrapServer,
    kAdminConfigFile,
    {"create", Takes::Nothing, "", "Create a topic."},
    {"list", Takes::Nothing, "", "List the topics."},
    {"describe", Takes::Nothing, "", "Show the partitions of topics."},
    {"alter", Takes::Nothing, "", "Change the number of partitions."},
    {"delete", Takes::Nothing, "", "Delete topics."},
    {"topic", Takes::Value, "TOPIC",
     "The topic. Except for --create, also a regular expression, or a list with commas. In a plain name, a dot stands "
     "for itself."},
    {"topic-id", Takes::Value, "ID", "The id of the topic to describe."},
    {"partitions", Takes::Value, "N", "Number of partitions (default: the broker's num.partitions)."},
    {"replication-factor", Takes::Value, "N", "Number of replicas per partition (default: set by the broker)."},
    {"replica-assignment", Takes::Value, "1:2,2:3,...",
     "The brokers for each partition, instead of --partitions and --replication-factor."},
    {"config", Takes::Value, "NAME=VALUE", "A setting for the new topic; may be repeated."},
    {"if-not-exists", Takes::Nothing, "", "--create: do not fail if the topic exists."},
    {"if-exists", Takes::Nothing, "", "--alter, --delete, --describe: do not fail if the topic does not exist."},
    {"exclude-internal", Takes::Nothing, "", "Omit internal topics."},
    {"under-replicated-partitions", Takes::Nothing, "",
     "--describe: only partitions with replicas that are not in sync."},
    {"unavailable-partitions", Takes::Nothing, "", "--describe: only partitions without a leader."},
    {"under-min-isr-partitions", Takes::Nothing, "",
     "--describe: only partitions with fewer replicas in sync than min.insync.replicas."},
    {"at-min-isr-partitions", Takes::Nothing, "",
     "--describe: only partitions with exactly min.insync.replicas replicas in sync."},
    {"topics-with-overrides", Takes::Nothing, "",
     "--describe: only topics whose configuration differs from the defaults."},
    {"partition-size-limit-per-response", Takes::Value, "", ""},
    {"delete-config", Takes::Value, "", ""},
};

constexpr RetiredOption kTopicsRetired[] = {
    {"zookeeper", "--zookeeper was removed together with ZooKeeper: use --bootstrap-server HOST:PORT"},
    {"broker-list", "--broker-list was replaced: use --bootstrap-server HOST:PORT"},
    {"force", "--force was removed: the tool never prompts for confirmation"},
    {"disable-rack-aware", "--disable-rack-aware was removed: use --replica-assignment"},
};

constexpr std::string_view kTopicsActions[] = {"create", "list", "describe", "alter", "delete"};

/// Words an error as Kafka's tool does.
ToolError topicError(const std::string& reason) { return ToolError("Error while executing topic command : " + reason); }

void checkTopicsOptions(const Arguments& arguments) {
  if (arguments.countOf(kTopicsActions) != 1)
    throw UsageError("Command must include exactly one action: --list, --describe, --create, --alter or --delete");
  if (arguments.has("alter") && arguments.has("config"))
    throw UsageError(
        "Option combination \"[[bootstrap-server], [config]]\" can't be used with option \"[alter]\" (To alter topic "
        "configurations, "
        "the kafka-configs tool can be used.)");
  if (arguments.has("create") || arguments.has("alter") || arguments.has("delete"))
    static_cast<void>(arguments.required("topic"));
  if (arguments.has("alter") && !arguments.has("partitions"))
    throw UsageError("Missing required argument \"[partitions]\"");
  const auto only = [&arguments](std::string_view option, std::initializer_list<std::string_view> actions) {
    std::vector<std::string_view> others;
    for (const std::string_view action : kTopicsActions)
      if (std::find(actions.begin(), actions.end(), action) == actions.end()) others.push_back(action);
    arguments.rejectTogether(option, others);
  };
  only("config", {"create"});
  only("partitions", {"create", "alter"});
  only("replication-factor", {"create"});
  only("replica-assignment", {"create", "alter"});
  only("if-not-exists", {"create"});
  only("if-exists", {"alter", "delete", "describe"});
  only("exclude-internal", {"list", "describe"});
  arguments.rejectTogether("delete-config", {"delete"});
  only("topic-id", {"describe"});
  only("topics-with-overrides", {"describe"});
  for (const std::string_view filter :
       {"under-replicated-partitions", "unavailable-partitions", "under-min-isr-partitions", "at-min-isr-partitions"}) {
    only(filter, {"describe"});
    arguments.rejectTogether(filter, {"topics-with-overrides"});
  }
  if (arguments.has("create")) arguments.rejectTogether("replica-assignment", {"partitions", "replication-factor"});
  if (arguments.has("delete-config"))
    say("delete-config option is no longer supported and deprecated since version 4.0. The config will be fully "
        "removed in future releases.");
}

/// Parses an assignment. "1:2,2:3" puts partition 0 on brokers 1 and 2, partition 1 on 2 and 3.
std::vector<std::vector<std::int32_t>> parseAssignment(const std::string& text) {
  std::vector<std::vector<std::int32_t>> assignment(1, std::vector<std::int32_t>());
  for (std::string_view rest = text;;) {
    const std::size_t end = rest.find_first_of(":,");
    const auto broker = parseDecimal<std::int32_t>(rest.substr(0, end));
    auto& replicas = assignment.back();
    if (!broker) throw topicError("The replica assignment '" + text + "' is not of the form 1:2,2:3");
    if (std::find(replicas.begin(), replicas.end(), *broker) != replicas.end())
      throw topicError(formatted("Partition replica lists may not contain duplicate entries: {}", *broker));
    replicas.push_back(*broker);
    if (end == std::string_view::npos) break;
    if (rest[end] == ',') assignment.emplace_back();
    rest.remove_prefix(end + 1);
  }
  for (const auto& replicas : assignment)
    if (replicas.size() != assignment.front().size())
      throw topicError(formatted("Partition {} has different replication factor: [{}]", &replicas - assignment.data(),
                                 joinedWith(replicas, ", ")));
  return assignment;
}

std::map<std::string, std::string> parseConfigs(const std::vector<std::string>& words) {
  std::map<std::string, std::string> configs;
  for (const std::string& word : words) {
    const std::size_t equals = word.find('=');
    if (equals == std::string::npos || equals + 1 == word.size() || word.find('=', equals + 1) != std::string::npos)
      throw topicError(
          "requirement failed: Invalid topic config: all configs to be added must be in the format \"key=val\".");
    configs[std::string(trimmed(word.substr(0, equals)))] = trimmed(word.substr(equals + 1));
  }
  return configs;
}

/// Returns the existing topics that match --topic, or all if it is absent. Java's tool matches the whole name.
std::vector<std::string> matchingTopics(Admin& admin, const Arguments& arguments) {
  const auto pattern = arguments.text("topic");
  const NamePattern regex(topicPattern(pattern.value_or(".*")));
  if (!regex.error().empty()) throw topicError(formatted("{} is an invalid regex: {}", *pattern, regex.error()));
  std::vector<std::string> names;
  const std::vector<std::string> entries = topicEntries(pattern.value_or(""));
  const bool changesThem = arguments.has("delete") || arguments.has("alter");
  for (const auto& [name, listing] : admin.listTopics({.listInternal = !arguments.has("exclude-internal")}).get()) {
    if (!regex.matches(name)) continue;
    if (changesThem && listing.isInternal && std::ranges::count(entries, name) == 0)
      say(formatted("The internal topic {} stays as it is, because only a pattern names it.", name));
    else
      names.push_back(name);
  }
  if (names.empty() && pattern && !arguments.has("list") && !arguments.has("if-exists"))
    throw topicError("Topic '" + *pattern + "' does not exist as expected");
  return names;
}

void create(Admin& admin, const Arguments& arguments) {
  NewTopic topic{.name = arguments.required("topic"), .configs = parseConfigs(arguments.all("config"))};
  const auto partitions = arguments.int32("partitions");
  const auto factor = arguments.int32("replication-factor");
  if (partitions && *partitions < 1) throw topicError("The partitions must be greater than 0");
  if (factor && (*factor > 32767 || *factor < 1))
    throw topicError("The replication factor must be between 1 and 32767 inclusive");
  if (topic.name.find_first_of("._") != std::string::npos)
    say("WARNING: Due to limitations in metric names, topics with a period ('.') or underscore ('_') could collide. To "
        "avoid issues it is best "
        "to use either, but not both.");
  topic.partitions = partitions.value_or(-1);
  topic.replicationFactor = static_cast<std::int16_t>(factor.value_or(-1));
  if (const auto assignment = arguments.text("replica-assignment")) {
    const auto replicas = parseAssignment(*assignment);
    for (std::size_t i = 0; i < replicas.size(); ++i) topic.assignments[static_cast<std::int32_t>(i)] = replicas[i];
  }
  const std::string name = topic.name;
  try {
    admin.createTopics({std::move(topic)}).all.get();
    print(formatted("Created topic {}.\n", name));
  } catch (const TopicExistsException&) {
    if (!arguments.has("if-not-exists")) throw;
  }
}

void alter(Admin& admin, const Arguments& arguments) {
  const std::int32_t total = arguments.int32("partitions").value_or(0);
  std::map<std::string, NewPartitions> changes;
  const auto names = matchingTopics(admin, arguments);
  if (names.empty()) return;
  const auto described = admin.describeTopics(names);
  for (const auto& [name, topic] : described.values) {
    NewPartitions change{.totalCount = total};
    const auto existing = topic.get().partitions.size();
    if (const auto assignment = arguments.text("replica-assignment")) {
      auto replicas = parseAssignment(*assignment);
      replicas.erase(replicas.begin(),
                     replicas.begin() + static_cast<std::ptrdiff_t>(std::min(existing, replicas.size())));
      change.assignments = std::move(replicas);
    }
    changes[name] = std::move(change);
  }
  admin.createPartitions(std::move(changes)).all.get();
}

void listTopics(Admin& admin, const Arguments& arguments) {
  Output out;
  for (const std::string& name : matchingTopics(admin, arguments)) out.write(name + "\n");
}

int runTopics(const Arguments& arguments) {
  checkTopicsOptions(arguments);
  Admin admin(adminConfig(arguments, "klamm-topics"));
  try {
    if (arguments.has("create"))
      create(admin, arguments);
    else if (arguments.has("list"))
      listTopics(admin, arguments);
    else if (arguments.has("alter"))
      alter(admin, arguments);
    else if (arguments.has("delete"))
      admin.deleteTopics(matchingTopics(admin, arguments)).all.get();
    else if (const auto id = arguments.text("topic-id"))
      describeTopicId(admin, arguments, *id);
    else
      describeTopics(admin, arguments, matchingTopics(admin, arguments));
  } catch (const KafkaException& error) {
    throw topicError(printable(error.what()));
  }
  return 0;
}

}  // namespace

extern const Command kTopicsCommand = {
    .summary = "Creates, lists, describes, alters and deletes topics.",
    .usage = "--bootstrap-server HOST:PORT (--create | --list | --describe | --alter | --delete) [options]",
    .examples =
        "  klamm topics --bootstrap-server localhost:9092 --create --topic orders --partitions 3 --config "
        "retention.ms=86400000\n"
        "  klamm topics --bootstrap-server localhost:9092 --describe --topic orders\n"
        "  klamm topics --bootstrap-server localhost:9092 --list --exclude-internal\n",
    .options = kTopicsOptions,
    .retired = kTopicsRetired,
    .destructiveOptions = "alter,delete",
    .run = runTopics};

}  // namespace klamm::tools

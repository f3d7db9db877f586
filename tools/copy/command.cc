// klamm copy: copies a topic to another topic or cluster, or to a file and back.

#include "base/format.h"
#include "common/duration_option.h"
#include "common/styled_text.h"
#include "copy/files.h"
#include "copy/progress.h"
#include "copy/topic_source.h"
#include "copy/topic_target.h"

namespace klamm::tools {
namespace copy {
namespace {

constexpr Option kCopyOptions[] = {
    kQuickBootstrap,
    kQuickConfig,
    kQuickProperty,
    {"to-bootstrap-server", Takes::Value, "HOST:PORT,...",
     "The target's cluster, if it is another one. It gets none of the source's client settings."},
    {"to-command-config", Takes::Value, "FILE", "Like -F, for the target's cluster."},
    {"to-command-property", Takes::Value, "KEY=VALUE", "Like -X, for the target's cluster. May be repeated."},
    {"to-file", Takes::Value, "FILE", "Save the topic and its settings in this file."},
    {"from-file", Takes::Value, "FILE", "Restore the topic that --to-file has saved."},
    {"resume", Takes::Nothing, "",
     "Continue an earlier copy to this target, also with the records that have come since. Without one, begin "
     "if the target is empty."},
    {"append", Takes::Nothing, "", "Allow a target topic that has other records."},
    {"config", Takes::Value, "KEY=VALUE", "A setting of the new topic, instead of the source's. May be repeated."},
    {"replication-factor", Takes::Value, "NUMBER",
     "For the new topic. Defaults to the source's, if there are enough brokers, and to at least the cluster's "
     "default."},
    {"without-settings", Takes::Nothing, "", "Do not read the source's settings, for a login that may not."},
    {"allow-deletion", Takes::Nothing, "", "Copy even if the target's retention or compaction will delete records."},
    {"allow-new-timestamps", Takes::Nothing, "", "Copy even if the target will replace timestamps."},
    {"allow-gaps", Takes::Nothing, "",
     "Go on if the source may have deleted records that are not copied yet, or if the file is incomplete."},
    {"timeout", Takes::Value, "DURATION",
     "Wait this long for a node, an acknowledgement or the end of an open transaction (default 1m)."},
};

/// What the command line names. Threading: value type.
struct Route {
  std::optional<std::string> fromFile;
  std::optional<std::string> toFile;
  bool isToOtherCluster = false;
  std::string source = {};  ///< a topic, or the file
  std::string target = {};
};

Route routeOf(const Arguments& arguments) {
  constexpr std::string_view kOtherCluster[] = {"to-bootstrap-server", "to-command-config", "to-command-property"};
  Route route{arguments.text("from-file"), arguments.text("to-file"), arguments.countOf(kOtherCluster) > 0};
  for (const std::string_view option : kOtherCluster) arguments.rejectTogether(option, {"from-file", "to-file"});
  arguments.rejectTogether("from-file", {"to-file", "without-settings"});
  arguments.rejectTogether("to-file",
                           {"append", "config", "replication-factor", "allow-deletion", "allow-new-timestamps"});
  const std::vector<std::string>& topics = arguments.words();
  if (route.fromFile || route.toFile) {
    if (topics.size() != 1) throw UsageError("Name one topic, as in: klamm copy orders --to-file orders.jsonl");
    if (route.fromFile == "-" || route.toFile == "-") throw UsageError("Name a file: klamm copy cannot use a pipe");
  } else if (topics.size() != 2 && !(topics.size() == 1 && route.isToOtherCluster)) {
    throw UsageError("Name the source and the target, as in: klamm copy orders orders-test");
  }
  route.source = route.fromFile.value_or(topics.front());
  route.target = route.toFile.value_or(topics.back());
  return route;
}

TargetOptions targetOptionsOf(const Arguments& arguments) {
  TargetOptions options{.permissions = {.resume = arguments.has("resume"),
                                        .append = arguments.has("append"),
                                        .deletion = arguments.has("allow-deletion"),
                                        .newTimestamps = arguments.has("allow-new-timestamps"),
                                        .gaps = arguments.has("allow-gaps")}};
  for (const auto& [name, value] : parsePairs(arguments.all("config"))) options.settings[name] = value;
  if (const auto factor = arguments.int32("replication-factor")) {
    if (*factor < 1 || *factor > INT16_MAX) throw UsageError("--replication-factor must be from 1 to 32767");
    options.replicationFactor = static_cast<std::int16_t>(*factor);
  }
  return options;
}

/// Nothing comes from the source's options or the environment, so that no login reaches the wrong cluster.
PropertyMap otherClusterProperties(const Arguments& arguments) {
  PropertyMap properties = readProperties(arguments, {.file = "to-command-config",
                                                      .deprecatedFile = "",
                                                      .properties = "to-command-property",
                                                      .deprecatedProperties = ""});
  mergeOption(properties, arguments, "to-bootstrap-server", "bootstrap.servers", "");
  if (!properties.contains("bootstrap.servers"))
    throw UsageError("Name the target's cluster with --to-bootstrap-server");
  properties.try_emplace("client.id", "klamm-copy");
  return properties;
}

int transfer(Source& source, Target& target, const Route& route) {
  const Position from = target.open();
  std::vector<std::string> problems;
  std::int64_t records = 0;
  try {
    CopyProgress progress(source.contents(), from.offsets);
    problems = source.read(from, [&](const Record& record) {
      target.write(record);
      progress.add(record);
    });
    if (problems.empty())
      target.finish();
    else
      target.flush();
    records = progress.records();
  } catch (const SpoiledTarget&) {
    throw;
  } catch (const std::exception& error) {
    problems.emplace_back(error.what());
  }
  for (const std::string& problem : problems) reportError(problem);
  if (!problems.empty()) {
    say("The copy is incomplete. To continue it, repeat the command with --resume.");
    return 1;
  }
  print(formatted("Copied {}{} record{} from {} to {}.\n", records,
                  from.offsets == source.contents().begin ? "" : " more", records == 1 ? "" : "s",
                  printable(route.source), printable(route.target)));
  return 0;
}

int runCopy(const Arguments& arguments) {
  const Route route = routeOf(arguments);
  const TargetOptions options = targetOptionsOf(arguments);
  const Millis timeout = durationOption(arguments, "timeout", std::chrono::minutes(1));
  const PropertyMap properties = quickProperties(arguments, "klamm-copy");
  const PropertyMap targetProperties = route.isToOtherCluster ? otherClusterProperties(arguments) : properties;

  std::optional<Cluster> sourceCluster;
  std::optional<Cluster> targetCluster;
  if (!route.fromFile) sourceCluster.emplace(properties, route.source, timeout);
  if (!route.toFile) targetCluster.emplace(targetProperties, route.target, timeout);
  const auto source = sourceCluster
                          ? topicSource(*sourceCluster, !arguments.has("without-settings"), options.permissions)
                          : fileSource(route.source, options.permissions);
  if (sourceCluster && targetCluster && targetCluster->findTopic().value_or(FoundTopic()).id == source->contents().id)
    throw UsageError("The source and the target are the same topic");
  const auto target = targetCluster ? topicTarget(*targetCluster, source->contents(), options)
                                    : fileTarget(route.target, source->contents(), options.permissions);
  return transfer(*source, *target, route);
}

}  // namespace
}  // namespace copy

extern const Command kCopyCommand = {
    .summary = "Copies a topic with its partitions, timestamps and settings. Refuses if records would be lost.",
    .usage = "SOURCE [TARGET] [options]",
    .examples =
        "  klamm copy orders orders-test\n"
        "  klamm copy orders -F prod.properties --to-bootstrap-server localhost:9092\n"
        "  klamm copy orders --to-file orders.jsonl\n"
        "  klamm copy --from-file orders.jsonl orders --config retention.ms=-1\n"
        "  klamm copy orders orders-test --resume\n",
    .options = copy::kCopyOptions,
    .takesWords = true,
    .run = copy::runCopy};

}  // namespace klamm::tools

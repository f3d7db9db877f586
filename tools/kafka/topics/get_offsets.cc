// klamm get-offsets: Kafka's GetOffsetShell.

#include <klamm/admin.h>

#include <limits>
#include <memory>

#include "base/format.h"
#include "common/client_config.h"
#include "common/lists.h"
#include "common/name_pattern.h"
#include "common/styled_text.h"
#include "common/terminal.h"
#include "common/tools.h"

namespace klamm::tools {
namespace {

constexpr Option kGetOffsetsOptions[] = {
    kBootstrapServer,
    kAdminConfigFile,
    {"topic", Takes::Value, "REGEX", "Only the topics whose whole name matches."},
    {"partitions", Takes::Value, "NUMBER,...", "Only these partitions."},
    {"topic-partitions", Takes::Value, "REGEX:RANGE,...",
     "Topics and their partitions, instead of --topic and --partitions. A range is 2, 2-5, 2- or -5 and excludes its "
     "end. Either part may be omitted."},
    {"time", Takes::Value, "TIME",
     "Which offset to print. Milliseconds since 1970 select the first record at or after that time. The other values "
     "are latest (-1, the default), earliest (-2), max-timestamp (-3), earliest-local (-4), latest-tiered (-5) and "
     "earliest-pending-upload (-6). A partition without such an offset is omitted."},
    {"exclude-internal-topics", Takes::Nothing, "", "Omit internal topics."},
};

constexpr std::pair<std::string_view, OffsetSpec> kTimes[] = {
    {"latest", OffsetSpec::latest()},
    {"earliest", OffsetSpec::earliest()},
    {"max-timestamp", OffsetSpec::maxTimestamp()},
    {"earliest-local", OffsetSpec::earliestLocal()},
    {"latest-tiered", OffsetSpec::latestTiered()},
    {"earliest-pending-upload", OffsetSpec::earliestPendingUpload()},
};

OffsetSpec parseTime(const std::string& text) {
  if (const auto number = parseDecimal<std::int64_t>(text)) return {*number};
  std::vector<std::string> choices;
  for (const auto& [name, spec] : kTimes) {
    if (text == name) return spec;
    choices.push_back(formatted("{} or {}", spec.timestamp, name));
  }
  throw UsageError(formatted("Malformed time argument {}. Please use {}, or a specified long format timestamp", text,
                             joinList(choices, " / ")));
}

/// Selects the partitions from `first` to `last`, both included, of the matching topics.
struct PartitionFilter {
  std::shared_ptr<const NamePattern> topics = {};
  std::int32_t first = 0;
  std::int32_t last = std::numeric_limits<std::int32_t>::max();
};

PartitionFilter wholeTopics(const std::string& regex) {
  PartitionFilter filter{std::make_shared<NamePattern>(topicPattern(regex))};
  if (!filter.topics->error().empty()) throw UsageError(regex + " is an invalid regex: " + filter.topics->error());
  return filter;
}

PartitionFilter parsePartitionFilter(const std::string& text) {
  const auto bound = [&](const std::string& digits) {
    const auto number = parseDecimal<std::int32_t>(digits);
    if (!number || digits.starts_with('-')) throw UsageError("Invalid rule specification: " + text);
    return *number;
  };
  const std::size_t colon = text.find(':');
  PartitionFilter filter = wholeTopics(colon == 0 ? ".*" : text.substr(0, colon));
  const std::string range = colon == std::string::npos ? "" : text.substr(colon + 1);
  if (range.empty()) return filter;
  const std::size_t dash = range.find('-');
  if (dash != 0) filter.first = bound(range.substr(0, dash));
  if (dash == std::string::npos)
    filter.last = filter.first;
  else if (dash + 1 < range.size())
    filter.last = bound(range.substr(dash + 1)) - 1;
  return filter;
}

std::vector<PartitionFilter> partitionFiltersOf(const Arguments& arguments) {
  if (arguments.has("topic-partitions") && (arguments.has("topic") || arguments.has("partitions")))
    throw UsageError("--topic-partitions cannot be used with --topic or --partitions");
  std::vector<PartitionFilter> filters;
  for (const std::string& text : splitList(arguments.textOr("topic-partitions", "")))
    filters.push_back(parsePartitionFilter(text));
  const PartitionFilter whole = wholeTopics(arguments.textOr("topic", ".*"));
  for (const std::int32_t index : idsOf(arguments, "partitions", "partition"))
    filters.push_back({whole.topics, index, index});
  if (filters.empty()) filters.push_back(whole);
  return filters;
}

std::map<TopicPartition, OffsetSpec> selectPartitions(Admin& admin, const Arguments& arguments) {
  const auto filters = partitionFiltersOf(arguments);
  const OffsetSpec time = parseTime(arguments.textOr("time", "latest"));
  std::map<std::string, std::vector<PartitionFilter>> filtersByTopic;
  for (const auto& name :
       keyList(admin.listTopics({.listInternal = !arguments.has("exclude-internal-topics")}).get())) {
    for (const PartitionFilter& filter : filters)
      if (filter.topics->matches(name)) filtersByTopic[name].push_back(filter);
  }
  std::map<TopicPartition, OffsetSpec> selected;
  const auto described = admin.describeTopics(keyList(filtersByTopic));
  for (const auto& [name, topic] : described.values) {
    for (const PartitionFilter& filter : filtersByTopic.at(name)) {
      for (const auto& info : topic.get().partitions)
        if (info.partition >= filter.first && info.partition <= filter.last) selected[{name, info.partition}] = time;
    }
  }
  if (selected.empty())
    throw ToolError("Error occurred: Could not match any topic-partitions with the specified filters");
  return selected;
}

int runGetOffsets(const Arguments& arguments) {
  Admin admin(adminConfig(arguments, "klamm-get-offsets"));
  const auto result = admin.listOffsets(selectPartitions(admin, arguments));
  std::map<std::string, std::string> lines;  // Kafka sorts by name: t-10 comes before t-2
  int exitCode = 0;
  for (const auto& [partition, listed] : result.values) {
    try {
      if (const std::int64_t offset = listed.get().offset; offset != -1)
        lines[partition.toString()] = formatted("{}:{}:{}\n", partition.topic, partition.partition, offset);
    } catch (const KafkaException& error) {
      say(formatted("Skip getting offsets for topic-partition {} due to error: {}", partition.toString(),
                    printable(error.what())));
      exitCode = 1;
    }
  }
  Output out;
  for (const auto& [name, line] : lines) out.write(line);
  return exitCode;
}

}  // namespace

extern const Command kGetOffsetsCommand = {
    .summary = "Prints the offsets of partitions as TOPIC:PARTITION:OFFSET.",
    .usage = "--bootstrap-server HOST:PORT [options]",
    .examples =
        "  klamm get-offsets --bootstrap-server localhost:9092 --topic orders\n"
        "  klamm get-offsets --bootstrap-server localhost:9092 --topic-partitions orders:0-2 --time earliest\n",
    .options = kGetOffsetsOptions,
    .run = runGetOffsets};

}  // namespace klamm::tools

#include "kafka/replicas/json.h"

#include <limits>
#include <nlohmann/json.hpp>

#include "base/format.h"
#include "common/java_text.h"
#include "common/lists.h"
#include "common/tools.h"
#include "json/json_text.h"

namespace klamm::tools {
namespace {

using Json = nlohmann::json;

constexpr const char* kAnyLogDir = "any";

void require(bool holds, const char* expected, const Json& value) {
  if (!holds)
    throw ToolError(
        formatted("Expected {}, received {}", expected, value.is_number() ? value.dump() : value.type_name()));
}

std::int32_t integerOf(const Json& value) {
  using Limits = std::numeric_limits<std::int32_t>;
  require(value.is_number_integer() && value.get<double>() >= Limits::min() && value.get<double>() <= Limits::max(),
          "a 32-bit integer", value);
  return value.get<std::int32_t>();
}

std::int64_t offsetOf(const Json& value) {
  require(value.is_number_integer() && (!value.is_number_unsigned() || value.get<std::int64_t>() >= 0),
          "a 64-bit integer", value);
  return value.get<std::int64_t>();
}

std::string stringOf(const Json& value) {
  require(value.is_string(), "a string", value);
  return value.get<std::string>();
}

const Json& field(const Json& object, const char* name) {
  require(object.is_object(), "a JSON object", object);
  if (!object.contains(name)) throw ToolError(formatted("No such field exists: `{}`", name));
  return object[name];
}

template <class Item>
std::vector<Item> listOf(const Json& array, Item (*convert)(const Json&)) {
  require(array.is_array(), "a JSON array", array);
  std::vector<Item> items;
  for (const Json& item : array) items.push_back(convert(item));
  return items;
}

/// Calls `read` for each entry of a file's list, and says which one fails.
template <class Read>
void forEachEntry(const Json& array, Read read) {
  require(array.is_array(), "a JSON array", array);
  for (std::size_t i = 0; i < array.size(); ++i) {
    try {
      read(array[i]);
    } catch (const ToolError& error) {
      throw ToolError(formatted("entry {}: {}", i + 1, error.what()));
    }
  }
}

std::string topicOf(const Json& entry) { return stringOf(field(entry, "topic")); }

TopicPartition partitionOf(const Json& entry) {
  const std::int32_t index = integerOf(field(entry, "partition"));
  return {topicOf(entry), index};
}

TopicPartitions partitionsIn(const Json& entries) {
  TopicPartitions partitions;
  forEachEntry(entries, [&](const Json& entry) { partitions.push_back(partitionOf(entry)); });
  return partitions;
}

/// Throws for a key that an object has twice. The parser would silently keep the last value.
void rejectRepeatedKeys(const std::string& text) {
  using Event = Json::parse_event_t;
  std::vector<std::set<std::string>> keys;  // of each open object
  const Json discarded = Json::parse(text, [&keys](int, Event event, const Json& value) {
    if (event == Event::object_start) keys.emplace_back();
    if (event == Event::object_end) keys.pop_back();
    if (event == Event::key && !keys.back().insert(value.get<std::string>()).second)
      throw ToolError(formatted("An object has the field {} twice", value.dump()));
    return event != Event::object_end;  // with a callback, keeping the objects of an array takes quadratic time
  });
}

Json parseObject(const std::string& text) {
  try {
    rejectRepeatedKeys(text);
    Json root = Json::parse(text);
    require(root.is_object(), "a JSON object", root);
    return root;
  } catch (const Json::exception& error) {
    std::string_view reason = error.what();  // "[json.exception.parse_error.101] parse error at ...; last read: ..."
    reason = reason.substr(0, reason.find("; last read"));
    throw ToolError(formatted("The input string is not a valid JSON: {}", reason.substr(reason.find(' ') + 1)));
  }
}

/// Returns the named list from a version 1 file.
Json parseVersioned(const std::string& text, const char* list) {
  Json root = parseObject(text);
  if (root.contains("version") && root["version"] != 1) {
    require(root["version"].is_number(), "a number as the version", root["version"]);
    throw ToolError("Not supported version field value " + root["version"].dump());
  }
  if (!root.contains(list)) throw ToolError(formatted("Missing {} field", list));
  return std::move(root[list]);
}

void addEntry(ReassignmentPlan& plan, const Json& entry) {
  const TopicPartition partition = partitionOf(entry);
  const auto replicas = listOf(field(entry, "replicas"), integerOf);
  plan.replicas[partition] = replicas;
  if (!entry.contains("log_dirs")) return;
  const auto paths = listOf(entry["log_dirs"], stringOf);
  if (paths.size() != replicas.size())
    throw ToolError(
        formatted("Size of replicas list [{}] is different from size of log dirs list [{}] for partition {}",
                  joinList(replicas, ", "), joinList(paths, ", "), partition.toString()));
  for (std::size_t i = 0; i < paths.size(); ++i)
    if (paths[i] != kAnyLogDir) plan.logDirs[{partition.topic, partition.partition, replicas[i]}] = paths[i];
}

JsonText logDirJson(const std::string& path, const LogDirDescription& logDir, const std::set<std::string>& topics) {
  std::vector<JsonText> entries;
  for (const auto& [partition, replica] : logDir.replicaInfos) {
    if (!topics.empty() && !topics.contains(partition.topic)) continue;
    entries.push_back(JsonText::object({{"partition", partition.toString()},
                                        {"size", replica.size},
                                        {"offsetLag", replica.offsetLag},
                                        {"isFuture", replica.isFuture}}));
  }
  const JsonText error = logDir.error ? JsonText(javaClassOf(logDir.error.code())) : nullptr;
  return JsonText::object({{"partitions", JsonText::array(entries)}, {"error", error}, {"logDir", path}});
}

}  // namespace

TopicPartitions parseElectionJson(const std::string& text) {
  const Json root = parseObject(text);
  if (!root.contains("partitions")) throw ToolError("Replica election data is missing \"partitions\" field");
  TopicPartitions partitions = partitionsIn(root["partitions"]);
  if (const auto repeated = duplicatesIn(partitions); !repeated.empty())
    throw ToolError("Replica election data contains duplicate partitions: [" + joinList(repeated, ", ") + "]");
  return partitions;
}

std::vector<std::string> parseTopicsJson(const std::string& text) {
  std::vector<std::string> topics;
  forEachEntry(parseVersioned(text, "topics"), [&](const Json& entry) { topics.push_back(topicOf(entry)); });
  if (const auto repeated = duplicatesIn(topics); !repeated.empty())
    throw ToolError("List of topics to reassign contains duplicate entries: [" + joinList(repeated, ", ") + "]");
  return topics;
}

ReassignmentPlan parsePlanJson(const std::string& text) {
  const Json entries = parseVersioned(text, "partitions");
  if (const auto repeated = duplicatesIn(partitionsIn(entries)); !repeated.empty())
    throw ToolError("Partition reassignment contains duplicate topic partitions: " + joinList(repeated));
  ReassignmentPlan plan;
  forEachEntry(entries, [&](const Json& entry) { addEntry(plan, entry); });
  return plan;
}

std::string planJson(const ReassignmentPlan& plan) {
  std::vector<JsonText> entries;
  for (const auto& [partition, replicas] : plan.replicas) {
    std::vector<std::string> paths;
    for (const std::int32_t broker : replicas) {
      const auto found = plan.logDirs.find({partition.topic, partition.partition, broker});
      paths.push_back(found == plan.logDirs.end() ? kAnyLogDir : found->second);
    }
    entries.push_back(JsonText::object({{"topic", partition.topic},
                                        {"partition", partition.partition},
                                        {"replicas", JsonText::array(replicas)},
                                        {"log_dirs", JsonText::array(paths)}}));
  }
  return JsonText::object({{"version", 1}, {"partitions", JsonText::array(entries)}}).text();
}

std::map<TopicPartition, RecordsToDelete> parseOffsetsJson(const std::string& text) {
  const Json entries = parseVersioned(text, "partitions");
  if (const auto repeated = duplicatesIn(partitionsIn(entries)); !repeated.empty())
    throw ToolError("Offset json file contains duplicate topic partitions: " + joinList(repeated));
  std::map<TopicPartition, RecordsToDelete> offsets;
  forEachEntry(entries, [&](const Json& entry) { offsets[partitionOf(entry)] = {offsetOf(field(entry, "offset"))}; });
  return offsets;
}

std::string logDirsJson(const LogDirsByBroker& brokers, const std::set<std::string>& topics) {
  std::vector<JsonText> entries;
  for (const auto& [broker, logDirs] : brokers) {
    std::vector<JsonText> described;
    for (const auto& [path, logDir] : logDirs) described.push_back(logDirJson(path, logDir, topics));
    entries.push_back(JsonText::object({{"broker", broker}, {"logDirs", JsonText::array(described)}}));
  }
  return JsonText::object({{"brokers", JsonText::array(entries)}, {"version", 1}}).text();
}

}  // namespace klamm::tools

#pragma once
// The JSON that leader-election, reassign-partitions, log-dirs and delete-records read and print. Bad input throws
// ToolError.

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "common/tools.h"
#include "kafka/replicas/plan.h"

namespace klamm::tools {

/// {"partitions": [{"topic": "t", "partition": 0}]}
[[nodiscard]] TopicPartitions parseElectionJson(const std::string& text);
/// {"version": 1, "topics": [{"topic": "t"}]}
[[nodiscard]] std::vector<std::string> parseTopicsJson(const std::string& text);
/// {"version": 1, "partitions": [{"topic": "t", "partition": 0, "replicas": [1, 2], "log_dirs": ["any", "/data"]}]}
[[nodiscard]] ReassignmentPlan parsePlanJson(const std::string& text);
[[nodiscard]] std::string planJson(const ReassignmentPlan& plan);
/// {"version": 1, "partitions": [{"topic": "t", "partition": 0, "offset": 5}]}
[[nodiscard]] std::map<TopicPartition, RecordsToDelete> parseOffsetsJson(const std::string& text);

/// Applies one of these parsers to a file, and names the file in its errors.
template <class Parsed>
[[nodiscard]] Parsed readJsonFile(const std::string& path, Parsed (*parse)(const std::string&)) {
  const std::string text = readTextFile(path);
  try {
    return parse(text);
  } catch (const ToolError& error) {
    throw ToolError(path + ": " + error.what());
  }
}

using LogDirsByBroker = std::map<std::int32_t, std::map<std::string, LogDirDescription>>;
/// Lists the replicas of `topics`, or all replicas if it is empty.
[[nodiscard]] std::string logDirsJson(const LogDirsByBroker& brokers, const std::set<std::string>& topics);

}  // namespace klamm::tools

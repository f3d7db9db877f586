#include "kafka/replicas/plan.h"

#include <algorithm>
#include <compare>
#include <utility>

#include "base/format.h"
#include "common/lists.h"
#include "common/tools.h"

namespace klamm::tools {
namespace {

constexpr const char* kLeaderRate = "leader.replication.throttled.rate";
constexpr const char* kFollowerRate = "follower.replication.throttled.rate";
constexpr const char* kLogDirRate = "replica.alter.log.dirs.io.max.bytes.per.second";
constexpr const char* kLeaderReplicas = "leader.replication.throttled.replicas";
constexpr const char* kFollowerReplicas = "follower.replication.throttled.replicas";

ConfigResource brokerResource(std::int32_t id) { return {ConfigResource::Type::Broker, std::to_string(id)}; }
ConfigResource topicResource(const std::string& name) { return {ConfigResource::Type::Topic, name}; }
AlterConfigOp deletion(const char* key) { return {key, {}, AlterConfigOp::Type::Delete}; }

/// Places one partition after another on the least loaded brokers.
class ReplicaPlacer {
 public:
  explicit ReplicaPlacer(const std::vector<Node>& brokers) : brokers_(brokers) {}

  /// `count` is at most the number of brokers.
  std::vector<std::int32_t> place(std::size_t count) {
    std::vector<Node> chosen;
    while (chosen.size() < count) {
      chosen.push_back(*std::min_element(brokers_.begin(), brokers_.end(), [&](const Node& a, const Node& b) {
        return cost(a, chosen) < cost(b, chosen);
      }));
      const std::int32_t id = chosen.back().id;
      ++replicas_[id];
      if (chosen.size() == 1) ++leaders_[id];
      if (chosen.size() == 2) ++successors_[{chosen.front().id, id}];
    }
    return nodeIds(chosen);
  }

 private:
  /// The most important criterion comes first.
  struct Cost {
    bool isChosen = false;
    int chosenInRack = 0;
    int leaders = 0;  ///< counts only for the first replica
    int replicas = 0;
    int successions = 0;  ///< see successors_
    std::int32_t brokerId = 0;

    auto operator<=>(const Cost&) const = default;
  };

  Cost cost(const Node& broker, const std::vector<Node>& chosen) {
    if (chosen.empty())
      return {.leaders = leaders_[broker.id], .replicas = replicas_[broker.id], .brokerId = broker.id};
    bool isChosen = false;
    int inRack = 0;
    for (const Node& other : chosen) {
      if (other.id == broker.id) isChosen = true;
      if (other.rack == broker.rack) ++inRack;
    }
    return {.isChosen = isChosen,
            .chosenInRack = inRack,
            .replicas = replicas_[broker.id],
            .successions = successors_[{chosen.front().id, broker.id}],
            .brokerId = broker.id};
  }

  const std::vector<Node>& brokers_;
  std::map<std::int32_t, int> leaders_;
  std::map<std::int32_t, int> replicas_;
  /// Number of partitions for each pair of first and second replica. Balancing these spreads a failed leader's load
  /// over several brokers.
  std::map<std::pair<std::int32_t, std::int32_t>, int> successors_;
};

struct Move {
  std::set<std::int32_t> sources = {};  ///< brokers that have the data
  std::vector<std::int32_t> targets = {};
};

std::map<TopicPartition, Move> movesOf(const ActiveReassignments& active, const Assignment& current,
                                       const Assignment& target) {
  std::map<TopicPartition, Move> moves;
  for (const auto& [partition, reassignment] : active) {
    Move& move = moves[partition];
    move.sources.insert(reassignment.replicas.begin(), reassignment.replicas.end());
    move.targets = reassignment.addingReplicas;
    for (const std::int32_t id : move.targets) move.sources.erase(id);
  }
  for (const auto& [partition, replicas] : target) {
    Move& move = moves[partition];
    if (!active.contains(partition)) move.sources.insert(current.at(partition).begin(), current.at(partition).end());
    move.targets = replicas;
  }
  return moves;
}

}  // namespace

std::vector<std::int32_t> nodeIds(const std::vector<Node>& nodes) {
  std::vector<std::int32_t> ids;
  for (const Node& node : nodes) ids.push_back(node.id);
  return ids;
}

std::set<std::string> topicsIn(const Assignment& assignment) {
  std::set<std::string> topics;
  for (const auto& [partition, replicas] : assignment) topics.insert(partition.topic);
  return topics;
}

std::set<std::int32_t> brokersIn(const Assignment& assignment) {
  std::set<std::int32_t> brokers;
  for (const auto& [partition, replicas] : assignment) brokers.insert(replicas.begin(), replicas.end());
  return brokers;
}

void checkExecutable(const Assignment& assignment) {
  if (assignment.empty()) throw ToolError("Partition reassignment list cannot be empty");
  std::vector<std::string> problems;
  for (const auto& [partition, replicas] : assignment) {
    if (replicas.empty()) throw ToolError("Partition replica list cannot be empty");
    if (const auto repeated = duplicatesIn(replicas); !repeated.empty())
      problems.push_back(partition.toString() + " contains multiple entries for " + joinList(repeated));
  }
  if (!problems.empty())
    throw ToolError("Partition replica lists may not contain duplicate entries: " + joinList(problems, ". "));
}

Assignment proposeAssignment(const Assignment& current, const std::vector<Node>& brokers) {
  for (const Node& broker : brokers) {
    if (broker.rack.has_value() != brokers.front().rack.has_value())
      throw ToolError(
          "Not all brokers have rack information. Add --disable-rack-aware in command line to make replica assignment "
          "without rack information.");
  }
  ReplicaPlacer placer(brokers);
  Assignment proposed;
  for (const auto& [partition, replicas] : current) {
    if (replicas.size() > brokers.size())
      throw ToolError(formatted("Partition {} has {} replicas, but --broker-list names only {} running broker{}.",
                                partition.toString(), replicas.size(), brokers.size(), pluralSuffix(brokers)));
    proposed[partition] = placer.place(replicas.size());
  }
  return proposed;
}

ConfigChanges replicationThrottles(const ActiveReassignments& active, const Assignment& current,
                                   const Assignment& target, std::int64_t rate) {
  std::map<std::string, std::set<std::string>> leaders;
  std::map<std::string, std::set<std::string>> followers;
  std::set<std::int32_t> brokers;
  for (const auto& [partition, move] : movesOf(active, current, target)) {
    std::set<std::int32_t> involved = move.sources;
    involved.insert(move.targets.begin(), move.targets.end());
    for (const std::int32_t id : involved) {
      auto& throttled = move.sources.contains(id) ? leaders : followers;
      throttled[partition.topic].insert(formatted("{}:{}", partition.partition, id));
    }
    brokers.merge(involved);
  }
  ConfigChanges changes;
  for (const auto& [topic, replicas] : leaders)
    changes[topicResource(topic)] = {{kLeaderReplicas, joinList(replicas)},
                                     {kFollowerReplicas, joinList(followers[topic])}};
  for (const std::int32_t id : brokers)
    changes[brokerResource(id)] = {{kLeaderRate, std::to_string(rate)}, {kFollowerRate, std::to_string(rate)}};
  return changes;
}

ConfigChanges logDirThrottles(const ReplicaLogDirs& moves, std::int64_t rate) {
  ConfigChanges changes;
  for (const auto& [replica, path] : moves)
    changes[brokerResource(replica.brokerId)] = {{kLogDirRate, std::to_string(rate)}};
  return changes;
}

ConfigChanges clearedThrottles(const std::set<std::int32_t>& brokers) {
  ConfigChanges changes;
  for (const std::int32_t id : brokers)
    changes[brokerResource(id)] = {deletion(kLeaderRate), deletion(kFollowerRate), deletion(kLogDirRate)};
  return changes;
}

ConfigChanges clearedThrottles(const std::set<std::string>& topics) {
  ConfigChanges changes;
  for (const std::string& topic : topics)
    changes[topicResource(topic)] = {deletion(kLeaderReplicas), deletion(kFollowerReplicas)};
  return changes;
}

}  // namespace klamm::tools

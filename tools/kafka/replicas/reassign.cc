#include "kafka/replicas/reassign.h"

#include <algorithm>
#include <chrono>
#include <thread>

#include "base/format.h"
#include "common/client_config.h"
#include "common/lists.h"
#include "common/styled_text.h"
#include "common/terminal.h"
#include "common/tools.h"
#include "kafka/replicas/json.h"

namespace klamm::tools {
namespace {

using Targets = std::map<TopicPartition, std::optional<NewPartitionReassignment>>;

constexpr Millis kLogDirRetryInterval{100};

ReassignmentPlan planOf(const Arguments& arguments) {
  return readJsonFile(arguments.required("reassignment-json-file"), parsePlanJson);
}

Millis timeoutOf(const Arguments& arguments) { return Millis(arguments.int64("timeout").value_or(10'000)); }

std::string replicaName(const TopicPartitionReplica& replica) {
  return formatted("{}-{}-{}", replica.topic, replica.partition, replica.brokerId);
}

/// Returns the replicas in the order in which Kafka's tool reports them.
std::vector<TopicPartitionReplica> byBroker(const ReplicaLogDirs& logDirs) {
  auto replicas = keyList(logDirs);
  std::stable_sort(replicas.begin(), replicas.end(),
                   [](const auto& a, const auto& b) { return a.brokerId < b.brokerId; });
  return replicas;
}

enum class IfMissing { Fail, Skip };

Assignment assignmentOf(Admin& admin, const std::set<std::string>& topics, IfMissing ifMissing) {
  Assignment assignment;
  const auto described = admin.describeTopics({topics.begin(), topics.end()});
  for (const auto& [name, topic] : described.values) {
    try {
      for (const auto& info : topic.get().partitions) assignment[{name, info.partition}] = nodeIds(info.replicas);
    } catch (const UnknownTopicOrPartitionException&) {
      if (ifMissing == IfMissing::Fail) throw ToolError("Topic " + name + " not found.");
    } catch (const InvalidTopicException&) {
      throw ToolError("'" + printable(name) + "' is not a valid topic name.");
    }
  }
  return assignment;
}

/// Returns the current replicas of the partitions in `target`, all of which must exist.
Assignment currentReplicas(Admin& admin, const Assignment& target) {
  Assignment current = assignmentOf(admin, topicsIn(target), IfMissing::Fail);
  std::erase_if(current, [&](const auto& entry) { return !target.contains(entry.first); });
  TopicPartitions missing = keyList(target);
  std::erase_if(missing, [&](const auto& partition) { return current.contains(partition); });
  if (!missing.empty()) throw ToolError("Unable to find partition: " + joinList(missing, ", "));
  return current;
}

/// Returns the plan that restores `current`. It names log directories only for live brokers.
ReassignmentPlan rollbackPlan(Admin& admin, const Assignment& current) {
  const auto live = liveBrokers(admin);
  std::vector<TopicPartitionReplica> replicas;
  for (const auto& [partition, brokers] : current) {
    for (const std::int32_t broker : brokers)
      if (live.contains(broker)) replicas.push_back({partition.topic, partition.partition, broker});
  }
  ReassignmentPlan plan{.replicas = current};
  const auto described = admin.describeReplicaLogDirs(replicas);
  for (const auto& [replica, info] : described.values)
    if (const auto& path = info.get().currentLogDir) plan.logDirs[replica] = *path;
  return plan;
}

/// Returns a line for each partition that the controller rejected.
std::vector<std::string> submit(Admin& admin, const Targets& targets, const ReassignmentOptions& options = {}) {
  std::vector<std::string> failures;
  const auto result = admin.alterPartitionReassignments(targets, options);
  for (const auto& [partition, done] : result.values) {
    try {
      done.get();
    } catch (const KafkaException& error) {
      failures.push_back(partition.toString() + ": " + reasonOf(error));
    }
  }
  return failures;
}

void startPartitionMoves(Admin& admin, const Assignment& target, bool allowFactorChange) {
  Targets targets;
  for (const auto& [partition, replicas] : target) targets[partition] = NewPartitionReassignment{replicas};
  const auto failures = submit(admin, targets, {.allowReplicationFactorChange = allowFactorChange});
  if (!failures.empty()) throw ToolError("Error reassigning partition(s):\n" + joinList(failures, "\n"));
  print(formatted("Successfully started partition reassignment{} for {}\n", pluralSuffix(targets),
                  joinList(keyList(targets))));
}

void cancelPartitionMoves(Admin& admin, const TopicPartitions& partitions) {
  Targets targets;
  for (const auto& partition : keyList(admin.listPartitionReassignments(partitions).get()))
    targets[partition] = std::nullopt;
  if (targets.empty()) {
    print("None of the specified partition reassignments are active.\n");
    return;
  }
  if (const auto failures = submit(admin, targets); !failures.empty())
    throw ToolError(formatted("Error cancelling partition reassignment{} for:\n{}", pluralSuffix(failures),
                              joinList(failures, "\n")));
  print(formatted("Successfully cancelled partition reassignment{} for: {}\n", pluralSuffix(targets),
                  joinList(keyList(targets))));
}

/// Tries each move in `pending` and removes those that have started. Returns the replicas that their brokers have not
/// created yet.
std::vector<std::string> tryLogDirMoves(Admin& admin, ReplicaLogDirs& pending) {
  std::vector<std::string> waiting;
  const auto result = admin.alterReplicaLogDirs(pending);
  for (const auto& replica : byBroker(pending)) {
    try {
      result.values.at(replica).get();
      print(formatted("Successfully started moving log directory to {} for replica {}-{} with broker {} \n",
                      pending.at(replica), replica.topic, replica.partition, replica.brokerId));
      pending.erase(replica);
    } catch (const ReplicaNotAvailableException&) {
      waiting.push_back(replicaName(replica));
    } catch (const KafkaException& error) {
      throw ToolError(formatted("Failed to alter dir for {}: {}", replicaName(replica), printable(error.what())));
    }
  }
  return waiting;
}

void startLogDirMoves(Admin& admin, ReplicaLogDirs pending, Millis timeout) {
  const auto start = std::chrono::steady_clock::now();
  for (;;) {
    const auto waiting = tryLogDirMoves(admin, pending);
    if (waiting.empty()) return;
    if (std::chrono::duration_cast<Millis>(std::chrono::steady_clock::now() - start) >= timeout)
      throw ToolError(formatted("Timed out before log directory move{} could be started for: {}", pluralSuffix(waiting),
                                joinList(waiting)));
    std::this_thread::sleep_for(kLogDirRetryInterval);
  }
}

void clearThrottles(Admin& admin, const Assignment& target) {
  auto brokers = liveBrokers(admin);
  brokers.merge(brokersIn(target));
  print(formatted("Clearing broker-level throttles on broker{} {}\n", pluralSuffix(brokers), joinList(brokers)));
  admin.incrementalAlterConfigs(clearedThrottles(brokers)).all.get();
  const auto topics = topicsIn(target);
  print(formatted("Clearing topic-level throttles on topic{} {}\n", pluralSuffix(topics), joinList(topics)));
  admin.incrementalAlterConfigs(clearedThrottles(topics)).all.get();
}

/// Prints each partition's status. Returns true only if no partition in the whole cluster is moving, because all moves
/// share the throttles.
bool verifyPartitions(Admin& admin, const Assignment& target) {
  const auto active = admin.listPartitionReassignments().get();
  Assignment current = assignmentOf(admin, topicsIn(target), IfMissing::Skip);
  print("Status of partition reassignment:\n");
  for (const auto& [partition, replicas] : target) {
    const std::string name = partition.toString();
    if (active.contains(partition))
      print("Reassignment of partition " + name + " is still in progress.\n");
    else if (current[partition] == replicas)
      print("Reassignment of partition " + name + " is completed.\n");
    else
      print(formatted("There is no active reassignment of partition {}, but replica set is {} rather than {}.\n", name,
                      joinList(current[partition]), joinList(replicas)));
  }
  return active.empty();
}

/// Prints each replica's status. Returns true if all of them exist and none is moving.
bool verifyLogDirs(Admin& admin, const ReplicaLogDirs& target) {
  const auto described = admin.describeReplicaLogDirs(keyList(target));
  std::vector<std::string> lines;
  bool isDone = true;
  for (const auto& replica : byBroker(target)) {
    const ReplicaLogDirInfo& info = described.values.at(replica).get();
    lines.push_back(logDirStatus(replica, info, target.at(replica)));
    if (!info.currentLogDir || info.futureLogDir) isDone = false;
  }
  print(joinList(lines, "\n") + "\n");
  return isDone;
}

}  // namespace

std::set<std::int32_t> liveBrokers(Admin& admin) {
  const auto ids = nodeIds(admin.describeCluster().get().nodes);
  return {ids.begin(), ids.end()};
}

std::string logDirStatus(const TopicPartitionReplica& replica, const ReplicaLogDirInfo& info,
                         const std::string& target) {
  const std::string subject = formatted("Partition {}-{}", replica.topic, replica.partition);
  if (!info.currentLogDir)
    return formatted(
        "{} is not found in any live log dir on broker {}. There is likely an offline log directory on the broker.",
        subject, replica.brokerId);
  if (info.futureLogDir == target) return "Reassignment of replica " + replicaName(replica) + " is still in progress.";
  if (info.futureLogDir)
    return formatted("{} on broker {} is being moved to log dir {} instead of {}.", subject, replica.brokerId,
                     *info.futureLogDir, target);
  if (info.currentLogDir == target)
    return "Reassignment of replica " + replicaName(replica) + " completed successfully.";
  return formatted("{} on broker {} is not being moved from log dir {} to {}.", subject, replica.brokerId,
                   *info.currentLogDir, target);
}

void generateReassignment(Admin& admin, const Arguments& arguments) {
  const auto ids = idsOf(arguments, "broker-list", "broker");
  if (const auto repeated = duplicatesIn(ids); !repeated.empty())
    throw ToolError("Broker list contains duplicate entries: [" + joinList(repeated, ", ") + "]");
  const auto topics = readJsonFile(arguments.required("topics-to-move-json-file"), parseTopicsJson);
  const Assignment current = assignmentOf(admin, {topics.begin(), topics.end()}, IfMissing::Fail);
  std::vector<Node> brokers = admin.describeCluster().get().nodes;
  std::erase_if(brokers, [&](const Node& node) { return std::find(ids.begin(), ids.end(), node.id) == ids.end(); });
  if (arguments.has("disable-rack-aware"))
    for (Node& broker : brokers) broker.rack.reset();
  const ReassignmentPlan proposed{.replicas = proposeAssignment(current, brokers)};
  print("Current partition replica assignment\n" + planJson(rollbackPlan(admin, current)) + "\n\n");
  print("Proposed partition reassignment configuration\n" + planJson(proposed) + "\n");
}

void executeReassignment(Admin& admin, const Arguments& arguments) {
  const std::int64_t rate = arguments.int64("throttle").value_or(-1);
  const std::int64_t logDirRate = arguments.int64("replica-alter-log-dirs-throttle").value_or(-1);
  const Millis timeout = timeoutOf(arguments);
  const ReassignmentPlan plan = planOf(arguments);
  checkExecutable(plan.replicas);
  const auto active = admin.listPartitionReassignments().get();
  if (!active.empty() && !arguments.has("additional"))
    throw ToolError(
        "Cannot execute because there is an existing partition assignment.  Use --additional to override this and "
        "create a new partition assignment in addition to the existing one. The --additional flag can also be used to "
        "change the throttle by resubmitting the current reassignment.");
  const auto live = liveBrokers(admin);
  for (const std::int32_t broker : brokersIn(plan.replicas))
    if (!live.contains(broker)) throw ToolError(formatted("Unknown broker id {}", broker));
  const Assignment current = currentReplicas(admin, plan.replicas);
  print("Current partition replica assignment\n\n" + planJson(rollbackPlan(admin, current)) + "\n\n");
  print("Save this to use as the --reassignment-json-file option during rollback\n");
  if (rate >= 0 || logDirRate >= 0)
    print(
        "Warning: You must run --verify periodically, until the reassignment completes, to ensure the throttle is "
        "removed.\n");
  if (rate >= 0) {
    admin.incrementalAlterConfigs(replicationThrottles(active, current, plan.replicas, rate)).all.get();
    print(formatted("The inter-broker throttle limit was set to {} B/s\n", rate));
  }
  if (logDirRate >= 0) {
    admin.incrementalAlterConfigs(logDirThrottles(plan.logDirs, logDirRate)).all.get();
    print(formatted("The replica-alter-dir throttle limit was set to {} B/s\n", logDirRate));
  }
  startPartitionMoves(admin, plan.replicas, !arguments.has("disallow-replication-factor-change"));
  startLogDirMoves(admin, plan.logDirs, timeout);
}

void verifyReassignment(Admin& admin, const Arguments& arguments) {
  const ReassignmentPlan plan = planOf(arguments);
  const bool partitionsDone = verifyPartitions(admin, plan.replicas);
  const bool logDirsDone = verifyLogDirs(admin, plan.logDirs);
  if (partitionsDone && logDirsDone && !arguments.has("preserve-throttles")) clearThrottles(admin, plan.replicas);
}

void cancelReassignment(Admin& admin, const Arguments& arguments) {
  const Millis timeout = timeoutOf(arguments);
  const ReassignmentPlan plan = planOf(arguments);
  cancelPartitionMoves(admin, keyList(plan.replicas));
  ReplicaLogDirs origins;  // moving a replica to its current directory cancels its move
  const auto described = admin.describeReplicaLogDirs(keyList(plan.logDirs));
  for (const auto& [replica, future] : described.values)
    if (const auto& info = future.get(); info.currentLogDir && info.futureLogDir)
      origins[replica] = *info.currentLogDir;
  if (origins.empty()) print("None of the specified partition moves are active.");  // Kafka prints no newline either
  startLogDirMoves(admin, origins, timeout);
  if (arguments.has("preserve-throttles")) return;
  const auto isOutsidePlan = [&](const auto& move) { return !plan.replicas.contains(move.first); };
  if (std::ranges::any_of(admin.listPartitionReassignments().get(), isOutsidePlan))
    say("The throttles stay, because other partitions are moving. Once those are done, --verify removes them.");
  else
    clearThrottles(admin, plan.replicas);
}

void listReassignments(Admin& admin, const Arguments&) {
  const auto active = admin.listPartitionReassignments().get();
  print(active.empty() ? "No partition reassignments found.\n" : "Current partition reassignments:\n");
  for (const auto& [partition, move] : active) {
    std::string line = partition.toString() + ": replicas: " + joinList(move.replicas) + ".";
    if (!move.addingReplicas.empty()) line += " adding: " + joinList(move.addingReplicas) + ".";
    if (!move.removingReplicas.empty()) line += " removing: " + joinList(move.removingReplicas) + ".";
    print(line + "\n");
  }
}

}  // namespace klamm::tools

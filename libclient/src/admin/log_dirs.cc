#include "admin/log_dirs.h"

#include <set>

#include "admin/call_helpers.h"
#include "protocol/34_alter_replica_log_dirs.h"
#include "protocol/35_describe_log_dirs.h"

namespace klamm::admin {
namespace {

using AlterRequest = protocol::AlterReplicaLogDirsRequest;
using DescribeRequest = protocol::DescribeLogDirsRequest;
using LogDirs = std::map<std::string, LogDirDescription>;
using Replicas = std::set<TopicPartitionReplica>;

/// Registers `key` as awaiting a response. If the broker id is negative, fails the key and returns false, because the
/// network client reserves negative ids.
template <class Key, class T>
bool expectFrom(NodeId broker, const Key& key, ResultCollector<Key, T>& collector) {
  collector.expect(key);
  if (broker < 0)
    collector.fail(key, Error(ErrorCode::IllegalArgument, "broker id " + std::to_string(broker) + " is negative"));
  return broker >= 0;
}

Result<LogDirs> logDirsOf(const Result<DescribeRequest::Response>& response) {
  if (!response) return fail(response.error());
  if (response->errorCode != ErrorCode::None) return fail(Error(response->errorCode));
  if (response->results.empty()) return fail(Error(ErrorCode::ClusterAuthorizationFailed));  // before v3
  LogDirs logDirs;
  for (const auto& result : response->results) {
    LogDirDescription& logDir = logDirs[result.logDir];
    logDir.error = result.errorCode;
    if (result.totalBytes >= 0) logDir.totalBytes = result.totalBytes;
    if (result.usableBytes >= 0) logDir.usableBytes = result.usableBytes;
    logDir.isCordoned = result.isCordoned;
    for (const auto& topic : result.topics) {
      for (const auto& replica : topic.partitions)
        logDir.replicaInfos[{topic.name, replica.partitionIndex}] = {replica.partitionSize, replica.offsetLag,
                                                                     replica.isFutureKey};
    }
  }
  return logDirs;
}

Result<ReplicaLogDirInfo> locate(const TopicPartitionReplica& replica, const Result<LogDirs>& logDirs) {
  if (!logDirs) return fail(logDirs.error());
  ReplicaLogDirInfo info;
  for (const auto& [path, logDir] : *logDirs) {
    if (logDir.error && logDir.error.code() != ErrorCode::KafkaStorageError)
      return fail(client::errorAbout(logDir.error, "log directory " + path));
    const auto found = logDir.replicaInfos.find({replica.topic, replica.partition});
    if (found == logDir.replicaInfos.end()) continue;
    if (found->second.isFuture) {
      info.futureLogDir = path;
      info.futureOffsetLag = found->second.offsetLag;
    } else {
      info.currentLogDir = path;
      info.currentOffsetLag = found->second.offsetLag;
    }
  }
  return info;
}

template <class Key, class T>
void setResult(ResultCollector<Key, T>& collector, const Key& key, Result<T> result) {
  if (result)
    collector.set(key, *std::move(result));
  else
    collector.fail(key, result.error());
}

DescribeRequest describeRequest(const Replicas& replicas) {
  DescribeRequest request;
  auto& topics = request.topics.emplace();
  for (const auto& replica : replicas)
    entryFor(topics, &DescribeRequest::DescribableLogDirTopic::topic, replica.topic)
        .partitions.push_back(replica.partition);
  return request;
}

AlterRequest alterRequest(const Replicas& replicas, const std::map<TopicPartitionReplica, std::string>& logDirs) {
  std::map<std::string, Replicas> byPath;
  for (const auto& replica : replicas) byPath[logDirs.at(replica)].insert(replica);
  AlterRequest request;
  for (const auto& [path, moving] : byPath) {
    auto& logDir = request.dirs.emplace_back();
    logDir.path = path;
    for (const auto& replica : moving)
      entryFor(logDir.topics, &AlterRequest::AlterReplicaLogDirTopic::name, replica.topic)
          .partitions.push_back(replica.partition);
  }
  return request;
}

}  // namespace

void describeLogDirs(Router& router, std::vector<std::int32_t> brokers, const AdminOptions& options,
                     OutcomesCallback<std::int32_t, LogDirs> done) {
  auto collector = std::make_shared<ResultCollector<std::int32_t, LogDirs>>(std::move(done));
  std::set<NodeId> valid;
  for (const NodeId broker : brokers)
    if (expectFrom(broker, broker, *collector)) valid.insert(broker);
  for (const NodeId broker : valid) {
    auto spec = specOf<DescribeRequest>(router, "describing log directories", Route::to(broker), options);
    spec.build = [](std::int16_t) -> Result<DescribeRequest> {
      DescribeRequest request;
      request.topics.reset();
      return request;
    };
    spec.done = [collector, broker](Result<DescribeRequest::Response> response) {
      setResult(*collector, broker, logDirsOf(response));
    };
    RoutedCall<DescribeRequest>::start(router, std::move(spec));
  }
}

void describeReplicaLogDirs(Router& router, std::vector<TopicPartitionReplica> replicas, const AdminOptions& options,
                            OutcomesCallback<TopicPartitionReplica, ReplicaLogDirInfo> done) {
  auto collector = std::make_shared<ResultCollector<TopicPartitionReplica, ReplicaLogDirInfo>>(std::move(done));
  std::map<NodeId, Replicas> byBroker;
  for (const auto& replica : replicas)
    if (expectFrom(replica.brokerId, replica, *collector)) byBroker[replica.brokerId].insert(replica);
  for (auto& [broker, hosted] : byBroker) {
    auto spec = specOf<DescribeRequest>(router, "describing replica log directories", Route::to(broker), options);
    spec.build = [request = describeRequest(hosted)](std::int16_t) -> Result<DescribeRequest> { return request; };
    spec.done = [collector, requested = std::move(hosted)](Result<DescribeRequest::Response> response) {
      const auto logDirs = logDirsOf(response);
      for (const auto& replica : requested) setResult(*collector, replica, locate(replica, logDirs));
    };
    RoutedCall<DescribeRequest>::start(router, std::move(spec));
  }
}

void alterReplicaLogDirs(Router& router, std::map<TopicPartitionReplica, std::string> logDirs,
                         const AdminOptions& options, OutcomesCallback<TopicPartitionReplica, Nothing> done) {
  auto collector = std::make_shared<ResultCollector<TopicPartitionReplica, Nothing>>(std::move(done));
  std::map<NodeId, Replicas> byBroker;
  for (const auto& [replica, path] : logDirs)
    if (expectFrom(replica.brokerId, replica, *collector)) byBroker[replica.brokerId].insert(replica);
  for (auto& [broker, hosted] : byBroker) {
    auto spec = specOf<AlterRequest>(router, "altering replica log directories", Route::to(broker), options);
    spec.build = [request = alterRequest(hosted, logDirs)](std::int16_t) -> Result<AlterRequest> { return request; };
    spec.done = [collector, node = broker, requested = std::move(hosted)](Result<AlterRequest::Response> response) {
      if (!response) {
        for (const auto& replica : requested) collector->fail(replica, response.error());
        return;
      }
      for (const auto& topic : response->results) {
        for (const auto& result : topic.partitions)
          collector->complete({topic.topicName, result.partitionIndex, node}, result.errorCode);
      }
    };
    RoutedCall<AlterRequest>::start(router, std::move(spec));
  }
}

}  // namespace klamm::admin

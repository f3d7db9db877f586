// AlterReplicaLogDirs: v1-2
// * Confirms that a replica is in the given log directory. The rollback plans of kafka-reassign-partitions need that
// * Replicas cannot move between log directories yet: such a request gets INVALID_REPLICA_ASSIGNMENT

#include "protocol/34_alter_replica_log_dirs.h"

#include <map>
#include <string>
#include <utility>

#include "handlers/cluster_view.h"
#include "handlers/log_dir_path.h"
#include "work/topic_cursor.h"

namespace klamm::broker::handlers {
namespace {

class AlterReplicaLogDirs {
 public:
  using Request = protocol::AlterReplicaLogDirsRequest;
  using Response = Request::Response;

  AlterReplicaLogDirs(const Context& context, Request request) : context_(context), request_(std::move(request)) {
    for (const log::LogDirectory& directory : context_.broker.logs.directories())
      if (directory.holdsPartitions) directories_[absolutePathOf(directory)] = &directory;
  }

  bool step() {
    if (next_ == request_.dirs.size()) return false;
    const auto& requested = request_.dirs[next_];
    const bool hasMore = cursor_.step(
        requested.topics, &Request::AlterReplicaLogDirTopic::partitions,
        [&](const auto& topic) { response.results.emplace_back().topicName = topic.name; },
        [&](const auto& topic, std::int32_t index) {
          response.results.back().partitions.push_back({index, check({topic.name, index}, requested.path)});
        });
    if (!hasMore) {
      ++next_;
      cursor_ = {};
    }
    return true;
  }

  Response response;

 private:
  [[nodiscard]] ErrorCode check(const TopicPartition& partition, const std::string& path) const {
    if (!context_.request.allows(server::Operation::Alter, server::ResourceType::Cluster, kClusterName))
      return ErrorCode::ClusterAuthorizationFailed;
    const auto target = directories_.find(path);
    if (target == directories_.end()) return ErrorCode::LogDirNotFound;
    if (!target->second->online) return ErrorCode::KafkaStorageError;
    if (const log::LogDirectory* current = context_.broker.logs.directoryOf(partition)) {
      if (!current->online) return ErrorCode::KafkaStorageError;
      return current == target->second ? ErrorCode::None : ErrorCode::InvalidReplicaAssignment;
    }
    const auto* topic = context_.broker.image->topic(partition.topic);
    const bool exists = topic != nullptr && static_cast<std::size_t>(partition.partition) < topic->partitions.size();
    return exists ? ErrorCode::ReplicaNotAvailable : ErrorCode::UnknownTopicOrPartition;
  }

  Context context_;
  Request request_;
  std::map<std::string, const log::LogDirectory*> directories_;
  std::size_t next_ = 0;
  TopicCursor cursor_;
};

}  // namespace

KLAMM_HANDLER(AlterReplicaLogDirs)

}  // namespace klamm::broker::handlers

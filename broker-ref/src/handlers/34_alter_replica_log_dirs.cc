// AlterReplicaLogDirs: v1-2
// * Confirms that a replica is in the given log directory. The rollback plans of kafka-reassign-partitions need that
// * Replicas cannot move between log directories yet: such a request gets INVALID_REPLICA_ASSIGNMENT

#include "protocol/34_alter_replica_log_dirs.h"

#include <map>
#include <string>
#include <utility>

#include "handlers/cluster_view.h"
#include "handlers/log_dir_path.h"

namespace klamm::broker::handlers {
namespace {

struct AlterReplicaLogDirs {
  using Request = protocol::AlterReplicaLogDirsRequest;
  using Response = Request::Response;

  static Steps handle(Context context, Request request, Reply<Response> reply) {
    std::map<std::string, const log::LogDirectory*> byPath;
    for (const log::LogDirectory& directory : context.broker.logs.directories())
      if (directory.holdsPartitions) byPath[absolutePathOf(directory)] = &directory;
    Response response;
    const bool isAllowed = allowsOnCluster(context, Operation::Alter);
    for (const auto& requested : request.dirs) {
      const log::LogDirectory* target = byPath.contains(requested.path) ? byPath.at(requested.path) : nullptr;
      for (const auto& topic : requested.topics) {
        auto& out = response.results.emplace_back();
        out.topicName = topic.name;
        for (const std::int32_t index : topic.partitions) {
          out.partitions.push_back(
              {index, isAllowed ? check(context, {topic.name, index}, target) : ErrorCode::ClusterAuthorizationFailed});
          co_yield {};
        }
        co_yield {};
      }
      co_yield {};
    }
    co_yield Steps::finishOn(context.broker.compute);
    reply(response);
  }

  [[nodiscard]] static ErrorCode check(const Context& context, const TopicPartition& partition,
                                       const log::LogDirectory* target) {
    if (target == nullptr) return ErrorCode::LogDirNotFound;
    if (!target->online) return ErrorCode::KafkaStorageError;
    if (const log::LogDirectory* current = context.broker.logs.directoryOf(partition)) {
      if (!current->online) return ErrorCode::KafkaStorageError;
      return current == target ? ErrorCode::None : ErrorCode::InvalidReplicaAssignment;
    }
    const auto* topic = context.broker.image->topic(partition.topic);
    const bool exists = topic != nullptr && static_cast<std::size_t>(partition.partition) < topic->partitions.size();
    return exists ? ErrorCode::ReplicaNotAvailable : ErrorCode::UnknownTopicOrPartition;
  }
};

}  // namespace

KLAMM_HANDLER(AlterReplicaLogDirs)

}  // namespace klamm::broker::handlers

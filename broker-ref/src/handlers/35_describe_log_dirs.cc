// DescribeLogDirs: v1-5
// * Returns each log directory's disk space and partition sizes. A null topic list selects all partitions
// * Replicas cannot move between log directories yet, so there are no future replicas
// Version notes:
// * v3: top-level error; v4: total and usable bytes; v5: cordoned log directories (there are none)

#include "protocol/35_describe_log_dirs.h"

#include <algorithm>
#include <filesystem>
#include <set>
#include <string_view>
#include <utility>

#include "handlers/cluster_view.h"
#include "handlers/log_dir_path.h"
#include "replica/replica_manager.h"

namespace klamm::broker::handlers {
namespace {

struct DescribeLogDirs {
  using Request = protocol::DescribeLogDirsRequest;
  using Response = protocol::DescribeLogDirsResponse;
  using DirectoryResult = Response::DescribeLogDirsResult;

  static Steps handle(Context context, Request request, Reply<Response> reply) {
    if (rejectsUnless(Operation::Describe, context, reply)) co_return;
    Response response;
    for (const log::LogDirectory& directory : context.broker.logs.directories())
      if (directory.holdsPartitions) describe(directory, response);  // a separate metadata.log.dir comes last
    std::set<std::pair<std::string_view, std::int32_t>> wanted;
    if (request.topics) {
      for (const auto& topic : *request.topics) {
        for (const std::int32_t index : topic.partitions) {
          wanted.emplace(topic.topic, index);
          co_yield {};
        }
      }
    }
    TopicPartition last;
    while (const Partition* partition = context.broker.replicas.after(last)) {
      last = partition->topicPartition();
      if (!request.topics || wanted.contains({last.topic, last.partition})) describe(context, *partition, response);
      co_yield {};
    }
    co_yield Steps::finishOn(context.broker.compute);
    reply(response);
  }

  static void describe(const log::LogDirectory& directory, Response& response) {
    DirectoryResult& result = response.results.emplace_back();
    result.logDir = absolutePathOf(directory);
    if (!directory.online) {
      result.errorCode = ErrorCode::KafkaStorageError;
      return;
    }
    std::error_code error;
    const auto space = std::filesystem::space(directory.path, error);
    if (error) return;
    result.totalBytes = static_cast<std::int64_t>(space.capacity);
    result.usableBytes = static_cast<std::int64_t>(space.available);
  }

  static void describe(const Context& context, const Partition& partition, Response& response) {
    const TopicPartition& name = partition.topicPartition();
    const log::LogDirectory* directory = context.broker.logs.directoryOf(name);
    if (directory == nullptr || !directory->online || !directory->holdsPartitions) return;
    const auto index = static_cast<std::size_t>(directory - context.broker.logs.directories().data());
    DirectoryResult& result = response.results[index];
    if (result.topics.empty() || result.topics.back().name != name.topic) result.topics.push_back({name.topic, {}, {}});
    Response::DescribeLogDirsPartition& described = result.topics.back().partitions.emplace_back();
    described.partitionIndex = name.partition;
    described.partitionSize = static_cast<std::int64_t>(partition.log().sizeInBytes());
    described.offsetLag = std::max<std::int64_t>(0, partition.highWatermark() - partition.logEndOffset());
  }
};

}  // namespace

KLAMM_HANDLER(DescribeLogDirs)

}  // namespace klamm::broker::handlers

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
#include "work/topic_cursor.h"

namespace klamm::broker::handlers {
namespace {

class DescribeLogDirs {
 public:
  using Request = protocol::DescribeLogDirsRequest;
  using Response = protocol::DescribeLogDirsResponse;
  using DirectoryResult = Response::DescribeLogDirsResult;

  DescribeLogDirs(const Context& context, Request request) : context_(context), request_(std::move(request)) {}

  /// Collects the requested partitions, then visits all partitions in name order.
  bool step() {
    if (response.results.empty()) {
      if (!context_.request.allows(server::Operation::Describe, server::ResourceType::Cluster, kClusterName)) {
        response.errorCode = ErrorCode::ClusterAuthorizationFailed;
        return false;
      }
      for (const log::LogDirectory& directory : context_.broker.logs.directories())
        if (directory.holdsPartitions) describe(directory);  // a separate metadata.log.dir comes last
      return true;
    }
    if (request_.topics && !isNoted_) {
      isNoted_ = !noting_.step(
          *request_.topics, &Request::DescribableLogDirTopic::partitions, [](const auto&) {},
          [this](const auto& topic, std::int32_t partition) { wanted_.emplace(topic.topic, partition); });
      return true;
    }
    const Partition* partition = context_.broker.replicas.after(last_);
    if (partition == nullptr) return false;
    last_ = partition->topicPartition();
    if (!request_.topics || wanted_.contains({last_.topic, last_.partition})) describe(*partition);
    return true;
  }

  Response response;

 private:
  void describe(const log::LogDirectory& directory) {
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

  void describe(const Partition& partition) {
    const log::LogDirectory* directory = context_.broker.logs.directoryOf(last_);
    if (directory == nullptr || !directory->online || !directory->holdsPartitions) return;
    const auto index = static_cast<std::size_t>(directory - context_.broker.logs.directories().data());
    DirectoryResult& result = response.results[index];
    if (result.topics.empty() || result.topics.back().name != last_.topic)
      result.topics.push_back({last_.topic, {}, {}});
    Response::DescribeLogDirsPartition& described = result.topics.back().partitions.emplace_back();
    described.partitionIndex = last_.partition;
    described.partitionSize = static_cast<std::int64_t>(partition.log().sizeInBytes());
    described.offsetLag = std::max<std::int64_t>(0, partition.highWatermark() - partition.logEndOffset());
  }

  Context context_;
  Request request_;
  TopicCursor noting_;
  bool isNoted_ = false;
  std::set<std::pair<std::string_view, std::int32_t>> wanted_;
  TopicPartition last_ = {};
};

}  // namespace

KLAMM_HANDLER(DescribeLogDirs)

}  // namespace klamm::broker::handlers

// ListOffsets: v1-11
// * A duplicate partition gets one INVALID_REQUEST; a negative timestamp that the version does not support gets
// UNSUPPORTED_VERSION
// * There is no tiered storage, so timestamp -4 returns the log start, and -5 and -6 find nothing
// Version notes:
// * v2: isolation level; v4: leader epochs
// * protocol/special_timestamps.h lists the version that introduced each negative timestamp

#include "protocol/02_list_offsets.h"

#include <map>
#include <string_view>
#include <utility>

#include "handlers/handler.h"
#include "handlers/older_errors.h"
#include "protocol/field_versions.h"
#include "protocol/special_timestamps.h"
#include "replica/replica_manager.h"
#include "work/topic_cursor.h"

namespace klamm::broker::handlers {
namespace {

using server::Operation;
using server::ResourceType;

class ListOffsets {
 public:
  using Request = protocol::ListOffsetsRequest;
  using Response = protocol::ListOffsetsResponse;

  ListOffsets(const Context& context, Request request) : context_(context), request_(std::move(request)) {}

  /// Counts how often each partition is listed, then lists one partition per step.
  bool step() {
    if (!counted_) {
      counted_ = !counting_.step(
          request_.topics, &Topic::partitions, [](const auto&) {},
          [this](const auto& topic, const auto& partition) { ++named_[{topic.name, partition.partitionIndex}]; });
      return !request_.topics.empty();
    }
    return listing_.step(
        request_.topics, &Topic::partitions,
        [this](const Topic& topic) {
          response.topics.emplace_back().name = topic.name;
          isAllowed_ = context_.request.allows(Operation::Describe, ResourceType::Topic, topic.name);
        },
        [this](const Topic& topic, const Partition& requested) { addPartition(topic, requested); });
  }

  /// Returns whether any batch is too large to decompress on the loop.
  [[nodiscard]] bool isHeavy() const noexcept { return !unopened_.empty(); }
  void finish() {
    for (const Unopened& one : unopened_) {
      auto& out = response.topics[one.topic].partitions[one.partition];
      log::findRecord(one.batch, out.timestamp, out.offset);
    }
  }

  Response response;

 private:
  using Topic = Request::ListOffsetsTopic;
  using Partition = Request::ListOffsetsPartition;
  struct Unopened {
    std::size_t topic = 0;
    std::size_t partition = 0;
    record::RecordBatchView batch = {};
  };

  void addPartition(const Topic& topic, const Partition& requested) {
    constexpr int kListed = -1;
    int& named = named_[{topic.name, requested.partitionIndex}];
    if (named == kListed) return;
    const bool isDuplicate = std::exchange(named, kListed) > 1;
    auto& out = response.topics.back().partitions.emplace_back();
    out.partitionIndex = requested.partitionIndex;
    if (!isAllowed_)
      out.errorCode = ErrorCode::TopicAuthorizationFailed;
    else if (isDuplicate)
      out.errorCode = ErrorCode::InvalidRequest;
    else if (context_.version() < protocol::firstListOffsetsVersion(requested.timestamp).value_or(INT16_MAX))
      out.errorCode = ErrorCode::UnsupportedVersion;
    else
      list(topic.name, requested, out);
  }

  void list(const std::string& topic, const Partition& requested, Response::ListOffsetsPartitionResponse& out) {
    constexpr std::int32_t kConsumer = -1;
    std::optional<IsolationLevel> isolation;  // a replica sees the log's end
    if (request_.replicaId == kConsumer)
      isolation = request_.isolationLevel == 1 ? IsolationLevel::ReadCommitted : IsolationLevel::ReadUncommitted;
    const auto epoch =
        requested.currentLeaderEpoch < 0 ? std::nullopt : std::optional<std::int32_t>(requested.currentLeaderEpoch);
    const auto found = context_.broker.replicas.listOffset({topic, requested.partitionIndex}, requested.timestamp,
                                                           isolation, epoch, request_.replicaId == kDebuggingConsumer);
    if (!found) {
      out.errorCode = errorForVersion(Request::kApiKey, context_.version(), found.error().code());
      return;
    }
    out.timestamp = found->timestamp;
    out.offset = found->offset;
    if (protocol::versions::list_offsets_response::topics::partitions::kLeaderEpoch.contains(context_.version()))
      out.leaderEpoch = found->leaderEpoch;
    if (found->unopened)
      unopened_.push_back({response.topics.size() - 1, response.topics.back().partitions.size() - 1, *found->unopened});
  }

  Context context_;
  Request request_;
  TopicCursor counting_;
  TopicCursor listing_;
  std::map<std::pair<std::string_view, std::int32_t>, int>
      named_;  ///< occurrences of each partition that is not listed yet
  bool counted_ = false;
  bool isAllowed_ = false;
  std::vector<Unopened> unopened_;
};

}  // namespace

KLAMM_HANDLER(ListOffsets)

}  // namespace klamm::broker::handlers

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

namespace klamm::broker::handlers {
namespace {

using server::Operation;
using server::ResourceType;

struct ListOffsets {
  using Request = protocol::ListOffsetsRequest;
  using Response = protocol::ListOffsetsResponse;
  using Requested = Request::ListOffsetsPartition;
  using Listed = Response::ListOffsetsPartitionResponse;

  /// A batch that is too large to decompress on the loop, and its place in the response.
  struct BatchToSearch {
    std::size_t topic = 0;
    std::size_t partition = 0;
    record::RecordBatchView batch = {};
  };

  static Steps handle(Context context, Request request, Reply<Response> reply) {
    std::map<std::pair<std::string_view, std::int32_t>, int> occurrences;
    for (const auto& topic : request.topics) {
      for (const Requested& requested : topic.partitions) {
        ++occurrences[{topic.name, requested.partitionIndex}];
        co_yield {};
      }
    }
    Response response;
    std::vector<BatchToSearch> unopened;
    for (const auto& topic : request.topics) {
      auto& out = response.topics.emplace_back();
      out.name = topic.name;
      const bool isAllowed = context.request.allows(Operation::Describe, ResourceType::Topic, topic.name);
      for (const Requested& requested : topic.partitions) {
        co_yield {};
        const int count = std::exchange(occurrences[{topic.name, requested.partitionIndex}], 0);
        if (count == 0) continue;  // listed already
        Listed& listed = out.partitions.emplace_back();
        listed.partitionIndex = requested.partitionIndex;
        listed.errorCode = isAllowed ? validate(context, requested, count) : ErrorCode::TopicAuthorizationFailed;
        if (listed.errorCode != ErrorCode::None) continue;
        if (const auto batch = list(context, request, topic.name, requested, listed))
          unopened.push_back({response.topics.size() - 1, out.partitions.size() - 1, *batch});
      }
      co_yield {};
    }
    co_yield Steps::finishOn(context.broker.compute, !unopened.empty());
    for (const BatchToSearch& search : unopened) {
      Listed& listed = response.topics[search.topic].partitions[search.partition];
      log::findRecord(search.batch, listed.timestamp, listed.offset);
    }
    reply(response);
  }

  [[nodiscard]] static ErrorCode validate(const Context& context, const Requested& requested, int occurrences) {
    if (occurrences > 1) return ErrorCode::InvalidRequest;
    const bool isKnown =
        context.version() >= protocol::firstListOffsetsVersion(requested.timestamp).value_or(INT16_MAX);
    return isKnown ? ErrorCode::None : ErrorCode::UnsupportedVersion;
  }

  /// Fills in `out`. Returns the batch that still has to be searched for the record, if any.
  static std::optional<record::RecordBatchView> list(const Context& context, const Request& request,
                                                     const std::string& topic, const Requested& requested,
                                                     Listed& out) {
    constexpr std::int32_t kConsumer = -1;
    std::optional<IsolationLevel> isolation;  // a replica sees the log's end
    if (request.replicaId == kConsumer)
      isolation = request.isolationLevel == 1 ? IsolationLevel::ReadCommitted : IsolationLevel::ReadUncommitted;
    const auto epoch =
        requested.currentLeaderEpoch < 0 ? std::nullopt : std::optional<std::int32_t>(requested.currentLeaderEpoch);
    const auto found = context.broker.replicas.listOffset({topic, requested.partitionIndex}, requested.timestamp,
                                                          isolation, epoch, request.replicaId == kDebuggingConsumer);
    if (!found) {
      out.errorCode = errorForVersion(Request::kApiKey, context.version(), found.error().code());
      return std::nullopt;
    }
    out.timestamp = found->timestamp;
    out.offset = found->offset;
    if (protocol::versions::list_offsets_response::topics::partitions::kLeaderEpoch.contains(context.version()))
      out.leaderEpoch = found->leaderEpoch;
    return found->unopened;
  }
};

}  // namespace

KLAMM_HANDLER(ListOffsets)

}  // namespace klamm::broker::handlers

// ReadShareGroupState: v0
// * A partition's leader loads its state, and thereby fences the former leader
// * A partition's entries after the tenth get one result together, which is that of their highest leader epoch

#include <algorithm>
#include <map>

#include "handlers/repeated_entries.h"
#include "handlers/share_request.h"

namespace klamm::broker::handlers {
namespace {

struct ReadShareGroupState : ShareStateHandler<protocol::ReadShareGroupStateRequest> {
  /// Each result holds all of the partition's batches, so their number must be limited.
  static void prepare(Request& request) {
    std::map<coordinator::PartitionId, std::size_t> counts;
    std::map<coordinator::PartitionId, std::int32_t> highestEpochs;  // of the entries that are removed
    std::vector<Request::ReadStateData> topics = std::exchange(request.topics, {});
    for (const Request::ReadStateData& topic : topics) {
      Request::ReadStateData kept{.topicId = topic.topicId};
      for (const Request::PartitionData& data : topic.partitions) {
        const coordinator::PartitionId id{.topic = topic.topicId, .index = data.partition};
        ++counts[id];
        if (counts[id] <= kFewRepetitions) {
          kept.partitions.push_back(data);
          continue;
        }
        std::int32_t& highest = highestEpochs.try_emplace(id, data.leaderEpoch).first->second;
        highest = std::max(highest, data.leaderEpoch);
      }
      // A topic without partitions makes the request invalid, so keep it only if it arrived that way.
      if (!kept.partitions.empty() || topic.partitions.empty()) request.topics.push_back(std::move(kept));
    }
    for (const auto& [id, epoch] : highestEpochs)
      request.topics.push_back({.topicId = id.topic, .partitions = {{.partition = id.index, .leaderEpoch = epoch}}});
  }
};

}  // namespace

KLAMM_HANDLER(ReadShareGroupState)

}  // namespace klamm::broker::handlers

// OffsetDelete: v0
// * Deletes a group's offsets. A topic that a member subscribes to gets GROUP_SUBSCRIBED_TO_TOPIC
// * Unknown partitions are listed first within their topic. If the group is unknown, that error takes precedence

#include "protocol/47_offset_delete.h"

#include <utility>

#include "handlers/group_request.h"
#include "handlers/pending_response.h"

namespace klamm::broker::handlers {
namespace {

struct OffsetDelete {
  using Request = protocol::OffsetDeleteRequest;
  using Response = protocol::OffsetDeleteResponse;

  /// Number of partitions that the coordinator handles before it yields to other requests.
  static constexpr std::size_t kPartitionsPerBatch = 5000;

  /// Existing partitions, for the coordinator.
  struct Batch {
    Request request;
    std::vector<std::size_t> places;  ///< the response index of each of its topics
    std::size_t partitions = 0;

    void add(std::size_t place, const std::string& topic, const Request::OffsetDeleteRequestPartition& partition) {
      if (places.empty() || places.back() != place) {
        places.push_back(place);
        request.topics.emplace_back().name = topic;
      }
      request.topics.back().partitions.push_back(partition);
      ++partitions;
    }
  };

  static Steps handle(Context context, Request request, Reply<Response> reply) {
    const auto pending = collect(std::move(reply));
    if (!mayDelete(context, request.groupId)) {
      pending->response.errorCode = ErrorCode::GroupAuthorizationFailed;
      pending->finishOne();
      co_return;
    }
    auto& topics = pending->response.topics;
    Batch batch;
    for (const auto& topic : request.topics) {
      topics.emplace_back().name = topic.name;
      const bool isAllowed = mayReadTopic(context, topic.name);
      for (const auto& partition : topic.partitions) {
        if (isAllowed && context.broker.image->partition(topic.name, partition.partitionIndex) != nullptr) {
          if (batch.partitions == kPartitionsPerBatch) submit(context, request.groupId, batch, pending);
          batch.add(topics.size() - 1, topic.name, partition);
        } else {
          auto& out = topics.back().partitions.emplace_back();
          out.partitionIndex = partition.partitionIndex;
          out.errorCode = isAllowed ? ErrorCode::UnknownTopicOrPartition : ErrorCode::TopicAuthorizationFailed;
        }
        co_yield {};
      }
      co_yield {};
    }
    submit(context, request.groupId, batch, pending);  // even an empty batch checks that the group exists
    pending->finishOne();
  }

  [[nodiscard]] static std::shared_ptr<PendingResponse<Response>> collect(Reply<Response> reply) {
    return PendingResponse<Response>::make([reply = std::move(reply)](Response response) mutable {
      if (response.errorCode != ErrorCode::None) response.topics.clear();
      reply(std::move(response));
    });
  }

  /// Passes the batch to the coordinator, and empties it.
  static void submit(const Context& context, const std::string& group, Batch& batch,
                     const std::shared_ptr<PendingResponse<Response>>& pending) {
    batch.request.groupId = group;
    ++pending->unfinished;
    context.broker.groups.deleteOffsets(
        batch.request, [pending = pending, places = std::move(batch.places)](const Response& outcome) {
          if (outcome.errorCode != ErrorCode::None) pending->response.errorCode = outcome.errorCode;
          for (std::size_t i = 0; i < outcome.topics.size(); ++i) {  // in request order
            auto& to = pending->response.topics[places[i]].partitions;
            to.insert(to.end(), outcome.topics[i].partitions.begin(), outcome.topics[i].partitions.end());
          }
          pending->finishOne();
        });
    batch = Batch();
  }
};

}  // namespace

KLAMM_HANDLER(OffsetDelete)

}  // namespace klamm::broker::handlers

// OffsetDelete: v0
// * Deletes a group's offsets. A topic that a member subscribes to gets GROUP_SUBSCRIBED_TO_TOPIC
// * Unknown partitions are listed first within their topic. If the group is unknown, that error takes precedence

#include "protocol/47_offset_delete.h"

#include <utility>

#include "handlers/group_request.h"
#include "work/topic_cursor.h"

namespace klamm::broker::handlers {
namespace {

using protocol::OffsetDeleteRequest;
using protocol::OffsetDeleteResponse;

/// Number of partitions that the coordinator handles before it yields to other requests.
constexpr std::size_t kDeletionsPerBatch = 5000;

/// Holds the response until the coordinator has responded to every batch.
struct PendingDeletion {
  Reply<OffsetDeleteResponse> reply;
  OffsetDeleteResponse response = {};
  std::size_t open = 1;  ///< pending batches, plus one while iterating over the request

  /// `places` holds the response index of each topic in `outcome`. Both are in request order.
  void take(const OffsetDeleteResponse& outcome, const std::vector<std::size_t>& places) {
    if (outcome.errorCode != ErrorCode::None) response.errorCode = outcome.errorCode;
    for (std::size_t i = 0; i < outcome.topics.size(); ++i) {
      auto& to = response.topics[places[i]].partitions;
      to.insert(to.end(), outcome.topics[i].partitions.begin(), outcome.topics[i].partitions.end());
    }
    finishOne();
  }
  void finishOne() {
    if (--open > 0) return;
    if (response.errorCode != ErrorCode::None) response.topics.clear();
    reply(std::move(response));
  }
};

/// Rejects unknown partitions, one per step, and passes the rest to the coordinator.
class Deleting {
 public:
  Deleting(const Context& context, OffsetDeleteRequest request, Reply<OffsetDeleteResponse> reply)
      : context_(context),
        request_(std::move(request)),
        pending_(std::make_shared<PendingDeletion>(PendingDeletion{std::move(reply)})) {}

  bool operator()() {
    const bool more = cursor_.step(
        request_.topics, &OffsetDeleteRequest::OffsetDeleteRequestTopic::partitions,
        [this](const auto& topic) { begin(topic); },
        [this](const auto& topic, const auto& partition) { sort(topic.name, partition); });
    if (!more) {
      // Even without partitions, check that the group exists.
      if (count_ > 0 || !hasSent_) remove();
      pending_->finishOne();
    }
    return more;
  }

 private:
  void begin(const OffsetDeleteRequest::OffsetDeleteRequestTopic& topic) {
    isAllowed_ = mayReadTopic(context_, topic.name);
    pending_->response.topics.emplace_back().name = topic.name;
    isNamed_ = false;
  }

  void sort(const std::string& topic, const OffsetDeleteRequest::OffsetDeleteRequestPartition& partition) {
    if (isAllowed_ && context_.broker.image->partition(topic, partition.partitionIndex) != nullptr) {
      if (!std::exchange(isNamed_, true)) {
        known_.topics.emplace_back().name = topic;
        places_.push_back(pending_->response.topics.size() - 1);
      }
      known_.topics.back().partitions.push_back(partition);
      if (++count_ == kDeletionsPerBatch) remove();
      return;
    }
    auto& out = pending_->response.topics.back().partitions.emplace_back();
    out.partitionIndex = partition.partitionIndex;
    out.errorCode = isAllowed_ ? ErrorCode::UnknownTopicOrPartition : ErrorCode::TopicAuthorizationFailed;
  }

  void remove() {
    hasSent_ = true;
    known_.groupId = request_.groupId;
    ++pending_->open;
    context_.broker.groups.deleteOffsets(
        known_, [pending = pending_, places = std::exchange(places_, {})](const OffsetDeleteResponse& outcome) {
          pending->take(outcome, places);
        });
    known_ = {};
    count_ = 0;
    isNamed_ = false;
  }

  Context context_;
  OffsetDeleteRequest request_;
  std::shared_ptr<PendingDeletion> pending_;
  TopicCursor cursor_;
  bool isAllowed_ = false;
  bool isNamed_ = false;             ///< the current topic is already in the next batch
  OffsetDeleteRequest known_;        ///< the next batch
  std::vector<std::size_t> places_;  ///< response index of each topic in that batch
  std::size_t count_ = 0;            ///< number of partitions in the next batch
  bool hasSent_ = false;             ///< the coordinator has had a batch, so the group gets checked
};

struct OffsetDelete {
  using Request = protocol::OffsetDeleteRequest;

  static void handle(Context& context, OffsetDeleteRequest request, Reply<OffsetDeleteResponse> reply) {
    if (!mayDelete(context, request.groupId)) {
      OffsetDeleteResponse rejected;
      rejected.errorCode = ErrorCode::GroupAuthorizationFailed;
      return reply(rejected);
    }
    context.broker.slices.run(Deleting(context, std::move(request), std::move(reply)));
  }
};

}  // namespace

KLAMM_HANDLER(OffsetDelete)

}  // namespace klamm::broker::handlers

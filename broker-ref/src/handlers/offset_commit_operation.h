#pragma once
// Code shared by OffsetCommit and TxnOffsetCommit.

#include <memory>
#include <utility>
#include <vector>

#include "handlers/destroy_on_worker.h"
#include "handlers/group_request.h"
#include "handlers/pending_response.h"
#include "work/topic_cursor.h"

namespace klamm::broker::handlers {

/// Larger commits are split, because their records would not fit in one batch and would delay other requests.
inline constexpr std::size_t kPartitionsPerBatch = 5000;

struct CommitOptions {
  bool byId = false;
  std::int64_t retentionMs = -1;
  coordinator::BatchProducer producer = {};
  ErrorCode rejection = ErrorCode::None;  ///< the error to report for partitions that exist
};

/// Rejects the partitions that cannot be committed, one per step, and passes the rest to the coordinator.
template <class Request>
class OffsetCommitOperation {
 public:
  using Response = typename Request::Response;
  using Topic = typename decltype(Request::topics)::value_type;
  using Batch = protocol::OffsetCommitRequest;

  OffsetCommitOperation(const Context& context, Request request, const CommitOptions& options, Reply<Response> reply)
      : context_(context),
        request_(std::move(request)),
        options_(options),
        image_(context.broker.image),
        pending_(PendingResponse<Response>::make(std::move(reply))),
        isGroupAllowed_(options.rejection == ErrorCode::None
                            ? mayRead(context, request_.groupId)
                            : options.rejection != ErrorCode::GroupAuthorizationFailed) {}

  bool operator()() {
    const bool more = cursor_.step(
        request_.topics, &Topic::partitions, [this](auto& topic) { this->begin(topic); },
        [this](auto&, auto& partition) { this->addPartition(partition); });
    if (!more) {
      commit();
      pending_->finishOne();
      destroyOnWorker(context_.broker.compute, request_, request_.topics);
    }
    return more;
  }

 private:
  /// Resolves the topic's name and id.
  void begin(const Topic& topic) {
    dropEmptyTopic();
    const bool byId = options_.byId;
    topic_ = byId ? image_->topic(topic.topicId) : image_->topic(topic.name);
    auto& topics = pending_->response.topics;
    if (topics.empty()) topics.reserve(request_.topics.size());
    auto& out = topics.emplace_back();
    out.name = topic.name;
    out.topicId = topic.topicId;
    error_ = ErrorCode::None;
    if (options_.rejection == ErrorCode::TransactionalIdAuthorizationFailed)
      error_ = options_.rejection;
    else if (!isGroupAllowed_)
      error_ = ErrorCode::GroupAuthorizationFailed;
    else if (topic_ == nullptr && byId)
      error_ = ErrorCode::UnknownTopicId;
    else if (!mayReadTopic(context_, byId ? topic_->name : topic.name))
      error_ = ErrorCode::TopicAuthorizationFailed;
    else if (topic_ == nullptr)
      error_ = ErrorCode::UnknownTopicOrPartition;
    addToBatch();
  }

  /// Adds the current topic to the next batch.
  void addToBatch() {
    const auto& out = pending_->response.topics.back();
    auto& topic = batchTopics_.emplace_back();
    topic.name = topic_ != nullptr ? topic_->name : out.name;
    topic.topicId = topic_ != nullptr ? topic_->id : out.topicId;
    places_.push_back(pending_->response.topics.size() - 1);
  }

  void dropEmptyTopic() {
    if (batchTopics_.empty() || !batchTopics_.back().partitions.empty()) return;
    batchTopics_.pop_back();
    places_.pop_back();
  }

  void addPartition(auto& partition) {
    const std::int32_t index = partition.partitionIndex;
    const bool exists = topic_ != nullptr && index >= 0 && static_cast<std::size_t>(index) < topic_->partitions.size();
    if (error_ == ErrorCode::None && exists && options_.rejection == ErrorCode::None) {
      batchTopics_.back().partitions.push_back(
          {index, partition.committedOffset, partition.committedLeaderEpoch, std::move(partition.committedMetadata)});
      ++count_;
      if (count_ < kPartitionsPerBatch) return;
      commit();
      addToBatch();
      return;
    }
    auto& out = pending_->response.topics.back().partitions.emplace_back();
    out.partitionIndex = index;
    if (error_ != ErrorCode::None)
      out.errorCode = error_;
    else if (!exists)
      out.errorCode = ErrorCode::UnknownTopicOrPartition;
    else
      out.errorCode = options_.rejection;
  }

  void commit() {
    dropEmptyTopic();
    count_ = 0;
    if (batchTopics_.empty()) return;
    Batch batch;
    batch.groupId = request_.groupId;
    batch.generationIdOrMemberEpoch = request_.generationIdOrMemberEpoch;
    batch.memberId = request_.memberId;
    batch.groupInstanceId = request_.groupInstanceId;
    batch.retentionTimeMs = options_.retentionMs;
    batch.topics = std::exchange(batchTopics_, {});
    coordinator::RequestInfo info = requestInfo(context_);
    info.producer = options_.producer;
    ++pending_->unfinished;
    context_.broker.groups.commitOffsets(
        info, batch, [pending = pending_, places = std::exchange(places_, {})](const Batch::Response& outcome) {
          // The coordinator responds in request order.
          for (std::size_t i = 0; i < outcome.topics.size(); ++i) {
            auto& to = pending->response.topics[places[i]].partitions;
            for (const auto& partition : outcome.topics[i].partitions)
              to.push_back({partition.partitionIndex, partition.errorCode});
          }
          pending->finishOne();
        });
  }

  Context context_;
  Request request_;
  CommitOptions options_;
  std::shared_ptr<const image::ClusterImage> image_;  ///< pinned, because a topic may be deleted between steps
  std::shared_ptr<PendingResponse<Response>> pending_;
  bool isGroupAllowed_;
  TopicCursor cursor_;
  const image::TopicImage* topic_ = nullptr;  ///< the current topic
  ErrorCode error_ = ErrorCode::None;
  std::vector<Batch::OffsetCommitRequestTopic> batchTopics_;  ///< topics of the next batch
  std::vector<std::size_t> places_;                           ///< their indexes in the response
  std::size_t count_ = 0;                                     ///< number of partitions in the next batch
};

}  // namespace klamm::broker::handlers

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

struct CommitTerms {
  bool byId = false;
  std::int64_t retentionMs = -1;
  coordinator::BatchProducer producer = {};
  ErrorCode rejection = ErrorCode::None;  ///< the error to report for partitions that exist
};

/// Rejects the partitions that cannot be committed, one per step, and passes the rest to the coordinator.
template <class Request>
class Committing {
 public:
  using Response = typename Request::Response;
  using Topic = typename decltype(Request::topics)::value_type;
  using Batch = protocol::OffsetCommitRequest;

  Committing(const Context& context, Request request, const CommitTerms& terms, Reply<Response> reply)
      : context_(context),
        request_(std::move(request)),
        terms_(terms),
        image_(context.broker.image),
        collected_(Collected<Response>::make(std::move(reply))),
        isGroupAllowed_(terms.rejection == ErrorCode::None ? mayRead(context, request_.groupId)
                                                           : terms.rejection != ErrorCode::GroupAuthorizationFailed) {}

  bool operator()() {
    const bool more = cursor_.step(
        request_.topics, &Topic::partitions, [this](auto& topic) { this->begin(topic); },
        [this](auto&, auto& partition) { this->sort(partition); });
    if (!more) {
      commit();
      collected_->finishOne();
      destroyOnWorker(context_.broker.compute, request_, request_.topics);
    }
    return more;
  }

 private:
  /// Resolves the topic's name and id.
  void begin(const Topic& topic) {
    dropEmptyTopic();
    const bool byId = terms_.byId;
    found_ = byId ? image_->topic(topic.topicId) : image_->topic(topic.name);
    auto& topics = collected_->response.topics;
    if (topics.empty()) topics.reserve(request_.topics.size());
    auto& out = topics.emplace_back();
    out.name = topic.name;
    out.topicId = topic.topicId;
    error_ = ErrorCode::None;
    if (terms_.rejection == ErrorCode::TransactionalIdAuthorizationFailed)
      error_ = terms_.rejection;
    else if (!isGroupAllowed_)
      error_ = ErrorCode::GroupAuthorizationFailed;
    else if (found_ == nullptr && byId)
      error_ = ErrorCode::UnknownTopicId;
    else if (!mayReadTopic(context_, byId ? found_->name : topic.name))
      error_ = ErrorCode::TopicAuthorizationFailed;
    else if (found_ == nullptr)
      error_ = ErrorCode::UnknownTopicOrPartition;
    addToBatch();
  }

  /// Adds the current topic to the next batch.
  void addToBatch() {
    const auto& out = collected_->response.topics.back();
    auto& known = known_.emplace_back();
    known.name = found_ != nullptr ? found_->name : out.name;
    known.topicId = found_ != nullptr ? found_->id : out.topicId;
    places_.push_back(collected_->response.topics.size() - 1);
  }

  void dropEmptyTopic() {
    if (known_.empty() || !known_.back().partitions.empty()) return;
    known_.pop_back();
    places_.pop_back();
  }

  void sort(auto& partition) {
    const std::int32_t index = partition.partitionIndex;
    const bool exists = found_ != nullptr && index >= 0 && static_cast<std::size_t>(index) < found_->partitions.size();
    if (error_ == ErrorCode::None && exists && terms_.rejection == ErrorCode::None) {
      known_.back().partitions.push_back(
          {index, partition.committedOffset, partition.committedLeaderEpoch, std::move(partition.committedMetadata)});
      ++count_;
      if (count_ < kPartitionsPerBatch) return;
      commit();
      addToBatch();
      return;
    }
    auto& out = collected_->response.topics.back().partitions.emplace_back();
    out.partitionIndex = index;
    if (error_ != ErrorCode::None)
      out.errorCode = error_;
    else if (!exists)
      out.errorCode = ErrorCode::UnknownTopicOrPartition;
    else
      out.errorCode = terms_.rejection;
  }

  void commit() {
    dropEmptyTopic();
    count_ = 0;
    if (known_.empty()) return;
    Batch batch;
    batch.groupId = request_.groupId;
    batch.generationIdOrMemberEpoch = request_.generationIdOrMemberEpoch;
    batch.memberId = request_.memberId;
    batch.groupInstanceId = request_.groupInstanceId;
    batch.retentionTimeMs = terms_.retentionMs;
    batch.topics = std::exchange(known_, {});
    coordinator::RequestInfo info = requestInfo(context_);
    info.producer = terms_.producer;
    ++collected_->open;
    context_.broker.groups.commitOffsets(
        info, batch, [collected = collected_, places = std::exchange(places_, {})](const Batch::Response& outcome) {
          // The coordinator responds in request order.
          for (std::size_t i = 0; i < outcome.topics.size(); ++i) {
            auto& to = collected->response.topics[places[i]].partitions;
            for (const auto& one : outcome.topics[i].partitions) to.push_back({one.partitionIndex, one.errorCode});
          }
          collected->finishOne();
        });
  }

  Context context_;
  Request request_;
  CommitTerms terms_;
  std::shared_ptr<const image::ClusterImage> image_;  ///< pinned, because a topic may be deleted between steps
  std::shared_ptr<Collected<Response>> collected_;
  bool isGroupAllowed_;
  TopicCursor cursor_;
  const image::TopicImage* found_ = nullptr;  ///< the current topic
  ErrorCode error_ = ErrorCode::None;
  std::vector<Batch::OffsetCommitRequestTopic> known_;  ///< topics of the next batch
  std::vector<std::size_t> places_;                     ///< their indexes in the response
  std::size_t count_ = 0;                               ///< number of partitions in the next batch
};

}  // namespace klamm::broker::handlers

#pragma once
// Runs the requests to a controller one after another.

#include <algorithm>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include "base/check.h"
#include "base/make_derived.h"
#include "controller/control.h"
#include "controller/controller_client.h"
#include "controller/image_pipeline.h"
#include "protocol/records/no_op_record.h"
#include "work/time_slicer.h"

namespace klamm::broker::controller {

/// Builds each request's records on the working image, in slices if the request is large. Appends them, and holds the
/// response until they are committed. Rejects every request with NotController while this node does not lead.
///
/// Threading: the loop, or the thread that starts the broker until the loop runs.
class ChangeQueue {
 public:
  /// Without `slicer`, each change runs in one go.
  ChangeQueue(ImagePipeline& images, std::function<ControlContext()> context, TimeSlicer* slicer)
      : images_(images), context_(std::move(context)), slicer_(slicer) {}

  /// Sets the epoch in which this node leads, or -1.
  void setLeaderEpoch(std::int32_t epoch) noexcept { leaderEpoch_ = epoch; }
  [[nodiscard]] std::int32_t leaderEpoch() const noexcept { return leaderEpoch_; }
  /// Rejects all further changes.
  void stop() noexcept { isStopped_ = true; }
  /// Also drops the queued ones without a response.
  void close() {
    stop();
    queue_.clear();
  }

  /// `Change` is described in control.h.
  template <class Change, class Response>
  void submit(typename Change::Request request, Done<Response> done, MutationQuota quota = {}) {
    queue_.push_back(
        makeDerived<Work, ChangeWork<Change>>(*this, std::move(request), std::move(done), std::move(quota)));
    if (queue_.size() > 1) return;  // it runs after the earlier requests
    if (slicer_ != nullptr) {
      slicer_->run([this] { return step(); });
      return;
    }
    while (step()) {
    }
  }

 private:
  struct Work {
    virtual ~Work() = default;
    /// Returns true if work remains.
    virtual bool step() = 0;
  };
  template <class Change>
  class ChangeWork;

  bool step() {
    if (queue_.empty()) return false;
    if (queue_.front()->step()) return true;
    if (queue_.empty()) return false;  // closed meanwhile
    const std::unique_ptr<Work> finished = std::move(queue_.front());
    queue_.pop_front();
    return !queue_.empty();
  }

  ImagePipeline& images_;
  std::function<ControlContext()> context_;
  TimeSlicer* slicer_;
  std::deque<std::unique_ptr<Work>> queue_;  ///< the first is in progress
  std::int32_t leaderEpoch_ = -1;
  bool isStopped_ = false;
};

/// Marks a response as not committed.
template <class Response>
void failResponse(Response& response, ErrorCode error) {
  if constexpr (requires { response.errorCode; }) {
    response = {};
    response.errorCode = error;
    if constexpr (requires { response.errorMessage; }) setError(response, Error(error));
  } else {
    // NotController also replaces other errors, because a node that does not lead may have stale metadata.
    for (auto& entry : entriesOf(response))
      if (entry.errorCode == ErrorCode::None || error == ErrorCode::NotController) setError(entry, Error(error));
  }
}

template <class Change>
class ChangeQueue::ChangeWork final : public Work {
 public:
  using Response = decltype(Change::outcome.response);

  ChangeWork(ChangeQueue& queue, typename Change::Request request, Done<Response> done, MutationQuota quota)
      : queue_(queue), request_(std::move(request)), done_(std::move(done)), quota_(std::move(quota)) {}

  bool step() override {
    if (!change_) {
      leaderEpoch_ = queue_.leaderEpoch_;
      base_ = queue_.images_.working();
      context_.emplace(queue_.context_());
      if (leaderEpoch_ != -1) context_->mutationQuota = std::move(quota_);
      change_.emplace(*context_, request_);
    }
    if (!isBuilt_) {
      isBuilt_ = !change_->step();
      return true;
    }
    if (queue_.isStopped_ || leaderEpoch_ == -1 || leaderEpoch_ != queue_.leaderEpoch_) {
      respond(ErrorCode::NotController);
      return false;
    }
    const Result<bool> hasMore = write();
    if (hasMore && *hasMore) return true;
    finish(hasMore ? Error() : hasMore.error());
    return false;
  }

 private:
  static constexpr std::size_t kReplayedPerStep = 100;
  /// Read-only requests, and changes that nodes retry by themselves, need no proof of leadership.
  static constexpr bool kSkipsLeadershipProof = requires { Change::kSkipsLeadershipProof; };

  /// Replays some records, and appends them all after the last. Invalid records thus never reach the log. Returns true
  /// if records remain.
  Result<bool> write() {
    ImagePipeline& images = queue_.images_;
    RecordList& list = change_->outcome.records;
    const std::int64_t endBefore = images.workingEnd();
    if constexpr (requires { change_->voters; }) {
      if (const auto voters = std::exchange(change_->voters, std::nullopt)) KLAMM_TRY(images.append(*voters));
    }
    if (!waitsForCommit()) return false;
    // Before reporting that nothing needs to change, commit a no-op record. This proves that this node is still the
    // leader, and therefore that its metadata is current. A request whose entries were all denied reports nothing.
    const bool needsProof = !kSkipsLeadershipProof && !std::empty(entriesOf(change_->outcome.response));
    if (needsProof && list.empty() && images.workingEnd() == endBefore && !context_->quorum->isSoleVoter())
      KLAMM_TRY(list.add(protocol::NoOpRecord(), /*version=*/0));
    const auto& records = list.values();
    if (records.empty()) return false;
    KLAMM_CHECK(replayed_ < records.size());  // otherwise they would be appended twice
    if (!builder_) builder_ = std::make_unique<image::ImageBuilder>(images.working());
    for (const std::size_t end = std::min(records.size(), replayed_ + kReplayedPerStep); replayed_ < end; ++replayed_)
      KLAMM_TRY(builder_->replay(records[replayed_], images.nextOffset() + static_cast<std::int64_t>(replayed_)));
    if (replayed_ < records.size()) return true;
    KLAMM_TRY(images.append(records, *builder_));
    return false;
  }

  /// Waiting could deadlock a joining voter: the commit needs its fetch, which may be queued after its request.
  [[nodiscard]] bool waitsForCommit() const {
    if constexpr (requires { request_.ackWhenCommitted; }) return request_.ackWhenCommitted;
    return true;
  }

  /// Even a response without records waits for the earlier changes. It may depend on them, and a failover could lose
  /// them.
  void finish(const Error& error) {
    if (error && error.code() != ErrorCode::NotController)  // the client retries that one on the new leader
      context_->log.error("cannot change the metadata: {}", error.message());
    if (error || !waitsForCommit()) {
      respond(error.code());
      return;
    }
    const TimePoint deadline = queue_.context_().now + Millis(std::max(timeoutOf(request_), 0));
    queue_.images_.await(takeResponder(), deadline);
  }

  /// The callback may close the queue, which destroys this object.
  void respond(ErrorCode error) {
    const ImagePipeline::Respond responder = takeResponder();
    responder(error);
  }

  [[nodiscard]] ImagePipeline::Respond takeResponder() {
    // std::function must be copyable, so share the move-only callback.
    auto held =
        std::make_shared<std::pair<Response, Done<Response>>>(std::move(change_->outcome.response), std::move(done_));
    return [held = std::move(held)](ErrorCode error) {
      auto& [response, done] = *held;
      if (error != ErrorCode::None) failResponse(response, error);
      done(std::move(response));
    };
  }

  ChangeQueue& queue_;
  typename Change::Request request_;
  Done<Response> done_;
  MutationQuota quota_;
  std::int32_t leaderEpoch_ = -1;  ///< the change is valid in this epoch only
  ImagePipeline::ImagePtr base_;
  std::optional<ControlContext> context_;
  std::optional<Change> change_;
  bool isBuilt_ = false;  ///< all entries of the request have been processed
  std::unique_ptr<image::ImageBuilder> builder_;
  std::size_t replayed_ = 0;
};

}  // namespace klamm::broker::controller

#include "controller/image_pipeline.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "protocol/records/remove_topic_record.h"
#include "protocol/stored_record.h"

namespace klamm::broker::controller {
namespace {

constexpr std::size_t kRecordsPerBatch = 1000;

}  // namespace

Status ImagePipeline::replayInto(image::ImageBuilder& builder, const Buffer& value, std::int64_t offset) {
  KLAMM_TRY_ASSIGN(const protocol::MetadataFrame frame, protocol::parseMetadataFrame(value));
  if (collectsDeleted_ && frame.type == protocol::RemoveTopicRecord::kApiKey) {
    KLAMM_TRY_ASSIGN(const auto removed, protocol::decodeMetadata<protocol::RemoveTopicRecord>(frame));
    deletedTopics_.insert(removed.topicId);
  }
  return builder.replay(value, offset);
}

void ImagePipeline::advance(image::ImageBuilder& builder, std::int32_t epoch, std::int64_t end) {
  KLAMM_CHECK(end > workingEnd_);
  image::ImageAndDelta built = builder.finish(epoch);
  PendingImage pending{.end = end, .image = std::move(built.image), .delta = std::move(built.delta)};
  working_ = pending.image;
  workingEnd_ = end;
  pending_.push_back(std::move(pending));
}

Status ImagePipeline::replayUpTo(std::int64_t end) {
  if (end <= workingEnd_) return {};
  image::ImageBuilder builder(working_);
  std::int32_t epoch = working_->epoch();
  const auto visit = [&](const Buffer& value, std::int64_t offset, std::int32_t recordEpoch) -> Status {
    epoch = recordEpoch;
    return replayInto(builder, value, offset);
  };
  if (workingEnd_ < metadata_.start().offset) {
    builder.startOver();
    KLAMM_TRY(metadata_.replayUpTo(end, visit));
  } else {
    KLAMM_TRY(metadata_.replay(workingEnd_, end, visit));
  }
  if (!builder.isInTransaction()) advance(builder, epoch, end);  // otherwise the next call replays it again
  return {};
}

Status ImagePipeline::append(const std::vector<Buffer>& records, image::ImageBuilder& builder) {
  KLAMM_TRY_ASSIGN(const std::int64_t last, raft_.append(records));
  advance(builder, raft_.core().epoch(), last + 1);
  return {};
}

Status ImagePipeline::append(const RecordList& records) {
  const std::vector<Buffer>& all = records.values();
  for (std::size_t at = 0; at < all.size(); at += kRecordsPerBatch) {
    const auto first = all.begin() + static_cast<std::ptrdiff_t>(at);
    const std::vector<Buffer> batch(first,
                                    first + static_cast<std::ptrdiff_t>(std::min(kRecordsPerBatch, all.size() - at)));
    image::ImageBuilder builder(working_);
    std::int64_t offset = metadata_.end().offset;
    for (const Buffer& value : batch) {
      KLAMM_TRY(builder.replay(value, offset));
      ++offset;
    }
    KLAMM_TRY(append(batch, builder));
  }
  return {};
}

Status ImagePipeline::append(const raft::VoterSet& voters) {
  KLAMM_TRY_ASSIGN(const std::int64_t last, raft_.append(voters));
  return replayUpTo(last + 1);
}

void ImagePipeline::await(Respond respond, TimePoint deadline) {
  if (pending_.empty()) {
    respond(ErrorCode::None);
    return;
  }
  pending_.push_back({.end = pending_.back().end,
                      .image = pending_.back().image,
                      .delta = {},
                      .respond = std::move(respond),
                      .deadline = deadline});
  deadlineChanged_();
}

void ImagePipeline::commitUpTo(std::int64_t highWatermark) {
  KLAMM_CHECK(highWatermark >= highWatermark_);
  highWatermark_ = highWatermark;
  publishNext();
}

void ImagePipeline::publishNext() {
  if (std::exchange(isDraining_, true)) return;  // reentrant call
  while (!isPublishing_ && !pending_.empty() && pending_.front().end <= highWatermark_) {
    isPublishing_ = true;
    PendingImage& next = pending_.front();
    KLAMM_CHECK(next.end >= publishedEnd_);
    const bool hasChanged = next.image != committed_;
    committed_ = next.image;
    publishedEnd_ = next.end;
    if (!published_ || !hasChanged) {
      onApplied();
      continue;
    }
    published_(next.image, std::move(next.delta), lifetime_.guard([this] {
      onApplied();
      publishNext();
    }));
  }
  isDraining_ = false;
}

void ImagePipeline::onApplied() {
  isPublishing_ = false;
  if (pending_.empty()) return;  // closed meanwhile
  const Respond respond = std::move(pending_.front().respond);
  pending_.pop_front();
  if (!respond) return;
  respond(ErrorCode::None);
  deadlineChanged_();
}

void ImagePipeline::rollBack() {
  std::vector<Respond> lost;
  while (!pending_.empty() && pending_.back().end > highWatermark_) {
    if (pending_.back().respond) lost.push_back(std::move(pending_.back().respond));
    pending_.pop_back();
  }
  working_ = pending_.empty() ? committed_ : pending_.back().image;
  workingEnd_ = pending_.empty() ? publishedEnd_ : pending_.back().end;
  for (const Respond& respond : lost) respond(ErrorCode::NotController);
}

void ImagePipeline::failAll(ErrorCode error) {
  working_ = committed_;
  for (const PendingImage& pending : std::exchange(pending_, {}))
    if (pending.respond) pending.respond(error);
}

void ImagePipeline::expire(TimePoint now) {
  std::vector<Respond> late;
  for (PendingImage& pending : pending_)
    if (pending.respond && pending.deadline <= now) late.push_back(std::exchange(pending.respond, {}));
  for (const Respond& respond : late) respond(ErrorCode::RequestTimedOut);
}

std::optional<TimePoint> ImagePipeline::nextDeadline() const {
  std::optional<TimePoint> next;
  for (const PendingImage& pending : pending_)
    if (pending.respond && (!next || pending.deadline < *next)) next = pending.deadline;
  return next;
}

}  // namespace klamm::broker::controller

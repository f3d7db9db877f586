#include "reading/topic_lookup.h"

#include <utility>

#include "base/format.h"
#include "client/errors/cause.h"

namespace klamm::reading {

TopicLookup::TopicLookup(consumer::ReadingAccess access, std::string topic, std::vector<std::int64_t> timestamps,
                         std::optional<std::int32_t> only)
    : access_(access), topic_(std::move(topic)), timestamps_(std::move(timestamps)), only_(only) {}

Result<bool> TopicLookup::advance() {
  if (describing_) {
    const auto shape = access_.take(describing_);
    if (!shape) return false;
    if (!*shape) return retryOrFail(shape->error());
    KLAMM_TRY(onDescribed(**shape));
  } else if (listing_) {
    auto offsets = access_.take(listing_);
    if (!offsets) return false;
    if (!*offsets) return retryOrFail(offsets->error());
    found_.push_back(std::move(**offsets));
  } else {
    if (access_.clock().now() >= retryAt_) describing_ = access_.describe(topic_);
    return false;
  }

  if (found_.size() == timestamps_.size()) return true;
  consumer::OffsetTargets targets;
  for (const TopicPartition& partition : partitions_) targets[partition] = timestamps_[found_.size()];
  listing_ = access_.listOffsets(std::move(targets));
  return false;
}

Status TopicLookup::onDescribed(const consumer::TopicShape& shape) {
  if (only_ && *only_ >= shape.partitionCount) {
    return fail(ErrorCode::UnknownTopicOrPartition, formatted("topic '{}' has no partition {}: its last one is {}",
                                                              topic_, *only_, shape.partitionCount - 1));
  }
  shape_ = shape;
  found_.clear();
  partitions_.clear();
  for (std::int32_t partition = 0; partition < shape.partitionCount; ++partition) {
    if (only_.value_or(partition) == partition) partitions_.push_back({topic_, partition});
  }
  return {};
}

Result<bool> TopicLookup::retryOrFail(const Error& error) {
  if (!error.retriable() || error.code() == ErrorCode::UnknownTopicOrPartition) return fail(error);
  lastFailure_ = error;
  retryAt_ = access_.clock().now() + access_.settings().group.retryBackoff;
  return false;
}

std::string TopicLookup::whyPending() const {
  if (listing_) {
    for (const TopicPartition& partition : partitions_) {
      if (std::string cause = access_.whyMissing(partition); !cause.empty())
        return formatted("cannot find the end of {}: {}", partition.toString(), cause);
    }
  }
  if (lastFailure_) return client::causeOf(lastFailure_);
  return listing_ ? "a leader has not reported its offsets" : "no broker has described the topic";
}

}  // namespace klamm::reading

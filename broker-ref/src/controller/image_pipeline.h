#pragma once
// Turns the metadata log into images, and publishes them once they are committed.

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <unordered_set>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/inline_function.h"
#include "base/lifetime.h"
#include "controller/control.h"
#include "image/image_builder.h"
#include "raft/raft_driver.h"

namespace klamm::broker::controller {

/// Holds the images between the committed one and the working one, with the responses that wait for them.
///
///     records --replayed--> working() --committed--> committed(), published --applied--> responses are sent
///
/// Only replay changes metadata. Startup runs the same code over the whole log.
///
/// Threading: the loop, or the thread that starts the broker until the loop runs.
class ImagePipeline {
 public:
  using ImagePtr = std::shared_ptr<const image::ClusterImage>;
  /// The listener must call `applied` after it has acted on the image. This releases the responses that depend on the
  /// image, and allows the next image to be published.
  using PublishListener =
      std::function<void(ImagePtr image, image::ImageDelta delta, InlineFunction<void(), 64> applied)>;
  /// Sends a response that has waited for a commit. Called once, with None or an error.
  using Respond = std::function<void(ErrorCode)>;

  /// `deadlineChanged` is called when nextDeadline() may have changed.
  ImagePipeline(raft::MetadataLog& metadata, raft::RaftDriver& raft, std::function<void()> deadlineChanged)
      : metadata_(metadata), raft_(raft), deadlineChanged_(std::move(deadlineChanged)) {}

  void onPublished(PublishListener listener) { published_ = std::move(listener); }

  /// Returns the image that includes uncommitted records, and the end offset of its records.
  [[nodiscard]] const ImagePtr& working() const noexcept { return working_; }
  [[nodiscard]] std::int64_t workingEnd() const noexcept { return workingEnd_; }
  /// Returns the offset that the next appended record gets.
  [[nodiscard]] std::int64_t nextOffset() const { return metadata_.end().offset; }
  /// Returns the last published image, and the end offset of its records.
  [[nodiscard]] const ImagePtr& committed() const noexcept { return committed_; }
  [[nodiscard]] std::int64_t committedEnd() const noexcept { return publishedEnd_; }
  /// Returns the topics whose deletion has been replayed since startup.
  [[nodiscard]] const std::unordered_set<Uuid>& deletedTopics() const noexcept { return deletedTopics_; }
  /// Returns deletedTopics() and stops collecting them.
  [[nodiscard]] std::unordered_set<Uuid> takeDeletedTopics() noexcept {
    collectsDeleted_ = false;
    return std::exchange(deletedTopics_, {});
  }

  /// Replays the log up to `end` into the working image. Stops before a metadata transaction that is still open.
  [[nodiscard]] Status replayUpTo(std::int64_t end);
  /// Appends records that have already been replayed into `builder`, on top of the working image.
  [[nodiscard]] Status append(const std::vector<Buffer>& records, image::ImageBuilder& builder);
  /// Replays and appends startup records, in batches.
  [[nodiscard]] Status append(const RecordList& records);
  [[nodiscard]] Status append(const raft::VoterSet& voters);
  /// Calls `respond` once the working image has been published and applied, which may be immediately.
  void await(Respond respond, TimePoint deadline);

  /// Publishes the images below the high watermark.
  void commitUpTo(std::int64_t highWatermark);
  /// Drops the uncommitted images and fails their responses. The next leader may still commit them, or truncate them.
  void rollBack();
  /// Drops everything that is unpublished, and fails the responses with `error`.
  void failAll(ErrorCode error);
  /// Fails overdue responses with RequestTimedOut.
  void expire(TimePoint now);
  [[nodiscard]] std::optional<TimePoint> nextDeadline() const;
  /// Drops the waiting responses without calling them.
  void close() noexcept { pending_.clear(); }

 private:
  struct PendingImage {
    std::int64_t end = 0;  ///< the end offset of the image's records
    ImagePtr image = {};
    image::ImageDelta delta = {};
    Respond respond = {};
    TimePoint deadline = {};
  };

  [[nodiscard]] Status replayInto(image::ImageBuilder& builder, const Buffer& value, std::int64_t offset);
  void advance(image::ImageBuilder& builder, std::int32_t epoch, std::int64_t end);
  void publishNext();
  void onApplied();

  raft::MetadataLog& metadata_;
  raft::RaftDriver& raft_;
  std::function<void()> deadlineChanged_;
  PublishListener published_;
  ImagePtr working_ = std::make_shared<image::ClusterImage>();
  ImagePtr committed_ = working_;
  std::int64_t workingEnd_ = 0;
  std::int64_t publishedEnd_ = 0;
  std::int64_t highWatermark_ = -1;
  std::deque<PendingImage> pending_;  ///< sorted by offset
  std::unordered_set<Uuid> deletedTopics_;
  bool collectsDeleted_ = true;
  bool isPublishing_ = false;  ///< the listener is applying pending_.front()
  bool isDraining_ = false;
  Lifetime lifetime_;
};

}  // namespace klamm::broker::controller

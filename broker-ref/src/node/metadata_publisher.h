#pragma once
// Applies committed metadata to this broker's partitions and coordinators.

#include <klamm/record.h>

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>

#include "base/inline_function.h"
#include "base/lifetime.h"
#include "handlers/broker_context.h"
#include "image/image_builder.h"
#include "log/log_config.h"
#include "node/partition_opener.h"

namespace klamm::broker {

/// Applies images in commit order. It works in slices of a few milliseconds, so that a topic with ten thousand
/// partitions does not delay other requests.
///
///     publish(image, delta, done) --> partitions of deleted topics are removed, others are created or updated
///         --> handlers and coordinators get the image --> done()
///
/// Threading: the loop, or the thread that starts the broker until the loop runs.
class MetadataPublisher {
 public:
  using Done = InlineFunction<void(), 64>;

  explicit MetadataPublisher(BrokerContext& context) : context_(context) {}
  ~MetadataPublisher();
  MetadataPublisher(const MetadataPublisher&) = delete;
  MetadataPublisher& operator=(const MetadataPublisher&) = delete;

  /// Opens every partition in the context's image before returning. Used at startup.
  void openAll();
  void publish(std::shared_ptr<const image::ClusterImage> image, image::ImageDelta delta, Done done);
  /// Called whenever the context has a new image.
  void onApplied(std::function<void()> listener) { applied_ = std::move(listener); }
  /// Returns true if the controller knows in which log directories the opened partitions are.
  [[nodiscard]] bool hasReportedDirectories() const noexcept { return partitions_.hasReportedDirectories(); }
  /// Stops applying images and running callbacks.
  void close();

 private:
  /// A topic in progress. `next` is the next partition to process.
  struct Topic {
    image::ClusterImage::TopicPtr topic = {};
    bool removed = false;
    bool reconfigured = false;  ///< only its settings are new
    std::size_t next = 0;
    bool hasPostponed = false;   ///< the checkpoints still list a partition of an earlier topic with this name
    bool isSecondPass = false;   ///< the checkpoints were saved for that reason
    log::LogConfig config = {};  ///< unused if the topic was removed
  };
  struct Change {
    std::shared_ptr<const image::ClusterImage> image = {};
    image::ImageDelta delta = {};
    std::deque<Topic> topics = {};
    Done done = {};
  };

  static void addReconfigured(Change& change);
  void work();
  void workLater();
  /// Processes the topic's next partition. If any was postponed, saves the checkpoints after the last and starts over.
  void step(Topic& topic);
  void saveCheckpoints();
  void finish(Change change);

  BrokerContext& context_;
  std::deque<Change> changes_;
  bool hasPublished_ = false;
  bool working_ = false;
  bool waiting_ = false;  ///< a posted task or a disk callback will call work()
  std::function<void()> applied_;
  PartitionOpener partitions_{context_, [this] { return !changes_.empty(); }};
  bool closed_ = false;
  Lifetime lifetime_;
};

}  // namespace klamm::broker

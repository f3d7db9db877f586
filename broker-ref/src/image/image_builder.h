#pragma once
// Builds a new image from records. This is the only code that changes metadata, at startup and at run time.

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <unordered_map>
#include <vector>

#include "base/buffer.h"
#include "base/result.h"
#include "image/cluster_image.h"
#include "protocol/stored_record.h"

namespace klamm::broker::image {

/// The changes made by a batch of records. Threading: value type.
struct ImageDelta {
  std::vector<ClusterImage::TopicPtr> changedTopics = {};  ///< new state, including created topics
  std::vector<ClusterImage::TopicPtr> removedTopics = {};  ///< state before the removal
  std::set<ConfigResource> changedConfigs = {};
  bool brokersChanged = false;
  bool featuresChanged = false;
  [[nodiscard]] bool empty() const noexcept {
    return changedTopics.empty() && removedTopics.empty() && changedConfigs.empty() && !brokersChanged &&
           !featuresChanged;
  }
};

/// A new image, and how it differs from the one that it was built on. Threading: value type.
struct ImageAndDelta {
  std::shared_ptr<const ClusterImage> image = {};
  ImageDelta delta = {};
};

/// Replays metadata records on top of an image.
///
///     image at offset 40 --Topic, Partition, Partition (41..43)--> finish() --> image at offset 43 + what changed
///
/// The records of a metadata transaction apply immediately, and an abort rolls them back.
///
/// Threading: one thread. The input and output images are immutable.
class ImageBuilder {
 public:
  explicit ImageBuilder(std::shared_ptr<const ClusterImage> base);
  ~ImageBuilder();
  ImageBuilder(const ImageBuilder&) = delete;
  ImageBuilder& operator=(const ImageBuilder&) = delete;

  /// Clears the state before a snapshot is replayed.
  void startOver();
  /// Replays one record value. Fails with MalformedResponse if it cannot be decoded or refers to an unknown topic. The
  /// log is then corrupt, and the image must not be used.
  [[nodiscard]] Status replay(const Buffer& record, std::int64_t offset);
  /// Returns true while a metadata transaction is open. Such an image must not be published.
  [[nodiscard]] bool isInTransaction() const noexcept { return beforeTransaction_ != nullptr; }
  /// Returns the image with everything replayed so far. `epoch` is the last record's epoch.
  [[nodiscard]] ImageAndDelta finish(std::int32_t epoch);

 private:
  struct State;
  friend struct Replayer;
  std::shared_ptr<const ClusterImage> base_;
  std::unique_ptr<State> state_;
  std::unique_ptr<State> beforeTransaction_;
};

}  // namespace klamm::broker::image

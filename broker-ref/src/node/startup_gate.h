#pragma once
// Decides when a starting broker may apply metadata and when it may serve clients.

#include <cstdint>
#include <functional>
#include <memory>
#include <utility>

#include "base/random.h"
#include "controller/quorum_controller.h"
#include "handlers/broker_context.h"
#include "node/broker_lifecycle.h"
#include "node/metadata_publisher.h"

namespace klamm::broker {

/// Skips images until one contains this process's registration. Once that image is applied, the broker opens its ports,
/// reports moved partitions and asks to be unfenced, in this order: a broker that the metadata lists is always
/// listening. Then it is live.
///
/// Threading: the loop, or the thread that starts the broker until the loop runs.
class StartupGate {
 public:
  struct Options {
    BrokerContext& context;
    controller::QuorumController& controller;
    MetadataPublisher& publisher;
    Random& random;
    Uuid incarnation = {};                ///< identifies this process's first registration
    std::function<void()> caughtUp = {};  ///< called once, when the broker must open its ports
    std::function<void()> live = {};      ///< called once, when the broker is also unfenced
  };
  explicit StartupGate(Options options) : options_(std::move(options)) {}

  /// Makes a standalone broker live. It is already registered and has all the metadata.
  void openNow();
  /// Passes a committed image to the publisher, unless the image precedes the registration.
  void publish(std::shared_ptr<const image::ClusterImage> image, image::ImageDelta delta,
               MetadataPublisher::Done applied);
  /// Reports the context's new image to `lifecycle`, and makes the broker live if that image unfences it.
  void onImageApplied(BrokerLifecycle& lifecycle);

  [[nodiscard]] bool isLive() const noexcept { return isLive_; }
  /// Returns the offset to report in heartbeats: that of the context's image, or -1 while the broker must stay fenced.
  [[nodiscard]] std::int64_t metadataOffset() const;

 private:
  void becomeLive();
  void openPartitions();

  Options options_;
  bool isPublishing_ = false;
  bool hasCaughtUp_ = false;
  bool isLive_ = false;
  TimePoint reportDeadline_ = TimePoint::max();  ///< when to stop waiting for the report of moved partitions
};

}  // namespace klamm::broker

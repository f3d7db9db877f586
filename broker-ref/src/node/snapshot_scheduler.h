#pragma once
// Decides when a node writes a snapshot of its metadata (KIP-630).

#include <algorithm>
#include <cstdint>

#include "controller/quorum_controller.h"
#include "image/image_writer.h"
#include "work/timer.h"

namespace klamm::broker {

/// Writes a snapshot when enough bytes have been appended since the last one, or when the oldest of those bytes is old
/// enough. Threading: the loop.
class SnapshotScheduler {
 public:
  SnapshotScheduler(const config::BrokerConfig& config, controller::QuorumController& controller,
                    raft::MetadataLog& log, net::Loop& loop)
      : controller_(controller),
        log_(log),
        maxBytes_(static_cast<std::uint64_t>(config.number("metadata.log.max.record.bytes.between.snapshots"))),
        interval_(
            std::min<Millis>(Millis(config.number("metadata.log.max.snapshot.interval.ms")), std::chrono::years(10))),
        timer_(loop, [this] { write(); }) {}

  /// Call when the controller has a new image.
  void onImageChanged() {
    if (log_.bytesSinceSnapshot() >= maxBytes_) write();
    if (!timer_.isSet() && interval_.count() > 0) timer_.setAfter(interval_);
  }

 private:
  void write() {
    if (controller_.image()->features().empty()) return;  // Apache Kafka cannot load a snapshot without them
    log_.takeSnapshot(controller_.images().committedEnd(),
                      [image = controller_.image()] { return image::recordsOf(*image); });
  }

  controller::QuorumController& controller_;
  raft::MetadataLog& log_;
  std::uint64_t maxBytes_;
  Millis interval_;
  Timer timer_;
};

}  // namespace klamm::broker

#include "node/startup_gate.h"

#include <algorithm>

#include "base/check.h"
#include "controller/configs_control.h"
#include "image/acl_image.h"
#include "log/log_manager.h"
#include "node/log_directories.h"
#include "replica/replica_manager.h"

namespace klamm::broker {
namespace {

constexpr auto kMaxReportWait = std::chrono::seconds(5);

}  // namespace

void StartupGate::openNow() {
  openPartitions();
  isPublishing_ = true;
  hasCaughtUp_ = true;
  isLive_ = true;
}

/// Skips images from before this process registered. Such an image could be older than the partition directories, so a
/// long-deleted topic would replace a newer topic with the same name.
void StartupGate::publish(std::shared_ptr<const image::ClusterImage> image, image::ImageDelta delta,
                          MetadataPublisher::Done applied) {
  if (!isPublishing_) {
    const image::BrokerImage* self = image->broker(options_.context.nodeId);
    if (self == nullptr || self->incarnation != options_.incarnation) {
      applied();
      return;
    }
    isPublishing_ = true;
    delta = {.changedTopics = image->topics()};
  }
  if (!isLive_) options_.context.logs.setDeletedTopics(options_.controller.images().deletedTopics());
  options_.publisher.publish(std::move(image), std::move(delta), std::move(applied));
}

/// Apache Kafka's controllers elect leaders when they unfence a broker, but not when they learn of a moved partition.
/// Unless its report comes first, such a partition could stay without a leader.
std::int64_t StartupGate::metadataOffset() const {
  const BrokerContext& context = options_.context;
  const bool isReporting =
      !isLive_ && !options_.publisher.hasReportedDirectories() && context.loop.now() < reportDeadline_;
  return isPublishing_ && !isReporting ? context.image->offset() : -1;
}

void StartupGate::onImageApplied(BrokerLifecycle& lifecycle) {
  const BrokerContext& context = options_.context;
  if (!isLive_ && context.logs.cleanBrokerEpoch() == -1) {  // a damaged replica must not stay eligible to lead
    lifecycle.retractCleanStop(options_.random);
    options_.controller.setIncarnation(lifecycle.incarnation());
  }
  if (!std::exchange(hasCaughtUp_, true)) {
    reportDeadline_ = context.loop.now() + kMaxReportWait;
    if (options_.caughtUp) options_.caughtUp();
  }
  lifecycle.onImageApplied(*context.image);
  const image::BrokerImage* self = context.image->broker(context.nodeId);
  if (!isLive_ && self != nullptr && !self->fenced && self->epoch == context.brokerEpoch) becomeLive();
}

/// The broker has read the metadata up to its registration, so any directory that is still unknown belongs to no topic.
void StartupGate::becomeLive() {
  KLAMM_CHECK(isPublishing_ && hasCaughtUp_);  // the ports open before the metadata lists the broker
  isLive_ = true;
  openPartitions();
  options_.context.log.info("broker {} is live", options_.context.nodeId);
  if (options_.live) options_.live();
}

/// Opens the partitions in the current image. Sets aside directories that are unknown or belong only to other brokers.
void StartupGate::openPartitions() {
  BrokerContext& context = options_.context;
  context.logs.setDeletedTopics(options_.controller.images().takeDeletedTopics());
  const image::ClusterImage& image = *context.image;
  controller::warnAboutIgnoredMetadata(context.log, image);
  if (context.authorizer == nullptr && !image.acls().all().empty())
    context.log.warn(
        "the cluster's metadata holds ACLs, but this node does not enforce them: set authorizer.class.name");
  controller::warnAboutOverriddenKeys(context.log, image, context.config, context.nodeId);
  options_.publisher.openAll();
  context.replicas.discardStrays([&image, self = context.nodeId](const TopicPartition& partition) {
    if (partition == kMetadataPartition) return true;
    const image::PartitionImage* known = image.partition(partition.topic, partition.partition);
    return known != nullptr && std::find(known->replicas.begin(), known->replicas.end(), self) != known->replicas.end();
  });
  context.logs.noteRecovery();
}

}  // namespace klamm::broker

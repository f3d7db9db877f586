#include "node/metadata_publisher.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "controller/effective_config.h"
#include "coordinator/group_coordinator.h"
#include "coordinator/transaction_coordinator.h"
#include "log/log_manager.h"
#include "replica/replica_manager.h"
#include "share/share_services.h"

namespace klamm::broker {

MetadataPublisher::~MetadataPublisher() {
  lifetime_.end();
  close();
}

void MetadataPublisher::close() {
  closed_ = true;
  changes_.clear();
  partitions_.close();
}

void MetadataPublisher::openAll() {
  partitions_.openAll();
  const image::ClusterImage& image = *context_.image;
  context_.groups.onTopics(context_.image);
  context_.groups.onImage(image);
  context_.transactions.onImage(image);
  context_.shares->onImage(context_.image);
}

void MetadataPublisher::publish(std::shared_ptr<const image::ClusterImage> image, image::ImageDelta delta, Done done) {
  if (closed_) return;
  const bool isFirst = !hasPublished_;
  hasPublished_ = true;
  if (isFirst || !delta.changedConfigs.empty()) {
    context_.replicas.leaderThrottle().configure(*image, context_.config, context_.nodeId);
    context_.replicas.followerThrottle().configure(*image, context_.config, context_.nodeId);
    const controller::ConfigView view(context_.config, *image, context_.nodeId);
    context_.groups.setAssignmentIntervals(Millis(view.brokerNumber("group.consumer.assignment.interval.ms")),
                                           Millis(view.brokerNumber("group.share.assignment.interval.ms")));
  }
  Change change{.image = std::move(image), .delta = std::move(delta), .done = std::move(done)};
  for (const auto& topic : change.delta.removedTopics) change.topics.push_back({.topic = topic, .removed = true});
  for (const auto& topic : change.delta.changedTopics) change.topics.push_back({.topic = topic});
  addReconfigured(change);
  changes_.push_back(std::move(change));
  if (!waiting_) work();
}

/// Adds the topics whose settings have changed. A broker setting affects all topics.
void MetadataPublisher::addReconfigured(Change& change) {
  const auto& configs = change.delta.changedConfigs;
  if (configs.empty()) return;
  const bool forBroker = std::any_of(configs.begin(), configs.end(), [](const image::ConfigResource& resource) {
    return resource.type == image::ConfigResourceType::Broker;
  });
  for (const auto& topic : change.image->topics())
    if (forBroker || configs.contains({image::ConfigResourceType::Topic, topic->name}))
      change.topics.push_back({.topic = topic, .reconfigured = true});
}

void MetadataPublisher::work() {
  if (std::exchange(working_, true)) return;
  const TimePoint until = context_.loop.now() + TimeSlicer::kSlice;
  bool madeProgress = false;  // each slice takes at least one step
  while (!closed_ && !waiting_ && !changes_.empty()) {
    Change& change = changes_.front();
    if (change.topics.empty()) {
      Change finished = std::move(change);
      changes_.pop_front();
      finish(std::move(finished));
      continue;
    }
    if (madeProgress && context_.loop.now() >= until) {
      workLater();
      break;
    }
    madeProgress = true;
    Topic& topic = change.topics.front();
    if (topic.next == 0 && !topic.removed) topic.config = partitions_.configOf(*change.image, topic.topic->name);
    if (topic.reconfigured) context_.replicas.setConfig(topic.topic->name, topic.config);
    if (topic.reconfigured || topic.next == topic.topic->partitions.size())
      change.topics.pop_front();
    else
      step(topic);
  }
  working_ = false;
}

void MetadataPublisher::workLater() {
  KLAMM_CHECK(!waiting_);
  waiting_ = true;
  (void)context_.loop.post(lifetime_.guard([this] {
    waiting_ = false;
    work();
  }));
}

void MetadataPublisher::step(Topic& topic) {
  KLAMM_CHECK(topic.next < topic.topic->partitions.size());
  const TopicPartition partition{topic.topic->name, static_cast<std::int32_t>(topic.next)};
  ++topic.next;
  if (topic.removed) {
    partitions_.remove(partition);
    return;
  }
  partitions_.apply(*topic.topic, partition.partition, topic.config, !topic.isSecondPass);
  if (topic.isSecondPass) return;
  topic.hasPostponed |= context_.logs.hasStaleCheckpoint(partition);
  if (!topic.hasPostponed || topic.next < topic.topic->partitions.size()) return;
  topic.isSecondPass = true;
  topic.next = 0;
  saveCheckpoints();
}

/// After a crash, a recreated topic must not pick up the checkpoint entries of the deleted one.
void MetadataPublisher::saveCheckpoints() {
  KLAMM_CHECK(!waiting_);
  waiting_ = true;
  context_.logs.saveStaleCheckpoints(lifetime_.guard([this] {
    waiting_ = false;
    work();
  }));
}

void MetadataPublisher::finish(Change change) {
  context_.groups.onTopics(change.image);
  context_.image = change.image;
  context_.shares->onImage(change.image);
  context_.groups.onImage(*change.image);
  context_.transactions.onImage(*change.image);
  if (applied_) applied_();
  if (change.done) change.done();
}

}  // namespace klamm::broker

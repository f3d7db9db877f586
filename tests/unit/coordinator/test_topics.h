#pragma once
// Test metadata in which topics can be created and deleted.

#include <gtest/gtest.h>

#include <functional>
#include <memory>
#include <string>

#include "image/image_builder.h"
#include "protocol/records/config_record.h"
#include "protocol/records/partition_record.h"
#include "protocol/records/remove_topic_record.h"
#include "protocol/records/topic_record.h"

namespace klamm::broker::coordinator {

/// Each change builds a new image. Threading: one thread.
class TestTopics {
 public:
  [[nodiscard]] static Uuid idOf(std::uint64_t id) { return {.high = id, .low = 1}; }

  void add(
      const std::string& name, std::uint64_t id, std::int32_t partitions = 1,
      const std::function<std::int32_t(std::int32_t)>& leaderOf = [](std::int32_t) { return 1; }) {
    image::ImageBuilder builder(image_);
    protocol::TopicRecord topic;
    topic.name = name;
    topic.topicId = idOf(id);
    replay(builder, topic);
    for (std::int32_t i = 0; i < partitions; ++i) replay(builder, partitionRecord(id, i, leaderOf(i)));
    image_ = builder.finish(0).image;
  }
  void addPartition(std::uint64_t id) {
    apply(partitionRecord(id, static_cast<std::int32_t>(image_->topic(idOf(id))->partitions.size()), 1));
  }
  void configureGroup(const std::string& group, const std::string& key, const std::string& value) {
    apply(protocol::ConfigRecord{.resourceType = 32, .resourceName = group, .name = key, .value = value});
  }
  void remove(std::uint64_t id) { apply(protocol::RemoveTopicRecord{.topicId = idOf(id)}); }
  template <class Record>
  void apply(const Record& record) {
    image::ImageBuilder builder(image_);
    replay(builder, record);
    image_ = builder.finish(0).image;
  }
  [[nodiscard]] const std::shared_ptr<const image::ClusterImage>& image() const noexcept { return image_; }

 private:
  static protocol::PartitionRecord partitionRecord(std::uint64_t id, std::int32_t index, std::int32_t leader) {
    protocol::PartitionRecord partition;
    partition.partitionId = index;
    partition.topicId = idOf(id);
    partition.leader = leader;
    partition.replicas = {leader};
    partition.isr = {leader};
    partition.leaderEpoch = 0;
    partition.partitionEpoch = 0;
    return partition;
  }
  template <class Record>
  void replay(image::ImageBuilder& builder, const Record& record) {
    const auto bytes = protocol::encodeMetadata(record, 0);
    ASSERT_TRUE(bytes) << bytes.error().message();
    ++offset_;
    const Status replayed = builder.replay(*bytes, offset_);
    ASSERT_TRUE(replayed) << replayed.error().message();
  }
  std::shared_ptr<const image::ClusterImage> image_ = std::make_shared<image::ClusterImage>();
  std::int64_t offset_ = 0;
};

}  // namespace klamm::broker::coordinator

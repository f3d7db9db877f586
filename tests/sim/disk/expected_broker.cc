#include "sim/disk/expected_broker.h"

#include "base/format.h"
#include "sim/records/compacted_topic_writer.h"

namespace klamm::disk_sim {

void ExpectedBroker::processEnded() {
  for (auto& [name, topic] : topics)
    for (ExpectedPartition& partition : topic.partitions) partition.log.processEnded();
}

void ExpectedBroker::powerLost(const std::map<std::string, std::int64_t>& recoveryPoints) {
  const auto pointOf = [&](const std::string& partition) {
    const auto found = recoveryPoints.find(partition);
    return found == recoveryPoints.end() ? 0 : found->second;
  };
  for (auto& [name, topic] : topics) {
    for (std::size_t i = 0; i < topic.partitions.size(); ++i) {
      topic.partitions[i].log.powerLost(pointOf(formatted("{}-{}", name, i)));
      topic.partitions[i].producer = {};  // its last batches may be gone
    }
  }
  offsets.powerLost(pointOf("__consumer_offsets-0"));
}

std::optional<std::string> ExpectedBroker::compareTopics(const broker::image::ClusterImage& image) {
  for (const auto& topic : image.topics()) {
    if (broker::image::isInternalTopic(topic->name) || topic->name == sim::CompactedTopicWriter::kTopic) continue;
    const auto known = topics.find(topic->name);
    if (known != topics.end() && known->second.id == topic->id) {
      known->second.mayBeGone = false;
      continue;
    }
    if (!requested.contains(topic->name) && !uncertain.contains(topic->name))
      return formatted("topic {} is there, though it was deleted or never created", topic->name);
    topics[topic->name] = {.id = topic->id, .partitions = std::vector<ExpectedPartition>(topic->partitions.size())};
  }
  for (auto topic = topics.begin(); topic != topics.end();) {
    if (image.topic(topic->first) != nullptr) {
      ++topic;
      continue;
    }
    if (!topic->second.mayBeGone) return formatted("topic {} is gone", topic->first);
    topic = topics.erase(topic);
  }
  requested.clear();
  uncertain.clear();
  return std::nullopt;
}

}  // namespace klamm::disk_sim

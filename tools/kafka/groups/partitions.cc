#include "kafka/groups/partitions.h"

#include <map>

namespace klamm::tools {

FoundPartitions findPartitions(Admin& admin, const TopicPartitions& partitions, std::optional<Millis> timeout) {
  std::set<std::string> names;
  for (const TopicPartition& partition : partitions) names.insert(partition.topic);
  std::map<TopicPartition, bool> hasLeader;
  std::set<std::string> hidden;
  for (const auto& [name, topic] : admin.describeTopics({names.begin(), names.end()}, {.timeout = timeout}).values) {
    try {
      for (const TopicPartitionInfo& info : topic.get().partitions)
        hasLeader[{name, info.partition}] = info.leader && !info.leader->isEmpty();
    } catch (const UnknownTopicOrPartitionException&) {
    } catch (const InvalidTopicException&) {  // it cannot exist either, and this error would not name it
    } catch (const TopicAuthorizationException&) {
      hidden.insert(name);
    }
  }
  FoundPartitions present;
  for (const TopicPartition& partition : partitions) {
    const auto found = hasLeader.find(partition);
    const bool isHidden = hidden.contains(partition.topic);
    if (found != hasLeader.end() || isHidden) present.existing.insert(partition);
    if (isHidden || (found != hasLeader.end() && found->second)) present.withLeader.insert(partition);
  }
  return present;
}

}  // namespace klamm::tools

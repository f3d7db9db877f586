#include "kafka/groups/partitions.h"

#include <map>

namespace klamm::tools {

FoundPartitions findPartitions(Admin& admin, const TopicPartitions& partitions, std::optional<Millis> timeout) {
  std::set<std::string> names;
  for (const TopicPartition& one : partitions) names.insert(one.topic);
  std::map<TopicPartition, bool> isLed;
  std::set<std::string> hidden;
  for (const auto& [name, topic] : admin.describeTopics({names.begin(), names.end()}, {.timeout = timeout}).values) {
    try {
      for (const TopicPartitionInfo& one : topic.get().partitions)
        isLed[{name, one.partition}] = one.leader && !one.leader->isEmpty();
    } catch (const UnknownTopicOrPartitionException&) {
    } catch (const TopicAuthorizationException&) {
      hidden.insert(name);
    }
  }
  FoundPartitions present;
  for (const TopicPartition& one : partitions) {
    const auto found = isLed.find(one);
    const bool isHidden = hidden.contains(one.topic);
    if (found != isLed.end() || isHidden) present.existing.insert(one);
    if (isHidden || (found != isLed.end() && found->second)) present.led.insert(one);
  }
  return present;
}

}  // namespace klamm::tools

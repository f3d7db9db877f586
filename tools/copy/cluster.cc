#include "copy/cluster.h"

#include "base/format.h"
#include "quick/topic_check.h"

namespace klamm::tools::copy {

Cluster::Cluster(PropertyMap properties, std::string topic, Millis timeout)
    : properties_(std::move(properties)),
      topic_(std::move(topic)),
      timeout_(timeout),
      suggestion_(checkTopic(properties_, topic_, timeout_).suggestion),
      admin_(config(ClientKind::Admin)) {}

Config Cluster::config(ClientKind kind) const { return configWithTimeout(properties_, kind, timeout_); }

std::optional<FoundTopic> Cluster::findTopic() {
  try {
    return foundTopic(admin_.describeTopics({topic_}, {.timeout = timeout_}).values.at(topic_).get());
  } catch (const UnknownTopicOrPartitionException&) {
    return std::nullopt;
  }
}

FoundTopic Cluster::awaitTopic() { return foundTopic(tools::awaitTopic(admin_, topic_, timeout_)); }

FoundTopic Cluster::foundTopic(const TopicDescription& found) {
  return {topicIdentity(found.topicId), static_cast<std::int32_t>(found.partitions.size()),
          static_cast<std::int16_t>(found.partitions.at(0).replicas.size())};
}

std::string Cluster::topicIdentity(const std::string& topicId) {
  const bool hasId = topicId.find_first_not_of('A') != topicId.npos;  // the id 0 stands for none
  return hasId ? topicId : admin_.describeCluster({.timeout = timeout_}).get().clusterId + "." + topic_;
}

std::optional<std::vector<ConfigEntry>> Cluster::describeSettings() {
  try {
    return awaitTopicConfigs(admin_, topic_, timeout_);
  } catch (const TopicAuthorizationException&) {
    return std::nullopt;
  }
}

std::vector<ListedOffset> Cluster::listOffsets(std::int32_t partitions, OffsetSpec spec) {
  std::map<TopicPartition, OffsetSpec> request;
  for (std::int32_t partition = 0; partition < partitions; ++partition) request[{topic_, partition}] = spec;
  const auto response = admin_.listOffsets(request, {.timeout = timeout_});
  std::vector<ListedOffset> listed;
  for (const auto& [partition, offset] : response.values) listed.push_back(offset.get());
  return listed;
}

Offsets Cluster::offsets(std::int32_t partitions, OffsetSpec spec) {
  Offsets found;
  for (const ListedOffset& listed : listOffsets(partitions, spec)) found.push_back(listed.offset);
  return found;
}

Offsets Cluster::logEndOffsets() {
  const TopicDescription found = admin_.describeTopics({topic_}, {.timeout = timeout_}).values.at(topic_).get();
  std::map<std::int32_t, std::map<TopicPartition, OffsetSpec>> byLeader;
  for (const TopicPartitionInfo& info : found.partitions) {
    if (!info.leader)
      throw std::runtime_error(formatted("partition {} of topic '{}' has no leader", info.partition, topic_));
    byLeader[info.leader->id][{topic_, info.partition}] = OffsetSpec::latest();
  }
  Offsets ends(found.partitions.size());
  for (const auto& [leader, request] : byLeader) {
    const auto response = admin_.listOffsets(request, {.timeout = timeout_, .nodeId = leader});
    for (const auto& [name, listed] : response.values)
      ends.at(static_cast<std::size_t>(name.partition)) = listed.get().offset;
  }
  return ends;
}

inspect::ReadPlan Cluster::read(inspect::TopicReader& reader, bool isReadCommitted, const Offsets& from,
                                const Offsets& to, const OnRecord& onRecord) const {
  inspect::ReadPlan plan;
  for (std::size_t partition = 0; partition < from.size(); ++partition)
    plan.ranges[static_cast<std::int32_t>(partition)] = {from[partition], to.at(partition)};
  std::vector<Header> headers;
  const auto pass = [&](const inspect::RecordView& record) {
    headers.assign(record.headers.begin(), record.headers.end());
    onRecord({.partition = record.partition,
              .offset = record.offset,
              .timestamp = record.timestamp,
              .key = record.key,
              .value = record.value,
              .headers = headers});
    return true;
  };
  reader.readAll({.topic = topic_, .isReadCommitted = isReadCommitted}, plan, {timeout_}, pass);
  return plan;
}

}  // namespace klamm::tools::copy

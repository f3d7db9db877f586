#include "inspect/topic_details.h"

#include <algorithm>
#include <set>
#include <utility>
#include <vector>

#include "common/client_log.h"
#include "common/lists.h"
#include "inspect/node_monitor.h"
#include "serdes/registry_client.h"

namespace klamm::tools::inspect {
namespace {

constexpr Millis kDetailsLifetime{5000};
/// Each subject takes a request, and hosted registries limit the rate of those.
constexpr Millis kDelayPerSubject{200};

std::string formatNameOf(SchemaType type) {
  if (type == SchemaType::Avro) return "Avro";
  return type == SchemaType::Protobuf ? "Protobuf" : "JSON";
}

/// All requests share one timeout. The subjects that remain after it get no format.
std::map<std::string, TopicSchema> readSubjects(const schemas::Registry& registry,
                                                const std::set<std::string>& wanted) {
  std::map<std::string, TopicSchema> found;
  serdes::RegistryCall call = registry->call();
  bool responds = true;
  for (const std::string& subject : schemas::valueOf(call.subjects())) {
    if (!wanted.contains(subject)) continue;
    TopicSchema& schema = found[subject];
    if (!responds) continue;
    if (const auto latest = call.version(subject, serdes::kLatestVersion))
      schema = {formatNameOf(latest->schema.type), latest->version};
    else
      responds = call.status() != 0;
  }
  return found;
}

}  // namespace

TopicDetails::TopicDetails(PropertyMap properties, Millis timeout)
    : properties_(std::move(properties)), timeout_(longTimeout(timeout)) {
  PropertyMap forRegistry = properties_;
  schemas::defaultRegistryTimeout(forRegistry, timeout_);
  forRegistry.try_emplace("max.retries", "0");
  try {
    registry_ = schemas::openRegistry(forRegistry);
  } catch (const KafkaException& failure) {
    registryError_ = failure.error();
  }
}

TopicDetails::~TopicDetails() {
  if (registry_) registry_->cancel();
  if (admin_) admin_->close(Millis(0));
}

void TopicDetails::addTo(Snapshot& snapshot, Millis wait) {
  if (!snapshot.error.empty()) return;
  const TimePoint now = systemClock().now();
  connect(snapshot);
  std::vector<const BrokerDisk*> started;
  for (auto& [node, disk] : disks_) {
    if (disk.read.valid() || now < disk.dueAt) continue;
    disk.read = admin_->describeLogDirs({node}, {.timeout = timeout_}).values.at(node);
    started.push_back(&disk);
  }
  if (registry_ && !schemasRead_.valid() && now >= schemasDueAt_) {
    startSchemas(snapshot);
    schemasRead_.wait_until(now + wait);
  }
  for (const BrokerDisk* disk : started) disk->read.wait_until(now + wait);
  addSizes(snapshot);
  addSchemas(snapshot);
}

/// Replaces the client when the brokers change, so that it never asks a silent one for metadata.
void TopicDetails::connect(const Snapshot& snapshot) {
  std::vector<std::string> addresses;
  std::map<std::int32_t, BrokerDisk> disks;
  for (const NodeStatus& node : snapshot.nodes) {
    if (node.state != NodeStatus::State::Up) continue;
    addresses.push_back(node.address);
    disks[node.id] = std::move(disks_[node.id]);
  }
  disks_ = std::move(disks);
  const std::string target = snapshot.clusterId + joinList(addresses);
  if (addresses.empty() || target == connectedTo_) return;
  for (auto& [node, disk] : disks_) disk.read = {};
  if (admin_) admin_->close(Millis(0));
  properties_["bootstrap.servers"] = joinList(addresses);
  admin_.emplace(withWarnings(clientConfig(properties_, ClientKind::Admin), nullptr));
  connectedTo_ = target;
}

void TopicDetails::startSchemas(const Snapshot& snapshot) {
  std::set<std::string> wanted;
  for (const TopicStatus& topic : snapshot.topics) wanted.insert({topic.name + "-key", topic.name + "-value"});
  schemasRead_ = std::async(std::launch::async, readSubjects, registry_, std::move(wanted));
}

void TopicDetails::addSizes(Snapshot& snapshot) {
  Error error;
  for (auto& entry : disks_) {
    BrokerDisk& disk = entry.second;
    if (disk.read.valid() && disk.read.wait_for(Millis(0)) == std::future_status::ready) {
      disk.topics.clear();
      disk.dueAt = systemClock().now() + kDetailsLifetime;
      disk.error = whenDone(std::exchange(disk.read, {}), [&](const auto& directories) {
                     for (const auto& [path, directory] : directories) {
                       for (const auto& [partition, replica] : directory.replicaInfos) {
                         DiskUsage& usage = disk.topics[partition.topic];
                         usage.bytes += static_cast<std::uint64_t>(std::max<std::int64_t>(replica.size, 0));
                         if (!replica.isFuture) ++usage.replicas;
                       }
                     }
                   }).error_or({});
    }
    if (disk.error) error = disk.error;
  }
  if (error) snapshot.warnings.push_back("cannot read the sizes of topics: " + causeText(error));
  for (TopicStatus& topic : snapshot.topics) {
    std::size_t replicas = 0, reported = 0;
    for (const PartitionStatus& partition : topic.partitions) replicas += partition.replicas.size();
    for (const auto& [node, disk] : disks_) {
      const auto usage = disk.topics.find(topic.name);
      if (usage == disk.topics.end()) continue;
      topic.size = topic.size.value_or(0) + usage->second.bytes;
      reported += usage->second.replicas;
    }
    topic.isSizePartial = topic.size && reported < replicas;
  }
}

void TopicDetails::addSchemas(Snapshot& snapshot) {
  if (hasResult(schemasRead_)) {
    subjects_.clear();
    registryError_ =
        whenDone(std::exchange(schemasRead_, {}), [&](Subjects found) { subjects_ = std::move(found); }).error_or({});
    schemasDueAt_ = systemClock().now() + kDetailsLifetime + kDelayPerSubject * std::ssize(subjects_);
  }
  if (registryError_) snapshot.warnings.push_back("cannot read the schemas of topics: " + causeText(registryError_));
  for (TopicStatus& topic : snapshot.topics) {
    if (const auto at = subjects_.find(topic.name + "-key"); at != subjects_.end()) topic.keySchema = at->second;
    if (const auto at = subjects_.find(topic.name + "-value"); at != subjects_.end()) topic.valueSchema = at->second;
  }
}

}  // namespace klamm::tools::inspect

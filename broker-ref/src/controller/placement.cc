#include "controller/placement.h"

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "base/format.h"

namespace klamm::broker::controller {
namespace {

using Brokers = std::vector<std::int32_t>;

[[nodiscard]] std::vector<Brokers> byRack(const image::ClusterImage& image, const Brokers& brokers) {
  std::map<std::optional<std::string>, Brokers> named;
  for (const std::int32_t id : brokers) named[image.broker(id)->rack].push_back(id);
  std::vector<Brokers> racks;
  for (auto& [name, rack] : named) racks.push_back(std::move(rack));
  return racks;
}

/// The racks must hold at least `wanted` brokers.
[[nodiscard]] Brokers stripe(const std::vector<Brokers>& racks, std::size_t wanted, std::uint64_t turn) {
  Brokers replicas;
  for (std::size_t step = 0; replicas.size() < wanted; ++step) {
    const Brokers& rack = racks[(turn % racks.size() + step) % racks.size()];
    const std::size_t taken = step / racks.size();
    if (taken < rack.size()) replicas.push_back(rack[(turn / racks.size() % rack.size() + taken) % rack.size()]);
  }
  return replicas;
}

}  // namespace

Result<std::vector<std::vector<std::int32_t>>> placeReplicas(const image::ClusterImage& image, std::int32_t count,
                                                             std::int16_t replicationFactor, std::uint64_t start) {
  const std::vector<std::int32_t> brokers = image.liveBrokers();
  const auto wanted = static_cast<std::size_t>(replicationFactor);
  if (wanted > image.brokers().size()) {
    return fail(ErrorCode::InvalidReplicationFactor,
                formatted("Unable to replicate the partition {} time(s): The target replication factor of {} cannot "
                          "be reached because only {} "
                          "broker(s) are registered or some brokers have all their log directories cordoned.",
                          wanted, wanted, image.brokers().size()));
  }
  if (brokers.empty()) return fail(ErrorCode::InvalidReplicationFactor, "All brokers are currently fenced.");
  std::vector<std::vector<std::int32_t>> placed;
  placed.reserve(static_cast<std::size_t>(count));
  const std::vector<Brokers> racks = byRack(image, brokers);
  for (std::int32_t p = 0; p < count; ++p) {
    Brokers replicas = stripe(racks, std::min(wanted, brokers.size()), start + static_cast<std::uint64_t>(p));
    for (const auto& [id, broker] : image.brokers())
      if (broker.fenced && replicas.size() < wanted) replicas.push_back(id);
    placed.push_back(std::move(replicas));
  }
  return placed;
}

Status checkReplicaList(const image::ClusterImage& image, const std::vector<std::int32_t>& replicas) {
  if (replicas.empty()) {
    return fail(ErrorCode::InvalidReplicaAssignment, "The manual partition assignment includes an empty replica list.");
  }
  for (std::size_t i = 0; i < replicas.size(); ++i) {
    if (image.broker(replicas[i]) == nullptr) {
      return fail(ErrorCode::InvalidReplicaAssignment,
                  formatted("The manual partition assignment includes broker {}, but no such broker is registered.",
                            replicas[i]));
    }
    if (std::find(replicas.begin(), replicas.begin() + static_cast<std::ptrdiff_t>(i), replicas[i]) !=
        replicas.begin() + static_cast<std::ptrdiff_t>(i)) {
      return fail(ErrorCode::InvalidReplicaAssignment,
                  formatted("The manual partition assignment includes the broker {} more than once.", replicas[i]));
    }
  }
  return {};
}

Status checkReplicas(const image::ClusterImage& image, const std::vector<std::int32_t>& replicas) {
  KLAMM_TRY(checkReplicaList(image, replicas));
  if (std::all_of(replicas.begin(), replicas.end(), [&](std::int32_t id) { return image.broker(id)->fenced; }))
    return fail(ErrorCode::InvalidReplicaAssignment, "All brokers of the manual partition assignment are fenced.");
  return {};
}

DirectoryChooser::DirectoryChooser(const image::ClusterImage& image, std::vector<Uuid> offline)
    : image_(image), offline_(std::move(offline)) {
  const auto& brokers = image.brokers();
  if (std::all_of(brokers.begin(), brokers.end(), [](const auto& broker) { return broker.second.logDirs.size() < 2; }))
    return;
  for (const auto& topic : image.topics())
    for (const image::PartitionImage& partition : topic->partitions)
      for (const Uuid& directory : partition.directories) ++replicas_[directory];
}

Uuid DirectoryChooser::choose(std::int32_t broker) {
  const image::BrokerImage* found = image_.broker(broker);
  if (found == nullptr) return {};
  const Uuid* best = nullptr;
  for (const Uuid& directory : found->logDirs) {
    if (std::find(offline_.begin(), offline_.end(), directory) != offline_.end()) continue;
    if (best == nullptr || replicas_[directory] < replicas_[*best]) best = &directory;
  }
  if (best == nullptr) return {};
  ++replicas_[*best];
  return *best;
}

protocol::PartitionRecord newPartition(const image::ClusterImage& image, const Uuid& topicId, std::int32_t partition,
                                       const std::vector<std::int32_t>& replicas, DirectoryChooser& directories) {
  protocol::PartitionRecord record;
  record.partitionId = partition;
  record.topicId = topicId;
  record.replicas = replicas;
  record.leaderEpoch = 0;
  record.partitionEpoch = 0;
  for (const std::int32_t id : replicas) {
    const image::BrokerImage* broker = image.broker(id);
    const bool live = broker != nullptr && !broker->fenced;
    if (live) record.isr.push_back(id);
    if (live && record.leader == -1) record.leader = id;
    record.directories.push_back(directories.choose(id));
  }
  return record;
}

}  // namespace klamm::broker::controller

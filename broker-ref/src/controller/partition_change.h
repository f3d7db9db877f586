#pragma once
// The one place that chooses a partition's leader, in-sync replicas (ISR) and eligible leader replicas (ELR, KIP-966).

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string_view>
#include <vector>

#include "controller/control.h"
#include "controller/placement.h"

namespace klamm::broker::controller {

inline constexpr std::int32_t kNoLeader = -1;
inline constexpr const char* kMinInSyncReplicas = "min.insync.replicas";

/// The topic settings that affect elections. Threading: value type.
struct ElectionRules {
  std::size_t minInSync = 1;
  bool allowsUnclean = false;
  bool hasElr = false;

  [[nodiscard]] static ElectionRules of(const ControlContext& context, const image::TopicImage& topic);
};

/// Returns null if the topic or the partition does not exist.
[[nodiscard]] const image::PartitionImage* partitionOf(const image::TopicImage* topic, std::int32_t index);
[[nodiscard]] bool isReassigning(const image::PartitionImage& partition);
/// Returns the brokers in `from` that are not in `excluded`, preserving their order.
[[nodiscard]] std::vector<std::int32_t> without(std::vector<std::int32_t> from,
                                                const std::vector<std::int32_t>& excluded);

/// Collects changes to one partition and elects its leader. The leader is the first available replica in this order:
///
///     the present leader > the ISR > the ELR, if the ISR is empty > the last known leader, if both are empty
///     > any replica, if unclean elections are allowed
///
/// The high watermark does not advance while the ISR is smaller than min.insync.replicas. A replica that leaves the ISR
/// during that time has every committed record, so it stays eligible unless it loses unsynced data.
///
/// Threading: one thread; the image outlives it.
class PartitionChange {
 public:
  PartitionChange(const image::ClusterImage& image, const image::TopicImage& topic, std::int32_t index,
                  const ElectionRules& rules);

  /// Call when the replica's broker is fenced or its disk has failed.
  void takeOffline(std::int32_t broker);
  /// Like takeOffline(), but the replica may also have lost records that it acknowledged.
  void takeOfflineUncleanly(std::int32_t broker);
  /// Call when the broker is being unfenced.
  void bringOnline(std::int32_t broker) noexcept { online_ = broker; }
  /// Records the log directory that holds a registered broker's replica. The replica is lost if that one is offline.
  void setDirectory(std::int32_t broker, const Uuid& directory);
  /// Begins a new partition epoch even with the same replicas, which fences the leader's earlier proposals.
  void setIsr(std::vector<std::int32_t> isr);
  void preferFirstReplica() noexcept { prefersFirst_ = true; }
  /// Starts to move the partition to `target`. It keeps its old replicas until the new ones are in sync (KIP-455).
  void reassign(const std::vector<std::int32_t>& target, DirectoryChooser& directories);
  /// Drops the replicas that a reassignment has added, and keeps the ones that it was going to remove.
  void cancelReassignment();

  /// Elects the leader and adds a record if anything has changed. Call it once.
  [[nodiscard]] Status finish(RecordList& records);
  /// Returns the partition with all changes made so far.
  [[nodiscard]] const image::PartitionImage& next() const noexcept { return next_; }

 private:
  [[nodiscard]] bool isAvailable(std::int32_t broker) const;
  [[nodiscard]] std::int32_t firstAvailable(const std::vector<std::int32_t>& among) const;
  [[nodiscard]] bool isReassignmentComplete() const;
  void endReassignment(const std::vector<std::int32_t>& dropped);
  [[nodiscard]] Status addRecord(RecordList& records);
  void updateElr();
  void elect();
  void replaceLostDirectories();

  const image::ClusterImage& image_;
  Uuid topicId_;
  std::int32_t index_;
  ElectionRules rules_;
  const image::PartitionImage& before_;
  image::PartitionImage next_;
  std::vector<std::int32_t> offline_;
  std::int32_t online_ = -1;
  std::int32_t uncleanBroker_ = -1;
  bool prefersFirst_ = false;
  bool isIsrSet_ = false;
};

/// Calls `edit` for each partition that `selects` accepts, and adds the resulting records.
[[nodiscard]] Status changePartitions(const ControlContext& context, RecordList& records,
                                      const std::function<bool(const image::PartitionImage&)>& selects,
                                      const std::function<void(PartitionChange&)>& edit);

/// Clears the ELR of the topic's partitions, because their high watermarks may now advance. An empty name selects all
/// topics. Partitions without a leader keep their ELR, since it lists the only replicas that can lead them.
[[nodiscard]] Status clearElr(const image::ClusterImage& image, std::string_view topic, RecordList& records);

}  // namespace klamm::broker::controller

#pragma once
// Opens, updates and removes this broker's partitions.

#include <klamm/record.h>

#include <cstdint>
#include <functional>
#include <set>
#include <string_view>
#include <utility>

#include "base/lifetime.h"
#include "handlers/broker_context.h"
#include "log/log_config.h"
#include "log/log_manager.h"
#include "node/directory_reporter.h"
#include "replica/partition.h"
#include "work/timer.h"

namespace klamm::broker {

/// A partition that cannot be opened (a full disk) is offline. It is retried every second, unless it is corrupt.
/// A partition is opened in the log directory that holds it. The opener reports a wrong assignment to the controller.
///
/// Threading: the loop; before run() the thread that starts the broker.
class PartitionOpener {
 public:
  /// `isImageStale` returns true while an image newer than the context's is being applied. Retries pause meanwhile.
  PartitionOpener(BrokerContext& context, std::function<bool()> isImageStale)
      : context_(context), isImageStale_(std::move(isImageStale)) {}
  PartitionOpener(const PartitionOpener&) = delete;
  PartitionOpener& operator=(const PartitionOpener&) = delete;

  /// Opens every partition in the context's image before returning.
  void openAll();
  /// Opens the partition, or updates its leader and replicas. See ReplicaManager::apply() for `mayPostpone`.
  void apply(const image::TopicImage& topic, std::int32_t partition, const log::LogConfig& config,
             bool mayPostpone = false);
  void remove(const TopicPartition& partition);
  [[nodiscard]] bool hasReportedDirectories() const noexcept { return reporter_.isIdle(); }
  /// Stops the retries.
  void close();
  [[nodiscard]] log::LogConfig configOf(const image::ClusterImage& image, std::string_view topic) const;

 private:
  /// Returns true, and takes the replica offline, if its records are gone and it cannot be copied yet.
  [[nodiscard]] bool withholdIfGone(const PartitionAssignment& assignment);
  void adviseOnMissing(const PartitionAssignment& assignment) const;
  void reportDirectory(const PartitionAssignment& assignment);
  void retryLater();
  void retryOffline();
  void retrySoon();

  BrokerContext& context_;
  std::function<bool()> isImageStale_;
  std::set<TopicPartition> offline_;
  TopicPartition retried_ = {};  ///< the last offline partition retried in this round
  DirectoryReporter reporter_{context_.nodeId, context_.brokerEpoch, context_.controller, context_.loop};
  Lifetime lifetime_;
  Timer retryTimer_{context_.loop,
                    [this] { context_.logs.saveStaleCheckpoints(lifetime_.guard([this] { retryOffline(); })); }};
};

}  // namespace klamm::broker

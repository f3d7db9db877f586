#pragma once
// Takes this broker's unwritable replicas out of their ISRs.

#include <cstdint>
#include <map>

#include "base/lifetime.h"
#include "image/topic_id_partition.h"
#include "replication/isr_request.h"
#include "work/timer.h"

namespace klamm::broker {

/// If it stayed in the ISR, an unwritable leader would reject all writes, and an unwritable follower would delay them
/// for replica.lag.time.max.ms.
///
/// Threading: the loop.
class IsrLeaver {
 public:
  explicit IsrLeaver(const IsrContext& context) : context_(context) {}

  /// Asks to leave the partition's ISR if enough other replicas remain.
  void add(const PartitionAssignment& assignment, const log::LogConfig& config);
  /// Forgets old handovers of leadership. Call it periodically.
  void expireHandovers();

 private:
  using Key = image::TopicIdPartition;

  [[nodiscard]] bool isOffline(const Key& key) const;
  [[nodiscard]] bool mayHandOver(const Key& key, const PartitionAssignment& assignment);
  void leaveIsrs();

  IsrContext context_;
  std::map<Key, PartitionAssignment> leaving_;  ///< replicas that cannot be written and should leave the ISR
  bool isLeaving_ = false;                      ///< a request is under way
  Timer leaveTimer_{context_.loop, [this] { leaveIsrs(); }};
  struct Handover {
    std::int32_t leaderEpoch;
    TimePoint time;
  };
  std::map<Key, Handover> recentHandovers_;
  Lifetime lifetime_;
};

}  // namespace klamm::broker

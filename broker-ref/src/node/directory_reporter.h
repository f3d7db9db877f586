#pragma once
// Tells the controller in which log directories this broker's replicas really are (KIP-858).

#include <cstdint>
#include <map>

#include "base/lifetime.h"
#include "controller/controller_client.h"
#include "image/topic_id_partition.h"
#include "work/timer.h"

namespace klamm::broker {

/// Keeps one AssignReplicasToDirs in flight, and repeats it until the controller has handled it. Threading: the loop.
class DirectoryReporter {
 public:
  /// `brokerEpoch` is the epoch that this process was granted, or -1.
  DirectoryReporter(std::int32_t brokerId, const std::int64_t& brokerEpoch, controller::ControllerClient& controller,
                    net::Loop& loop)
      : brokerId_(brokerId), brokerEpoch_(brokerEpoch), controller_(controller), timer_(loop, [this] { send(); }) {}

  void add(const Uuid& topicId, std::int32_t partition, const Uuid& directory);
  /// Returns true if the controller has handled everything that was added.
  [[nodiscard]] bool isIdle() const noexcept { return waiting_.empty() && inFlight_.empty(); }
  void close();

 private:
  using Assignments = std::map<image::TopicIdPartition, Uuid>;  ///< the directory of each replica

  void send();
  void onResponse(ErrorCode error);

  std::int32_t brokerId_;
  const std::int64_t& brokerEpoch_;
  controller::ControllerClient& controller_;
  Assignments waiting_;
  Assignments inFlight_;
  Timer timer_;
  Lifetime lifetime_;
};

}  // namespace klamm::broker

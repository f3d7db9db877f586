#pragma once
// What has happened to each record of a share group, and the invariants for it.

#include <cstdint>
#include <map>
#include <utility>

#include "sim/cluster/invariants.h"

namespace klamm::cluster_sim {

/// Compares the members' calls with the brokers' ShareFetch responses and with the committed records of the state
/// topic. It uses none of the broker's code for share groups. Threading: one thread.
class ShareLedger {
 public:
  using Position = std::pair<std::int32_t, std::int64_t>;  ///< partition and offset

  /// The state topic must exist, with one partition. Only one group may use it, for Workload::kTopic.
  ShareLedger(Cluster& cluster, Invariants& invariants, int deliveryLimit);
  ~ShareLedger();
  ShareLedger(const ShareLedger&) = delete;
  ShareLedger& operator=(const ShareLedger&) = delete;

  void onPolled(const Position& position);
  void onAccepting(const Position& position) { jobs_[position].mayBeAccepted = true; }
  void onRejecting(const Position& position) { jobs_[position].mayBeRejected = true; }
  void onRenewing(const Position& position) { ++jobs_[position].pollsLeft; }
  void onAcceptConfirmed(const Position& position);
  void onDeadLetter(const Position& position);
  /// Returns the highest start offset that the state topic has had.
  [[nodiscard]] std::int64_t startOffset(std::int32_t partition) { return startOffsets_[partition]; }

 private:
  struct Job {
    int pollsLeft = 0;      ///< acquisitions and renewals that no poll has returned
    int deliveryCount = 0;  ///< the highest that a broker has sent or stored
    bool mayBeAccepted = false;
    bool mayBeRejected = false;
    bool isFinished = false;  ///< according to the state topic
    TimePoint confirmedAt = TimePoint::max();
    std::int32_t confirmedInEpoch = 0;  ///< of the partition's leader
  };

  void onResponse(const Network::Exchange& exchange);
  void onAcquired(const Network::Exchange& fetch, const Position& position, int deliveryCount);
  void readState();
  template <class Key, class Value>
  std::int32_t replay(const Record& record);
  void checkPruning(std::int32_t id);
  [[nodiscard]] bool mayBeArchived(const Job& job) const {
    return job.mayBeRejected || job.deliveryCount >= deliveryLimit_;
  }
  void expect(bool holds, const char* otherwise, const Position& position);

  Cluster& cluster_;
  PartitionHistory& state_;
  int deliveryLimit_;
  std::function<void(std::int32_t)> checkReplicas_;
  std::map<Position, Job> jobs_;
  std::map<std::int32_t, std::int64_t> startOffsets_;
  std::map<std::int32_t, std::int64_t> snapshots_;  ///< where each partition's latest one is in the state topic
  std::int64_t replayed_ = 0;
};

}  // namespace klamm::cluster_sim

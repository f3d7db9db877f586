#pragma once
// Runs a real producer and a group of real consumers, and checks their results.

#include <array>
#include <cstdint>
#include <string>

#include "sim/cluster/ownership.h"
#include "sim/cluster/workload.h"

namespace klamm::cluster_sim {

/// The producer is idempotent and the only writer of its topic, so record N of a partition must get offset N.
/// Threading: the threads of the ClientMachine.
class Applications final : public Workload {
 public:
  /// How the members rebalance. In a mixed group, each new member picks one of the other three.
  enum class Protocol : std::uint8_t { Eager, Consumer, Cooperative, Mixed };

  Applications(Cluster& cluster, Invariants& invariants, ClientMachine& machine, Protocol protocol)
      : Workload(cluster, invariants, machine), protocol_(protocol) {}
  void start() override;

 private:
  class Member;
  struct Progress {
    std::int64_t sent = 0;
    std::int64_t acknowledged = 0;
    std::int64_t read = 0;
    std::int64_t committed = 0;
    std::int64_t commitRecord = -1;  ///< where the latest successful commit is in the offsets topic
  };
  void produce();
  void onSent(std::int32_t partition, std::int64_t number, std::int64_t offset, const Error& error);
  [[nodiscard]] bool isDone() const;
  [[nodiscard]] Progress& progress(std::int32_t partition) { return progress_.at(static_cast<std::size_t>(partition)); }

  Protocol protocol_;
  Ownership ownership_{cluster_, invariants_};
  std::array<Progress, kPartitions> progress_ = {};
  int commits_ = 0;
};

}  // namespace klamm::cluster_sim

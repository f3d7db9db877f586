#pragma once
// The shards of one internal topic: loads and unloads them as leadership changes, and runs their timers.

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "base/lifetime.h"
#include "coordinator/shard_of.h"
#include "coordinator/shard_runtime.h"
#include "image/cluster_image.h"
#include "net/loop.h"
#include "work/deferred.h"

namespace klamm::broker::coordinator {

/// Threading: the loop.
template <class Shard>
class ShardHost {
 public:
  using Runtime = ShardRuntime<Shard>;
  /// A shard and whether this broker leads its partition.
  struct HostedShard {
    std::unique_ptr<Runtime> runtime;
    bool isLeader = false;
  };

  /// Calls `prepare` for each new runtime, before it loads.
  ShardHost(std::int32_t brokerId, const typename Shard::Config& config, std::unique_ptr<PartitionWriter> writer,
            net::Loop& loop, Random& random, Log log, std::function<void(Runtime&)> prepare);
  ShardHost(const ShardHost&) = delete;
  ShardHost& operator=(const ShardHost&) = delete;
  ~ShardHost();

  /// Loads and unloads shards to match leadership. Call it after the ReplicaManager has applied the same image.
  void onImage(const image::ClusterImage& image);
  /// Returns true if the shards belong to a topic that was deleted, and perhaps created again. onImage() destroys them.
  [[nodiscard]] bool isObsoleteIn(const image::ClusterImage& image) const;
  /// Fails all parked requests at shutdown.
  void close();

  /// Finds the key's shard, or returns NOT_COORDINATOR or COORDINATOR_LOAD_IN_PROGRESS.
  [[nodiscard]] ErrorCode find(std::string_view key, Runtime*& shard);
  void run(Runtime& shard, const typename Runtime::Event& event);
  /// Sets the timer after a shard's deadlines have changed outside run().
  void updateTimer();
  /// Calls work() until it returns false, and yields to the loop every few milliseconds.
  template <class Work>
  void runInSlices(Work work) {
    const TimePoint end = loop_.now() + kYieldInterval;
    while (work()) {
      if (loop_.now() < end) continue;
      (void)loop_.post(lifetime_.guard([this, work = std::move(work)]() mutable { runInSlices(std::move(work)); }));
      return;
    }
  }

  /// Returns the shards, indexed by partition. Empty until the topic exists.
  [[nodiscard]] const std::vector<HostedShard>& hostedShards() const noexcept { return shards_; }
  [[nodiscard]] PartitionWriter& writer() noexcept { return *writer_; }

 private:
  void loadNext();
  /// Ensures that the timer fires by `due`.
  void runTimerBy(std::optional<TimePoint> due);
  void onTimer();

  std::int32_t brokerId_;
  const typename Shard::Config& config_;
  std::unique_ptr<PartitionWriter> writer_;
  net::Loop& loop_;
  Random& random_;
  Log log_;
  std::function<void(Runtime&)> prepare_;
  Uuid topicId_;  ///< of the topic that the shards belong to
  std::vector<HostedShard> shards_;
  std::size_t firstServed_ = 0;  ///< rotates the shard that onTimer starts with, for fairness
  Deferred timers_{loop_, [this] { onTimer(); }};
  Deferred loader_{loop_, [this] { loadNext(); }};
  Lifetime lifetime_;
};

}  // namespace klamm::broker::coordinator

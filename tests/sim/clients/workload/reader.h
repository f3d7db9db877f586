#pragma once
// An application that reads all partitions without a group.

#include <klamm/consumer.h>

#include <map>
#include <memory>
#include <set>
#include <string>

#include "sim/clients/workload/context.h"
#include "sim/clients/workload/loop_consumer.h"
#include "sim/clients/workload/wakeups.h"

namespace klamm::sim {

/// Reads from the beginning until it has everything that the writers wrote. Along the way it seeks back, pauses
/// partitions and gets woken up. Threading: one simulated thread.
class Reader {
 public:
  Reader(Context& context, const App& app) : context_(context), app_(app), random_(seededRandom(app.seed)) {}
  void run();

 private:
  /// Time allowed for reading the remaining records after the cluster has recovered.
  static constexpr Millis kDrain{3000};
  /// Long enough for a consumer that ignores its limits to fetch most of a backlog.
  static constexpr Millis kNap{8000};
  using Consumer = klamm::Consumer<std::string, std::string>;
  void pollOnce(LoopConsumer& loop, Wakeups& wakeups);
  void take(const ConsumerRecord<std::string, std::string>& record);
  void maybeSleepSeekOrPause(Consumer& consumer);
  /// Call it before a seek or a pause, which may drop buffered records.
  void announceJump();
  void seekBack(Consumer& consumer, std::int32_t partition);
  void pauseOrResume(Consumer& consumer, std::int32_t partition);
  /// Returns the first partition with unread records, or -1.
  [[nodiscard]] std::int32_t unreadPartition() const;
  void reportLag();

  Context& context_;
  const App& app_;
  std::unique_ptr<Random> random_;
  std::map<std::int32_t, std::int64_t> next_;  ///< next offset by partition
  std::set<std::int32_t> paused_;
  bool owesNap_ = context_.plan.distance.isLong() && app_.napsAfterFirstRecord();
  Millis healthyAt_ = context_.healthyAt;
};

}  // namespace klamm::sim

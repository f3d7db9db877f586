#pragma once
// An application that reads as a member of a group.

#include <klamm/consumer.h>

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "sim/clients/workload/context.h"
#include "sim/clients/workload/group_history.h"
#include "sim/clients/workload/loop_consumer.h"
#include "sim/clients/workload/wakeups.h"

namespace klamm::sim {

/// Polls, commits, pauses for too long, leaves and comes back, until the group has read all records.
/// Threading: one simulated thread.
class Member final : public RebalanceListener {
 public:
  static constexpr const char* kGroup = "billing";
  Member(Context& context, const App& app, GroupHistory& group)
      : context_(context), app_(app), group_(group), random_(seededRandom(app.seed)) {}
  void run();

  void onPartitionsAssigned(const TopicPartitions& partitions) override;
  void onPartitionsRevoked(const TopicPartitions& partitions) override;
  void onPartitionsLost(const TopicPartitions& partitions) override;

 private:
  using Consumer = klamm::Consumer<std::string, std::string>;
  struct Commit {
    OffsetMap offsets;
    std::function<void()> succeed;  ///< records the successful commit in the GroupHistory
  };
  /// Polls until the work is done, or until the application restarts.
  void pollLoop(Consumer& consumer, Wakeups& wakeups);
  void pollOnce(Consumer& consumer);
  [[nodiscard]] bool leavesLoop(std::uint64_t oneIn);
  void suspend();
  void notePause();
  void take(const ConsumerRecord<std::string, std::string>& record);
  void commit(Consumer& consumer);
  [[nodiscard]] Commit beginCommit(Consumer& consumer);
  void commitWithShortTimeout(Consumer& consumer);
  void commitAsync(Consumer& consumer);
  void commitWithRetries(Consumer& consumer, Millis timeout);
  [[nodiscard]] bool commitSync(Consumer& consumer, Millis timeout);
  /// Returns whether a commit that starts now must not time out.
  [[nodiscard]] bool hasTimeToCommit(Millis timeout) const;
  void releasePartitions(const TopicPartitions& partitions, const char* call, bool mayKeepSome);
  /// Returns a partition with unread records, or -1. A partition that was added later counts only if this member owns
  /// it.
  [[nodiscard]] std::int32_t unreadPartition() const;
  [[nodiscard]] bool isDone() const;
  [[nodiscard]] bool isFaultFree() const;
  /// Returns whether the member has gone long enough without polling to lose its partitions.
  [[nodiscard]] bool wasSilent() const;
  [[nodiscard]] bool mustStayInGroup() const;

  Context& context_;
  const App& app_;
  GroupHistory& group_;
  std::unique_ptr<Random> random_;
  LoopConsumer* loop_ = nullptr;
  int pendingCommits_ = 0;  ///< calls of commitWithRetries() whose callbacks have not run
  std::set<std::int32_t> owned_;
  std::map<std::int32_t, std::int64_t> next_;  ///< next offset by partition
  TimePoint lastPolled_ = {};
  Duration longestPause_ = {};  ///< longest gap between polls since the last assignment
  bool wasWoken_ = false;
  bool isStopping_ = false;  ///< it has left its loop before the work on a record
  bool isClosing_ = false;
  bool mustLose_ = false;  ///< it stopped polling for too long and must be notified of lost partitions
};

}  // namespace klamm::sim

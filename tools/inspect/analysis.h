#pragma once
// Derives health, lag, rates and findings from what the brokers report.

#include <map>
#include <optional>
#include <string>

#include "base/clock.h"
#include "inspect/rate_meter.h"
#include "inspect/snapshot.h"

namespace klamm::tools::inspect {

/// Compares each snapshot with the previous one. Threading: one thread.
class Analysis {
 public:
  /// Fills in the derived fields of a snapshot whose offsets were read at `now`.
  void complete(Snapshot& snapshot, TimePoint now);

 private:
  /// Since when every snapshot has shown a group in some condition, and its rate.
  struct GroupProgress {
    std::optional<TimePoint> rebalancing = {};
    std::map<TopicPartition, TimePoint> stalled = {};
    std::optional<RateMeter> meter = {};
    std::optional<TimePoint> possibleResetAt = {};
  };

  std::optional<double> consumedRecords(const GroupStatus& group, const Snapshot& snapshot, GroupProgress& progress,
                                        TimePoint now) const;
  [[nodiscard]] MaybeOffset previousCommit(const GroupStatus& group, const TopicPartition& partition,
                                           const Snapshot& snapshot) const;
  GroupProgress trackProgress(GroupStatus& group, const Snapshot& snapshot, TimePoint now);
  std::optional<double> rateOf(std::optional<RateMeter>& meter, std::optional<double> records,
                               Duration shortestFirstStep, TimePoint now) const;

  Snapshot previous_;
  TimePoint previousAt_ = {};
  std::map<std::string, GroupProgress> groupProgress_;
  std::map<std::string, std::optional<RateMeter>> topicMeters_;
};

}  // namespace klamm::tools::inspect

#pragma once
// Commits where a group starts in a partition, before the consumer reads it.

#include <functional>

#include "base/clock.h"
#include "base/lifetime.h"
#include "consumer/offsets/lookup_context.h"
#include "consumer/offsets/offset_commits.h"
#include "consumer/state/consumer_shared.h"

namespace klamm::consumer {

/// For a consumer with automatic commits and without auto.offset.reset. If it crashed before its first periodic commit,
/// the next owner would start at the new end, and skip the records in between. So a partition without a commit is held
/// until its first position is stored.
///
/// Threading: the I/O thread.
class StartCommits {
 public:
  struct Settings {
    Duration requestTimeout = std::chrono::seconds(30);
    Duration retryBackoff = std::chrono::milliseconds(100);
  };
  StartCommits(Settings settings, const LookupContext& context, ConsumerShared& shared, OffsetCommits& commits)
      : settings_(settings), shared_(shared), commits_(commits), clock_(context.clock), changed_(context.changed) {}

  /// Commits the held partitions' positions. Returns when it next needs to run.
  [[nodiscard]] TimePoint run(TimePoint now);

 private:
  /// Lets these partitions deliver records.
  void release(const OffsetMap& offsets);

  Settings settings_;
  ConsumerShared& shared_;
  OffsetCommits& commits_;
  const Clock& clock_;
  std::function<void()> changed_;
  bool isUnderWay_ = false;
  TimePoint retryAt_ = {};
  Lifetime lifetime_;
};

}  // namespace klamm::consumer

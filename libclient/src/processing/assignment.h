#pragma once
// What the scheduler knows about one partition.

#include <klamm/record.h>

#include <compare>
#include <cstdint>
#include <list>
#include <memory>
#include <optional>
#include <vector>

#include "processing/pending_record.h"
#include "processing/settings.h"

namespace klamm::processing {

/// Copies the sequence, so that ordering a heap does not read the records. Threading: value type.
struct ReadyRecord {
  std::int64_t sequence = 0;
  PendingRecord* pending = nullptr;
  friend auto operator<=>(const ReadyRecord&, const ReadyRecord&) = default;
};

/// A partition, from the time that it is assigned until it is abandoned. If the partition comes back, it gets a new
/// Assignment, so a late result cannot be mistaken for that of the same offset's new delivery.
/// Threading: belongs to the Scheduler. The first three members never change.
struct Assignment {
  TopicPartition partition = {};
  std::shared_ptr<const Stage> stage = {};
  std::uint64_t number = 0;

  bool isDraining = false;   ///< no further record starts
  bool isAbandoned = false;  ///< results no longer count
  std::list<PendingRecord> unfinished = {};
  std::vector<ReadyRecord> ready = {};  ///< a heap with the lowest sequence on top
  std::int64_t bytes = 0;
  std::int64_t active = 0;  ///< records that are running, or on their way to another topic

  /// While the partition is paused: it resumes when its bytes and uncommitted records have fallen this low.
  struct ResumeThreshold {
    std::int64_t bytes = INT64_MAX;
    std::int64_t uncommitted = INT64_MAX;
    std::int64_t refusedBytes = 0;  ///< the size of the record that did not fit
  };
  std::optional<ResumeThreshold> paused = {};

  std::int64_t nextOffset = -1;
  std::int64_t nextSequence = 0;
  std::int64_t sentSequence = 0;  ///< of the last commit that was started
  std::int64_t committedSequence = 0;
  std::int64_t committedOffset = -1;
  /// The position jumped back to `rewoundTo` just before the record `rewoundAt`. Earlier offsets belong to another log.
  std::int64_t rewoundAt = 0;
  std::int64_t rewoundTo = 0;
};

}  // namespace klamm::processing

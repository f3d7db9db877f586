#pragma once
// An unfinished record.

#include <klamm/attempt.h>
#include <klamm/detail/fetched_records.h>

#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "base/state_table.h"
#include "processing/error_headers.h"

namespace klamm::processing {

struct Assignment;

/// A copy of a record. A view would keep its whole fetch response in memory.
///
///     | the topic that the handler sees | the record, encoded as in its batch |
///
/// Threading: immutable.
class RecordCopy {
 public:
  RecordCopy() = default;
  RecordCopy(std::string_view topic, const detail::RecordRun& run, BytesView encoded);

  /// Returns the record. One from a retry topic gets its original partition and offset, or -1 if its headers lack them.
  [[nodiscard]] BytesRecord view(std::int32_t partition, bool isRetry) const;
  [[nodiscard]] BytesView encodedHeaders() const noexcept;
  [[nodiscard]] std::int32_t leaderEpoch() const noexcept { return run_.leaderEpoch; }

 private:
  detail::RecordMemory::Owner bytes_;
  detail::RecordRun run_;
};

/// The result of an attempt. Threading: value type.
struct Outcome {
  detail::Verdict verdict = detail::Verdict::Succeeded;
  std::string exceptionType = {};
  std::string message = {};
};

/// Threading: belongs to the Scheduler. While it is Running or Forwarding, its thread may read `record`, `offset`,
/// `attempts` and `assignment`.
struct PendingRecord {
  enum class State : std::uint8_t { Blocked, Waiting, Ready, Running, Failed, Forwarding };
  ///     Blocked -> Waiting, Ready   the earlier records of its lane have finished
  ///     Waiting -> Ready            it is due
  ///     Ready   -> Running          a thread takes it
  ///     Running -> Waiting, Ready   it is retried in memory, or was put back
  ///     Running -> Failed           it has failed its last attempt in this topic
  ///     Failed  -> Forwarding       it is sent to a retry or dead-letter topic
  ///     Forwarding -> Failed        that topic has not stored it
  static constexpr StateTable<State, 6> kStates{
      "PendingRecord",
      {{State::Blocked, "Blocked", {State::Waiting, State::Ready}},
       {State::Waiting, "Waiting", {State::Ready}},
       {State::Ready, "Ready", {State::Running}},
       {State::Running, "Running", {State::Waiting, State::Ready, State::Failed}},
       {State::Failed, "Failed", {State::Forwarding}},
       {State::Forwarding, "Forwarding", {State::Failed}}}};

  /// The memory of a PendingRecord, its entries in the scheduler's tables, and malloc's headers.
  static constexpr std::int64_t kOverhead = 300;
  static constexpr std::uint64_t kNoLane = 0;

  RecordCopy record = {};
  std::int64_t offset = 0;
  std::int64_t bytes = 0;        ///< including kOverhead
  std::uint64_t lane = kNoLane;  ///< records of one lane run in order; a hash collision only orders two keys
  TimePoint due = {};
  int attempts = 0;  ///< started so far, also in earlier topics

  // Set by the scheduler.
  State state = State::Blocked;
  Assignment* assignment = nullptr;
  std::int64_t sequence = 0;  ///< counts the assignment's records, because offsets have gaps
  std::list<PendingRecord>::iterator self = {};
  PendingRecord* previousInLane = nullptr;
  PendingRecord* nextInLane = nullptr;
};

}  // namespace klamm::processing

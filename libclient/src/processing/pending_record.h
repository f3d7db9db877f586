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
#include "processing/outage.h"

namespace klamm::processing {

struct Assignment;
struct Batch;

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
  Duration pause = {};  ///< of a postponed attempt
};

/// Threading: belongs to the Scheduler. While it is Running or Forwarding, its thread may read `record`, `offset`,
/// `attempts` and `assignment`.
struct PendingRecord {
  enum class State : std::uint8_t { Blocked, Waiting, Ready, Held, Running, Failed, Forwarding };
  ///     Blocked -> Waiting, Ready   the earlier records of its lane have finished
  ///     Waiting -> Ready            it is due
  ///     Blocked, Ready -> Held      it joins a batch
  ///     Held    -> Running          a thread takes its batch
  ///     Running -> Held             its batch will run again, whole or in halves
  ///     Held, Running -> Blocked    it leaves its batch unfinished
  ///     Running -> Failed           it has failed its last attempt in this topic
  ///     Failed  -> Forwarding       it is sent to a retry or dead-letter topic
  ///     Forwarding -> Failed        that topic has not stored it
  static constexpr StateTable<State, 7> kStates{
      "PendingRecord",
      {{State::Blocked, "Blocked", {State::Waiting, State::Ready, State::Held}},
       {State::Waiting, "Waiting", {State::Ready}},
       {State::Ready, "Ready", {State::Held}},
       {State::Held, "Held", {State::Running, State::Blocked}},
       {State::Running, "Running", {State::Held, State::Blocked, State::Failed}},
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
  std::int64_t arrival = 0;   ///< counts the records of all partitions
  Failures failures = {};
  const Batch* batch = nullptr;  ///< while it is Held or Running
  std::list<PendingRecord>::iterator self = {};
  PendingRecord* previousInLane = nullptr;
  PendingRecord* nextInLane = nullptr;
};

}  // namespace klamm::processing

#pragma once

#include <klamm.h>
#include <klamm/detail/poll_result.h>

#include <cstddef>
#include <span>
#include <thread>

#include "handle.h"

/// Implements klamm_records_t: a poll's records, their memory and a read cursor. Threading: one thread at a time.
struct klamm_records : klamm::c::Handle<klamm::c::HandleKind::Records> {
  klamm::detail::SharedResult result = {};
  std::thread::id pollingThread = std::this_thread::get_id();
  /// Set once another thread reads the records, so that a poll does not return those that it has yet to reach.
  klamm::detail::ResultReference<klamm::detail::PollResult::kIterator> otherReader = {};
  std::size_t partition = 0;        // partition index of the next record to read
  std::size_t readInPartition = 0;  // the number of its records before that one
  std::size_t firstInHand = 0;      // partition index at the start of the last read
  std::size_t run = 0;              // index of the run within that partition
  std::int32_t leftInRun = -1;      // -1 before the run is entered
  const std::byte* at = nullptr;

  [[nodiscard]] std::span<const klamm::detail::PartitionRun> partitions() const noexcept {
    if (!result) return {};
    return result->fetched.partitions;
  }
  /// Drops the records.
  void clear() noexcept;
  void rewind() noexcept;
  /// Raises a mark to the records that were read so far.
  void raise(klamm::detail::Mark klamm::detail::LoopProgress::* mark) const noexcept;
  /// Advances to the next non-empty run if this one is exhausted. Returns false at the end.
  [[nodiscard]] bool findRun() noexcept;
  /// Returns the next record. Requires a successful findRun().
  [[nodiscard]] klamm_consumer_record_t next() noexcept;
};

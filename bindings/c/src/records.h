#pragma once

#include <klamm.h>
#include <klamm/detail/fetched_records.h>

#include <cstddef>

#include "handle.h"

/// Implements klamm_records_t: a poll's records, their memory and a read cursor. Threading: one thread at a time.
struct klamm_records : klamm::c::Handle<klamm::c::HandleKind::Records> {
  klamm::detail::FetchedRecords fetched = {};
  std::size_t partition = 0;    // partition index of the next record to read
  std::size_t run = 0;          // index of the run within that partition
  std::int32_t leftInRun = -1;  // -1 before the run is entered
  const std::byte* at = nullptr;

  /// Drops the records, but keeps the capacity for them.
  void clear() noexcept;
  /// Advances to the next non-empty run if this one is exhausted. Returns false at the end.
  [[nodiscard]] bool findRun() noexcept;
  /// Returns the next record. Requires a successful findRun().
  [[nodiscard]] klamm_consumer_record_t next() noexcept;
};

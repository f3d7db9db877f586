#pragma once
// The outcomes of delivered records, on their way to the broker and back.

#include <klamm/detail/share_backend.h>

#include <algorithm>
#include <compare>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "base/clock.h"
#include "base/uuid.h"
#include "client/network/network_client.h"

namespace klamm::consumer {

struct SharePartitionId {
  Uuid topic = {};
  std::int32_t partition = 0;
  friend auto operator<=>(const SharePartitionId&, const SharePartitionId&) = default;
};

/// One partition in one ShareFetch response. Threading: immutable.
struct Acquisition {
  TopicPartition name = {};
  SharePartitionId id = {};
  client::NodeId node = -1;
  std::uint64_t session = 0;  ///< the only one of the node's sessions that may acknowledge the records
  std::optional<Millis> lockTimeout = {};
  /// When the response arrived, if QuotaPacer has lifted the strict limit. The worker then has more records than it may
  /// be able to finish in one lock.
  std::optional<TimePoint> pacedAt = {};
};

/// The outcome of acquired offsets that have no record.
inline constexpr AcknowledgeType kGap{0};

struct OutcomeRange {
  std::int64_t first = 0;
  std::int64_t last = 0;
  AcknowledgeType type = kGap;
  bool hasRecords = true;  ///< false for a gap or a damaged batch

  [[nodiscard]] std::uint64_t size() const noexcept { return static_cast<std::uint64_t>(last - first) + 1; }
};

/// Appends a range, or extends the last one.
inline void appendOutcome(std::vector<OutcomeRange>& ranges, const OutcomeRange& range) {
  const bool extendsLast = !ranges.empty() && ranges.back().type == range.type &&
                           ranges.back().hasRecords == range.hasRecords && ranges.back().last == range.first - 1;
  if (extendsLast)
    ranges.back().last = range.last;
  else
    ranges.push_back(range);
}

/// A call that waits for its acknowledgements. Threading: the I/O thread, once it is submitted.
struct ShareCommit {
  std::multiset<TopicPartition> pending = {};
  AcknowledgementResults results = {};
  TimePoint deadline = {};
  DoneCallback done = {};  ///< empty once it has run
};

/// Outcomes for records of one acquisition. The broker applies all of them or none. Threading: value type.
struct Acknowledgements {
  std::shared_ptr<const Acquisition> acquisition = {};
  std::vector<OutcomeRange> ranges = {};  ///< ascending
  bool mayJoinFetch = false;              ///< the result may wait as long as a ShareFetch does
  bool isRetry = false;
  bool renewsUnread = false;  ///< the library renews records that no poll has returned, and nobody needs the result
  TimePoint retriesUntil = {};
  std::shared_ptr<ShareCommit> commit = {};  ///< null if no call waits

  // The result.
  Error error = {};
  std::optional<Millis> lockTimeout = {};

  [[nodiscard]] bool renews() const noexcept {
    return std::ranges::any_of(ranges, [](const OutcomeRange& range) { return range.type == AcknowledgeType::Renew; });
  }
  [[nodiscard]] std::uint64_t size() const noexcept {
    std::uint64_t offsets = 0;
    for (const OutcomeRange& range : ranges) offsets += range.size();
    return offsets;
  }
};

}  // namespace klamm::consumer

#pragma once
// Where to start a partition that has no position: auto.offset.reset and the seekTo calls.

#include <cstdint>
#include <optional>
#include <string_view>

#include "base/clock.h"
#include "base/result.h"

namespace klamm::consumer {

/// Threading: value type.
struct ResetPolicy {
  enum class Kind : std::uint8_t {
    None,
    Earliest,
    Latest,
    ByDuration,
    /// auto.offset.reset is not set. A position that is out of range moves to the nearest offset of the log. A
    /// partition without a commit starts at its beginning if it is new (see InitialPartitions), and otherwise at
    /// `since` or its end.
    Unset,
  };
  Kind kind = Kind::Latest;
  Millis ago = {};                         ///< for ByDuration: start at the first record no older than this
  std::optional<std::int64_t> since = {};  ///< for Unset: see InitialPartitions::subscribedSince()

  /// Parses "earliest", "latest", "none", or "by_duration:" followed by an ISO-8601 duration such as P1DT2H30M5.5S.
  [[nodiscard]] static Result<ResetPolicy> parse(std::string_view text);
  /// Returns the ListOffsets timestamp: -2 for earliest, -1 for latest, or milliseconds since 1970.
  [[nodiscard]] std::int64_t timestamp(std::int64_t wallMillis) const noexcept;
  friend bool operator==(const ResetPolicy&, const ResetPolicy&) = default;
};

}  // namespace klamm::consumer

#pragma once
// The plan of one run, generated entirely from its seed before it starts.

#include <cstdint>
#include <string>
#include <vector>

#include "base/clock.h"
#include "support/net/fault_proxy/fault_profile.h"
#include "system/chaos/record_history.h"

namespace klamm::chaos {

/// Threading: value type.
struct ProducerPlan {
  std::string codec = "none";
  Millis linger{0};
  std::int32_t batchSize = 16384;
  std::int64_t bufferMemory = 32 * 1024 * 1024;
  std::int32_t maxInFlight = 5;
  Millis requestTimeout{1500};
  Millis deliveryTimeout{60'000};  ///< if short, records fail and may or may not be in the log
  std::int32_t recordsPerSecond = 500;
  std::int32_t flushEvery = 0;  ///< records between flush() calls; 0 never flushes
};

/// A scheduled broker or network fault. Threading: value type.
struct ScheduledFault {
  enum class Kind : std::uint8_t {
    Kill,     ///< kill -9, down for `length`; the proxy still accepts connections
    Outage,   ///< kill -9, and connections are refused until the restart
    Silence,  ///< the proxy accepts and never answers
    ResetAll,
    Restart,  ///< SIGTERM, down for `length`
  };
  Kind kind = {};
  Millis at{0};
  Millis length{0};
};

/// Threading: value type.
struct RunPlan {
  std::uint64_t seed = 0;
  std::int32_t partitions = 1;
  std::int32_t maxMessageBytes = 1024 * 1024;  ///< the topic's limit; a small value makes the producer split batches
  Millis duration{3000};                       ///< how long the producers run
  test::FaultProfile profile = {};
  std::vector<ProducerPlan> producers = {};
  std::vector<ScheduledFault> faults = {};
  std::int32_t groupMembers = 1;
  bool groupChurn = false;  ///< a member leaves and another one joins in the middle
  bool autoCommit = true;
  bool leaderAcksOnly = false;  ///< a mutant: with acks=1, a change of leader loses records

  /// Returns a one-line summary for the report.
  [[nodiscard]] std::string toString() const;
};

/// Every plan kills the broker at least once. Eight consecutive seeds cover every kind of network fault: cuts, resets,
/// black holes and so on.
[[nodiscard]] RunPlan planOf(std::uint64_t seed);
/// Returns a light load for a cluster that another program runs and disturbs. The plan has no faults.
[[nodiscard]] RunPlan loadPlanOf(std::uint64_t seed);

/// Key, value and headers of a record: a function of the run's seed and the record's id. A header carries the id.
/// Threading: value type.
struct Payload {
  std::optional<std::string> key = {};
  std::optional<std::string> value = {};
  std::optional<std::int32_t> partition = {};
  std::string idHeader = {};
  std::optional<std::string> extraHeader = {};
};
[[nodiscard]] Payload payloadOf(const RunPlan& plan, RecordId id);
/// Returns the id in a header's value, or {-1, -1} if there is none.
[[nodiscard]] RecordId idOf(std::string_view header);

}  // namespace klamm::chaos

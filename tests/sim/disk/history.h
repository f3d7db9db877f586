#pragma once
// The events of one run, generated from a seed.

#include <cstdint>
#include <string_view>
#include <vector>

#include "base/random.h"

namespace klamm::disk_sim {

enum class Action : std::uint8_t {
  // client requests
  CreateTopic,
  DeleteTopic,
  Produce,
  Retry,
  DeleteRecords,
  CommitOffset,
  ReadAll,
  WriteCompacted,
  // the passage of time
  Wait,
  WriteBack,
  // ways to stop the broker; it restarts immediately
  Stop,
  Kill,
  LosePower,
  KillDuringCall,
  LosePowerDuringCall,
  // disk faults
  FailRead,
  FailWrite,
  FailSync,
  FailName,
  DamageSector,
  FillUp,
  OpenTooMany,
  Heal,
};
inline constexpr std::size_t kActions = static_cast<std::size_t>(Action::Heal) + 1;

/// One step. Its details (which topic, how long) derive from `seed` and the state of the run, so it keeps its meaning
/// when other events are removed. Threading: value type.
struct Event {
  Action action = Action::Wait;
  std::uint64_t seed = 0;
};

/// Threading: value type.
struct History {
  std::uint64_t seed = 0;
  int directories = 1;                  ///< log.dirs
  bool namesMetadataDirectory = false;  ///< metadata.log.dir is set, so log.dirs may be reordered
  bool cleans = false;                  ///< the cleaner is always busy, and one topic is compacted or expires
  std::vector<Event> events = {};
};

/// Threading: value type.
struct WorkloadSpec {
  std::string_view name = {};
  std::uint64_t weight = 0;
  bool cleans = false;
};
inline constexpr WorkloadSpec kWorkloads[] = {
    {.name = "appends", .weight = 4},
    {.name = "cleaner", .weight = 1, .cleans = true},
};

/// Each history uses only a few kinds of faults. Combining two kinds finds more bugs than using all.
[[nodiscard]] History historyOf(const WorkloadSpec& workload, std::uint64_t seed);
/// Uses the workload that the seed draws.
[[nodiscard]] History historyOf(std::uint64_t seed);

}  // namespace klamm::disk_sim

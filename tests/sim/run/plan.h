#pragma once
// What a run consists of; all of it follows from its seed.

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/time_limit.h"

namespace klamm::sim {

enum class TroubleKind : std::uint8_t {
  Crash,            ///< a broker's process ends, and starts again
  LosePower,        ///< the same, but its connections are not reset
  Freeze,           ///< a broker stops for a while in the middle of its work
  CutLink,          ///< nothing passes between the clients and a broker
  SlowLink,         ///< everything takes long
  Reset,            ///< all connections of a broker are reset
  MoveLeaders,      ///< some partitions get other leaders
  MoveCoordinator,  ///< another broker coordinates the groups
  LateAnswers,
  NoAnswers,
  DoubleAnswers,
  Errors,  ///< retriable errors in responses
  Throttle,
  Recreate,       ///< the topic is deleted and created again
  AddPartitions,  ///< the topic grows
  NoMemory,       ///< some allocations of the clients fail
};
inline constexpr std::size_t kTroubleKinds = static_cast<std::size_t>(TroubleKind::NoMemory) + 1;

/// Everything else about it follows from `dice`, so that it stays the same when others are left out.
/// Threading: a value.
struct Trouble {
  TroubleKind kind = TroubleKind::Reset;
  Millis at{0};
  Millis lasts{0};
  std::uint64_t dice = 0;
  bool isForever = false;  ///< the broker does not come back: the others must do
  /// From then on the cluster works.
  [[nodiscard]] Millis isOverAt() const { return isForever ? at : at + lasts; }
};

enum class AppKind : std::uint8_t {
  Writer,   ///< a producer
  Reader,   ///< a consumer that reads all partitions
  Member,   ///< a consumer that shares them with its group
  Manager,  ///< an admin client
};

/// A value of a configuration key, and the one that most users have.
struct Option {
  std::string value = {};
  std::string usual = {};
};

/// Threading: a value.
struct App {
  AppKind kind = AppKind::Writer;
  std::string name = {};
  Millis begins{0};
  std::map<std::string, Option> config = {};
  std::uint64_t dice = 0;

  [[nodiscard]] Millis time(const std::string& key) const {
    return withinLimit(Millis(std::stoll(config.at(key).value)));
  }
  [[nodiscard]] std::size_t bytes(const std::string& key) const { return std::stoull(config.at(key).value); }
  [[nodiscard]] bool has(const std::string& key, const std::string& value) const {
    const auto at = config.find(key);
    return at != config.end() && at->second.value == value;
  }
};

/// Threading: a value.
struct Plan {
  std::uint64_t seed = 0;
  int brokers = 1;
  int partitions = 1;
  bool hasSessions = true;
  bool hasRacks = false;
  Millis brokersLearnWithin{20};
  Millis controllerNoticesWithin{300};
  std::uint32_t yieldOnceIn = 0;  ///< locks
  Millis works{2000};             ///< writers write for at least this long
  /// Writers go on until the latest time at which everything must work again; else only until it does.
  bool isPatient = false;
  std::vector<App> apps = {};
  std::vector<Trouble> troubles = {};

  [[nodiscard]] bool has(TroubleKind kind) const {
    for (const Trouble& one : troubles) {
      if (one.kind == kind) return true;
    }
    return false;
  }
  /// A broker goes without closing its connections and does not come back: only a time-out tells a client.
  [[nodiscard]] bool hasSilentDeath() const;
  [[nodiscard]] bool hidesDeadLeaderFrom(const App& writer) const {
    return hasSilentDeath() && writer.has("acks", "0");
  }
  /// Records of this writer may wait for a time-out long after the troubles: for a dead leader, or for a partition that
  /// the topic lost when it was created again.
  [[nodiscard]] bool mayStrandRecordsOf(const App& writer) const;
  /// No trouble has begun or ended for this long, nor has the run.
  [[nodiscard]] bool isQuiet(Millis now, Millis since) const;
  /// When the last trouble is over.
  [[nodiscard]] Millis calmAt() const;
  /// The longest time from then until every client works normally again.
  [[nodiscard]] Millis recovery() const;
  /// From then on nothing may fail.
  [[nodiscard]] Millis wellAt() const { return std::max(works, calmAt() + recovery()); }
  /// The longest time that a group may need after that: a member has died and is waited for, then the others join.
  [[nodiscard]] Millis groupRecovery() const;
};

/// Each run has at most two kinds of troubles: such runs find more than runs with all of them.
[[nodiscard]] Plan planOf(std::uint64_t seed);

}  // namespace klamm::sim

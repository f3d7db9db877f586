#pragma once
// The plan of a run, derived entirely from its workload and its seed.

#include <algorithm>
#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/time_limit.h"
#include "sim/clients/fake_broker/image.h"
#include "sim/clients/workload/draw.h"
#include "sim/core/link.h"

namespace klamm::sim {

/// If batch.size is not set, a larger batch has grown.
inline constexpr std::size_t kDefaultBatchSize = 16384;

enum class FaultKind : std::uint8_t {
  Crash,            ///< a broker exits and restarts
  LosePower,        ///< the same, but its connections are not reset
  Freeze,           ///< a broker stops for a while in the middle of its work
  CutLink,          ///< nothing passes between the clients and a broker
  SlowLink,         ///< high latency
  Reset,            ///< all connections of a broker are reset
  MoveLeaders,      ///< some partitions get other leaders
  MoveCoordinator,  ///< another broker coordinates the groups
  LateResponses,
  NoResponses,
  DuplicateResponses,
  Errors,  ///< retriable errors in responses
  Throttle,
  Recreate,       ///< the topic is deleted and created again
  AddPartitions,  ///< the topic grows
  NoMemory,       ///< some allocations of the clients fail
  // Only in plans with node faults.
  FailHandshakes,  ///< every broker refuses new connections, as with a wrong certificate or password
  DenyWrites,      ///< writers get no producer id, and may not write
  SwapAddresses,   ///< two brokers trade addresses
  // Only in plans with floods.
  LowerLimit,    ///< the topic's max.message.bytes drops for a while
  RejectRetry,   ///< the same, just after a larger batch is stored; its response is lost, and replication may stall
  LowBandwidth,  ///< all links become too slow for grown batches, but not for those of batch.size
  // Only in plans with default members.
  Retention,  ///< all but the newest records of each partition are deleted
  // Only in plans with long links.
  Backlog,           ///< the writers send megabytes at once, to all partitions
  LimitConnections,  ///< a broker accepts only a few more connections
};
inline constexpr std::size_t kCommonFaultKinds = static_cast<std::size_t>(FaultKind::NoMemory) + 1;

/// A fault. Its details come from its own `seed`, so dropping other faults does not change it. Threading: value type.
struct Fault {
  FaultKind kind = FaultKind::Reset;
  Millis at{0};
  Millis lasts{0};
  std::uint64_t seed = 0;
  bool isForever = false;                       ///< the broker never returns
  std::size_t limit = kDefaultMaxMessageBytes;  ///< max.message.bytes during the fault
  std::size_t bandwidth = 0;                    ///< bytes a second, for LowBandwidth
  std::size_t bytes = 0;                        ///< of all writers, for Backlog
  /// Returns the time from which the cluster works again.
  [[nodiscard]] Millis isOverAt() const { return isForever ? at : at + lasts; }
};

enum class AppKind : std::uint8_t {
  Writer,     ///< a producer
  Reader,     ///< a consumer that reads all partitions
  Member,     ///< a consumer in a group
  Admin,      ///< an admin client
  Processor,  ///< a ParallelConsumer
};

/// A configuration value, together with the usual value for its key.
struct Option {
  std::string value = {};
  std::string usual = {};
};

/// Threading: value type.
struct App {
  AppKind kind = AppKind::Writer;
  std::string name = {};
  Millis begins{0};
  std::map<std::string, Option> config = {};
  std::uint64_t seed = 0;

  [[nodiscard]] Millis time(const std::string& key) const {
    return withinLimit(Millis(std::stoll(config.at(key).value)));
  }
  [[nodiscard]] std::size_t bytes(const std::string& key) const { return std::stoull(config.at(key).value); }
  [[nodiscard]] bool has(const std::string& key, const std::string& value) const {
    const auto at = config.find(key);
    return at != config.end() && at->second.value == value;
  }
  [[nodiscard]] std::size_t batchSize() const {
    return has("batch.size", "") ? kDefaultBatchSize : bytes("batch.size");
  }
  [[nodiscard]] bool growsBatches() const { return has("batch.size", "") && !has("acks", "0"); }
  [[nodiscard]] bool compresses() const { return !has("compression.type", "none"); }

  // `seed` is a random number, so each of these holds for a fixed share of the applications.
  [[nodiscard]] bool hasSmallSendBuffer() const { return has("acks", "0") && seed % 7 != 0; }
  [[nodiscard]] bool usesNonBlockingCalls() const { return seed % 7 < 3; }
  [[nodiscard]] bool sendsFromTwoThreads() const { return seed % 3 == 0; }
  [[nodiscard]] bool closesWithoutFlush() const { return seed % 5 < 2; }
  [[nodiscard]] bool runsOnEventLoop() const { return seed % 3 == 1; }
  [[nodiscard]] bool napsAfterFirstRecord() const { return seed % 4 == 0; }
  [[nodiscard]] bool commitsWithShortTimeout() const { return seed % 2 == 0; }
};

/// Threading: value type.
struct Plan {
  std::uint64_t seed = 0;
  int brokers = 1;
  int partitions = 1;
  bool hasSessions = true;
  bool hasRacks = false;
  Millis brokersLearnWithin{20};
  Millis controllerNoticesWithin{300};
  std::uint32_t yieldOnceIn = 0;  ///< yield at one in this many lock acquisitions
  Millis minWriteTime{2000};      ///< writers write for at least this long
  /// If true, writers continue until the recovery deadline. Otherwise they stop as soon as everything works again.
  bool writesUntilDeadline = false;
  bool hasFloods = false;          ///< writers sometimes send hundreds of KB at once
  bool hasNodeFaults = false;      ///< see node_faults.h
  bool hasProcessors = false;      ///< they replace all other consumers
  bool hasDefaultMembers = false;  ///< see default_member.h
  bool isCooperative = false;      ///< the group's members keep their partitions during a rebalance
  std::size_t maxMessageBytes = kDefaultMaxMessageBytes;
  std::size_t maxRequestBytes = SIZE_MAX;  ///< socket.request.max.bytes
  Link::Distance distance = {};            ///< see long_link.h
  std::vector<App> apps = {};
  std::vector<Fault> faults = {};

  [[nodiscard]] bool has(FaultKind kind) const {
    for (const Fault& fault : faults) {
      if (fault.kind == kind) return true;
    }
    return false;
  }
  /// Returns the broker that the fault strikes, if it strikes only one.
  [[nodiscard]] int brokerOf(const Fault& fault) const {
    return 1 + static_cast<int>(fault.seed % static_cast<std::uint64_t>(brokers));
  }
  /// Returns true if the topic may reject a batch of this writer that has not grown. The producer then acts like
  /// Java's.
  [[nodiscard]] bool mayRejectSmallBatchOf(const App& writer) const;
  /// Returns true if a broker disappears permanently without closing its connections. Clients notice only by timing
  /// out.
  [[nodiscard]] bool hasSilentDeath() const;
  /// Returns true if the writer notices such a death only when its send buffer is full, which can be at any later time.
  [[nodiscard]] bool hidesDeadLeaderFrom(const App& writer) const {
    return hasSilentDeath() && writer.has("acks", "0");
  }
  /// Returns true if this writer's records may time out long after the faults end. They may be waiting for a dead
  /// leader, or for a partition that the recreated topic no longer has.
  [[nodiscard]] bool mayStrandRecordsOf(const App& writer) const;
  [[nodiscard]] bool mayRemovePartitions() const { return has(FaultKind::Recreate) && has(FaultKind::AddPartitions); }
  /// Returns true if the run has lasted at least `since` and no fault started or ended within the last `since`.
  [[nodiscard]] bool isQuiet(Millis now, Millis since) const;
  /// Returns when the last fault ends.
  [[nodiscard]] Millis faultFreeAt() const;
  /// Returns the time from which batches of batch.size get through. Only LowBandwidth may last longer.
  [[nodiscard]] Millis passableAt() const;
  /// Returns the longest time that a client needs to write or to read all backlogs.
  [[nodiscard]] Millis backlogTime() const;
  /// Returns the longest time from faultFreeAt() until every client works normally again.
  [[nodiscard]] Millis recovery() const;
  /// Returns the time after which nothing may fail.
  [[nodiscard]] Millis healthyAt() const { return std::max(minWriteTime, faultFreeAt() + recovery()); }
  /// Returns the extra time that a group may need to expire a dead member and rebalance.
  [[nodiscard]] Millis groupRecovery() const;
};

/// Threading: value type.
struct WorkloadSpec {
  std::string_view name = {};
  std::uint64_t weight = 0;
  bool isCooperative = false;
  void (*specialize)(Draw&, Plan&) = nullptr;  ///< changes the common plan; may be null
};

[[nodiscard]] std::span<const WorkloadSpec> workloadSpecs();

/// Each run has at most two common fault kinds, which finds more bugs than using all of them.
[[nodiscard]] Plan planOf(const WorkloadSpec& workload, std::uint64_t seed);

}  // namespace klamm::sim

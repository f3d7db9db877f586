#pragma once
// Replicates the partitions that one other broker leads.

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "base/lifetime.h"
#include "base/state_table.h"
#include "config/broker_config.h"
#include "replica/follower.h"
#include "replica/follower_session.h"
#include "replica/replica_manager.h"
#include "replication/peer_client.h"
#include "work/timer.h"

namespace klamm::broker {

/// Keeps one Fetch in flight for all partitions that follow this leader. Skips a partition while it backs off after an
/// error, and drops it when its leader epoch changes or it is deleted. Syncs truncations before the next Fetch,
/// and also the records that flush.messages requires.
///
/// Within a fetch session, it looks only at the partitions that the last response named, that were passed to add() or
/// review(), or that wait for a backoff or a throttle.
///
/// Threading: the loop.
class ReplicaFetcher {
 public:
  struct Options {
    std::int32_t brokerId;
    const std::int64_t& brokerEpoch;  ///< the epoch that this process was granted, or -1
    const config::BrokerConfig& config;
    net::Loop& loop;
    TimeSlicer& slicer;
    ReplicaManager& replicas;
    log::LogManager& logs;
    PeerClient& peers;
    log::Disk& disk;
    Log log;
  };
  enum class State : std::uint8_t { Idle, Fetching, Polling, Interrupted };
  ///     Idle                           -> Fetching     it builds a Fetch, or sends one that does not wait
  ///     Idle                           -> Polling      it sends a long poll
  ///     Polling                        -> Interrupted  a partition that the poll does not cover is due
  ///     Polling, Interrupted           -> Fetching     the response arrives
  ///     Fetching, Polling, Interrupted -> Idle         the Fetch is built, or has failed
  static constexpr StateTable<State, 4> kStates{
      "ReplicaFetcher",
      {{State::Idle, "Idle", {State::Fetching, State::Polling}},
       {State::Fetching, "Fetching", {State::Idle}},
       {State::Polling, "Polling", {State::Interrupted, State::Fetching, State::Idle}},
       {State::Interrupted, "Interrupted", {State::Fetching, State::Idle}}}};

  ReplicaFetcher(Options options, std::int32_t leader);

  void add(const Partition& partition);
  /// Checks before the next Fetch whether the partition still follows this leader, and whether it is in sync.
  void review(const Partition& partition) { session_.mark(keyOf(partition)); }

 private:
  using Key = FollowerSession::Key;
  struct PartitionFetchState {
    std::int32_t leaderEpoch = -1;
    TimePoint notBefore = {};
    int failures = 0;
    bool hasMatched = false;       ///< the log is known to be a prefix of this leader's
    bool mayMissDeletions = true;  ///< see follow()
  };
  /// A Fetch that is built in slices.
  struct RequestDraft {
    std::vector<Key> keys;        ///< the partitions to visit
    std::int32_t burstBytes = 0;  ///< remaining byte budget for throttled partitions
    std::size_t visited = 0;
    protocol::FetchRequest request = {};
  };

  [[nodiscard]] static Key keyOf(const Partition& partition) {
    return {partition.topicId(), partition.topicPartition().partition};
  }
  /// Returns null if the replica is no longer a follower in this epoch.
  [[nodiscard]] Partition* find(const Key& key, const PartitionFetchState& fetchState) const;
  void wake();
  void fetch();
  /// Adds the next few partitions that are due. Returns false once all have been visited.
  [[nodiscard]] bool addPartitions(RequestDraft& draft);
  /// Returns the replica, or drops the partition and returns null if it no longer follows this leader.
  [[nodiscard]] Partition* findOrDrop(const Key& key);
  /// Sends the draft, unless something must happen first.
  void finish(RequestDraft& draft);
  void send(protocol::FetchRequest request);
  /// Starts over with a new session.
  void resetSession();
  void onResponse(Result<protocol::FetchResponse> response);
  void apply(const Key& key, const protocol::FetchResponse::PartitionData& fetched);
  /// Saves a log start that has moved, and keeps the partition out of the next Fetch meanwhile.
  void saveLogStart(const Partition& partition, PartitionFetchState& fetchState);
  void logTruncation(const log::PartitionLog& log, std::int64_t committed);
  void syncTruncations();
  void noteTruncated(const Partition& partition);
  /// Flushes the partitions in unflushed_, then fetches.
  void flushLogs();
  [[nodiscard]] Duration backoff(int& failures) const;

  Options options_;
  std::int32_t leader_;
  std::map<Key, PartitionFetchState> partitions_;
  FollowerSession session_;
  TimePoint reviewAt_ = {};  ///< when all partitions are visited again
  /// The next Fetch starts after this partition. Only the first partition with records may get an oversized batch.
  Key firstServed_ = {};
  bool isServed_ = false;  ///< the current response has returned records for a partition
  std::map<const log::LogDirectory*, std::vector<std::string>> truncatedDirectories_;
  std::map<Key, TopicPartition> unflushed_;  ///< partitions whose fetch offset would confirm too many unsynced records
  TimePoint nextDue_ = TimePoint::max();     ///< earliest time at which a skipped partition is due
  State state_ = State::Idle;
  bool mayPoll_ = false;
  int failures_ = 0;
  Timer timer_;
  Lifetime lifetime_;
};

}  // namespace klamm::broker

#pragma once
// Fetch sessions (KIP-227): a client lists its partitions once and then receives only changes.

#include <cstdint>
#include <functional>
#include <limits>
#include <map>
#include <memory>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/random.h"
#include "base/uuid.h"
#include "protocol/01_fetch.h"

namespace klamm::broker {

class Partition;

/// Returns the epoch of the request that follows an incremental fetch with `epoch`.
[[nodiscard]] constexpr std::int32_t nextSessionEpoch(std::int32_t epoch) noexcept {
  return epoch == std::numeric_limits<std::int32_t>::max() ? 1 : epoch + 1;
}

/// Identifies a partition in a fetch: by topic id since version 13, by name before that.
struct SessionPartitionKey {
  Uuid topicId = {};
  std::string topic = {};
  std::int32_t partition = 0;
  friend bool operator==(const SessionPartitionKey&, const SessionPartitionKey&) = default;
};

struct SessionPartitionKeyHash {
  std::size_t operator()(const SessionPartitionKey& key) const noexcept;
};

/// A follower sends this value if it does not need to learn a new high watermark immediately.
inline constexpr std::int64_t kAnyHighWatermark = std::numeric_limits<std::int64_t>::max();

struct SessionPartition {
  SessionPartitionKey key = {};
  std::int64_t fetchOffset = 0;
  std::int32_t maxBytes = 0;
  std::int32_t currentLeaderEpoch = -1;
  std::int32_t lastFetchedEpoch = -1;
  std::int64_t logStartOffset = -1;                ///< sent only by followers
  std::int64_t highWatermark = kAnyHighWatermark;  ///< sent only by followers
  std::int64_t sentHighWatermark = -1;             ///< the last value sent to the client
  std::int64_t sentLogStartOffset = -1;
};

/// The parts of a read result that decide whether the response includes the partition.
struct PartitionOutcome {
  std::int64_t highWatermark = -1;
  std::int64_t logStartOffset = -1;
  bool hasRecords = false;
  bool failed = false;  ///< any error code
  bool diverging = false;
  bool redirects = false;  ///< names a preferred read replica
};

/// The properties of a request that affect what a read at the log end returns.
struct SessionReader {
  std::int16_t version = 0;
  std::int32_t replicaId = -1;
  std::int64_t replicaEpoch = -1;
  bool isOtherProcess = false;
  bool hasNearerBrokers = false;
  friend bool operator==(const SessionReader&, const SessionReader&) = default;
};

/// A partition that is no longer idle in a session.
struct WokenPartition {
  Partition& replica;
  const SessionPartition& position;
  std::int32_t sessionId;
  std::int32_t replicaId;
  TimePoint lastFetch;  ///< the arrival of the last fetch that skipped it
};

/// One fetch in progress.
struct FetchContext {
  enum class Kind { Failed, Sessionless, Full, Incremental };
  Kind kind = Kind::Sessionless;
  ErrorCode error = ErrorCode::None;
  std::int32_t sessionId = 0;
  std::int32_t sessionEpoch = 0;  ///< the session must still have this epoch when the response is built
  bool usesTopicIds = false;
  bool isFollower = false;
  bool hasIdle = false;                           ///< the session has more partitions than `partitions`
  std::vector<SessionPartition> partitions = {};  ///< the partitions to read, in order
};

/// The session fields of a response.
struct SessionOutcome {
  ErrorCode error = ErrorCode::None;
  std::int32_t sessionId = 0;
};

/// The sessions of a broker, at most `slots` of them.
///
///     request (id, epoch)     meaning
///     0, 0                    full; creates a session if there is room        -> response with id 4711
///     4711, 1                 incremental: lists only the changes since the previous request
///     4711, 2 ... 2^31-1, 1   and so on
///     4711, 0                 full again; closes the old session
///     4711, -1                full, closes the session and creates no new one
///     0, -1                   full without a session
///
/// An incremental fetch reads only the active partitions, so its cost does not depend on the idle ones.
///
///     active --setIdle()--> idle --wake(), a request lists it, another reader, or kRereadInterval--> active
///
/// A full cache evicts a session that has been idle for two minutes. Failing that, a larger fetch replaces a smaller
/// session that has been in use for over two minutes. A follower outranks any consumer, and need not wait to replace
/// one. Otherwise the fetch gets no session (id 0), which clients accept.
/// Threading: the loop.
class FetchSessions {
 public:
  /// Fetches with more partitions than this are rejected. No broker holds that many.
  static constexpr std::size_t kMaxFetchPartitions = 50'000;
  /// A larger fetch gets no session, because finding the changes takes longer than sending everything again.
  static constexpr std::size_t kMaxSessionPartitions = 20'000;

  /// Idle partitions are read this often anyway. A change without a wake() is then late, but not lost.
  static constexpr Duration kRereadInterval = std::chrono::seconds(10);

  /// Called whenever a partition stops being idle, also if it leaves its session. Must not call FetchSessions.
  using OnWoken = std::function<void(const WokenPartition&)>;

  FetchSessions(std::size_t slots, Random& random, OnWoken onWoken = {})
      : slots_(slots), random_(random), onWoken_(std::move(onWoken)) {}

  /// Reads the request's session fields and partitions.
  [[nodiscard]] FetchContext begin(const protocol::FetchRequest& request, bool usesTopicIds, TimePoint now,
                                   const SessionReader& reader = {});
  /// Creates a session for a full fetch, or validates the session of an incremental fetch. On success, call report()
  /// for each partition before any other call.
  [[nodiscard]] SessionOutcome finish(FetchContext& context, TimePoint now);
  /// Remembers a partition's result, and returns whether the response must include it.
  [[nodiscard]] bool report(const FetchContext& context, const SessionPartitionKey& key,
                            const PartitionOutcome& result);
  /// Leaves a reported partition out of the session's next fetches. Has no effect unless the fetch is incremental.
  /// Call wake() before `replica` is destroyed.
  void setIdle(const FetchContext& context, const SessionPartitionKey& key, Partition& replica);
  /// Makes a partition active in all sessions.
  void wake(const Partition& replica);

  /// Returns the partitions of a session, including the idle ones. An unknown session has none.
  [[nodiscard]] std::vector<SessionPartitionKey> keysOf(std::int32_t id) const {
    std::vector<SessionPartitionKey> keys;
    if (const auto session = sessions_.find(id); session != sessions_.end())
      for (const auto& entry : session->second->entries) keys.push_back(entry.first);
    return keys;
  }
  [[nodiscard]] std::size_t size() const noexcept { return sessions_.size(); }

 private:
  struct Entry {
    SessionPartition position = {};
    /// The place in the read order. A partition that returns records moves to the end, so that none starves.
    std::uint64_t turn = 0;
    Partition* idleReplica = nullptr;  ///< null while it is active
  };
  struct Session {
    std::int32_t id = 0;
    std::int32_t epoch = 1;
    bool usesTopicIds = false;
    bool isFollower = false;
    SessionReader reader = {};
    TimePoint created = {};
    TimePoint lastUsed = {};
    TimePoint rereadAt = {};
    std::uint64_t lastTurn = 0;
    std::unordered_map<SessionPartitionKey, Entry, SessionPartitionKeyHash> entries = {};
    std::map<std::uint64_t, Entry*> active = {};  ///< by turn
    void moveToEnd(Entry& entry);
  };
  [[nodiscard]] FetchContext beginIncremental(const protocol::FetchRequest& request, bool usesTopicIds, TimePoint now,
                                              const SessionReader& reader);
  [[nodiscard]] std::int32_t create(const FetchContext& context, TimePoint now);
  [[nodiscard]] bool makeRoom(const FetchContext& context, TimePoint now);
  void close(std::int32_t id);
  void put(Session& session, const SessionPartition& position);
  void forget(Session& session, const SessionPartitionKey& key);
  void wake(Session& session, Entry& entry);
  void wakeAll(Session& session);

  std::size_t slots_;
  Random& random_;
  OnWoken onWoken_;
  std::unordered_map<std::int32_t, std::unique_ptr<Session>> sessions_;
  /// The idle entries, by replica and session id.
  std::unordered_map<const Partition*, std::map<std::int32_t, Entry*>> idle_;
};

}  // namespace klamm::broker

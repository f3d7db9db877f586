#pragma once
// Fetch sessions (KIP-227): a client lists its partitions once and then receives only changes.

#include <cstdint>
#include <functional>
#include <limits>
#include <list>
#include <memory>
#include <string>
#include <unordered_map>
#include <vector>

#include "base/clock.h"
#include "base/random.h"
#include "base/uuid.h"
#include "protocol/01_fetch.h"

namespace klamm::broker {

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

/// One fetch in progress.
struct FetchContext {
  enum class Kind { Failed, Sessionless, Full, Incremental };
  Kind kind = Kind::Sessionless;
  ErrorCode error = ErrorCode::None;
  std::int32_t sessionId = 0;
  std::int32_t sessionEpoch = 0;  ///< the session must still have this epoch when the response is built
  bool usesTopicIds = false;
  std::vector<SessionPartition> partitions = {};  ///< all partitions to read, in order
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
/// A full cache evicts a session that has been idle for two minutes. Failing that, a larger fetch replaces a smaller
/// session that has been in use for over two minutes. Otherwise the fetch gets no session (id 0), which clients accept.
/// Threading: the loop.
class FetchSessions {
 public:
  /// Fetches with more partitions than this are rejected. No broker holds that many.
  static constexpr std::size_t kMaxFetchPartitions = 50'000;
  /// A larger fetch gets no session, because finding the changes takes longer than sending everything again.
  static constexpr std::size_t kMaxSessionPartitions = 20'000;

  FetchSessions(std::size_t slots, Random& random) : slots_(slots), random_(random) {}

  void setSlots(std::size_t slots) noexcept { slots_ = slots; }
  /// Reads the request's session fields and partitions.
  [[nodiscard]] FetchContext begin(const protocol::FetchRequest& request, bool usesTopicIds, TimePoint now);
  /// Creates a session for a full fetch, or validates the session of an incremental fetch. On success, call report()
  /// for each partition before any other call.
  [[nodiscard]] SessionOutcome finish(FetchContext& context, TimePoint now);
  /// Remembers a partition's result, and returns whether the response must include it.
  [[nodiscard]] bool report(const FetchContext& context, const SessionPartitionKey& key,
                            const PartitionOutcome& result);

  [[nodiscard]] std::size_t size() const noexcept { return sessions_.size(); }
  [[nodiscard]] std::size_t partitionCount() const noexcept;

 private:
  struct Session {
    std::int32_t id = 0;
    std::int32_t epoch = 1;
    bool usesTopicIds = false;
    TimePoint created = {};
    TimePoint lastUsed = {};
    /// A partition that returns records moves to the end, so that every partition gets its turn.
    std::list<SessionPartition> order = {};
    std::unordered_map<SessionPartitionKey, std::list<SessionPartition>::iterator, SessionPartitionKeyHash> byKey = {};
    void put(const SessionPartition& partition);
    void forget(const SessionPartitionKey& key);
  };
  [[nodiscard]] FetchContext beginIncremental(const protocol::FetchRequest& request, bool usesTopicIds, TimePoint now);
  [[nodiscard]] std::int32_t create(const FetchContext& context, TimePoint now);
  [[nodiscard]] bool makeRoom(std::size_t newSize, TimePoint now);

  std::size_t slots_;
  Random& random_;
  std::unordered_map<std::int32_t, std::unique_ptr<Session>> sessions_;
};

}  // namespace klamm::broker

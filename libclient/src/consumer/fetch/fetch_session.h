#pragma once
// Incremental fetch sessions (KIP-227): decides which partitions the next Fetch must list.

#include <klamm/record.h>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "base/uuid.h"
#include "protocol/01_fetch.h"

namespace klamm::consumer {

/// The fetch parameters for one partition.
struct FetchTarget {
  Uuid topicId = {};
  std::int64_t offset = 0;
  std::int32_t maxBytes = 0;
  std::int32_t leaderEpoch = -1;
  friend bool operator==(const FetchTarget&, const FetchTarget&) = default;
};

/// A partition in a request, with what is needed to apply the response.
struct RequestedPartition {
  std::shared_ptr<const TopicPartition> name = {};
  FetchTarget target = {};
  std::uint64_t incarnation = 0;
  bool fromReplica = false;
  bool isPredicted = false;  ///< the offset was predicted from a partial response
  friend bool operator==(const RequestedPartition&, const RequestedPartition&) = default;
};

/// The client's side of the fetch session with one broker.
///
///     epoch 0: a full request that asks for a session --id n--> epoch 1, 2, 3 ...: only what changed is named
///        ^                                                          |
///        +--- error 70 (id 0), error 71 or 106, lost connection (old id: closes it), id 0 in an answer
///
/// want() and drop() affect the next request, and may be called while one is in flight. An incremental request and its
/// response take time only for the partitions that they name.
///
/// Threading: one thread.
class FetchSession {
 public:
  FetchSession() = default;
  FetchSession(FetchSession&&) = default;
  FetchSession& operator=(FetchSession&&) = default;

  /// Adds or updates a partition for all later requests. Returns true if the last request had the same incarnation.
  bool want(RequestedPartition partition);
  void drop(const TopicPartition& partition);
  void dropAll();
  /// Returns null unless the next request will have this partition.
  [[nodiscard]] const RequestedPartition* wanted(const TopicPartition& partition) const;
  [[nodiscard]] std::size_t wantedCount() const noexcept { return wantedCount_; }

  /// Fills in the session fields, partitions and forgotten partitions of the next request.
  void fill(protocol::FetchRequest& request);
  /// Returns true if every partition has a topic id, which versions 13 and later require.
  [[nodiscard]] bool usesTopicIds() const noexcept { return usesTopicIds_; }
  /// Processes a response. Returns false if it must be discarded because of an error or an unrequested partition.
  [[nodiscard]] bool onResponse(const protocol::FetchResponse& response);
  /// Advances the epoch when a response starts to arrive, so the next request can be sent. Do not also call
  /// onResponse() for that response. Returns false if there is no such session.
  [[nodiscard]] bool onPreview(std::int32_t sessionId) noexcept;
  /// Returns true if the last request listed every partition, as a session's first request does.
  [[nodiscard]] bool isFull() const noexcept { return full_; }
  /// Records that the response was lost.
  void onFailed() noexcept { epoch_ = 0; }
  /// Finds a partition of the last request by its topic's name, or by the id if the name is empty. Returns null if the
  /// request did not have it.
  [[nodiscard]] const RequestedPartition* find(std::string_view topic, const Uuid& topicId,
                                               std::int32_t partition) const;
  [[nodiscard]] std::int32_t id() const noexcept { return id_; }
  [[nodiscard]] std::int32_t epoch() const noexcept { return epoch_; }

 private:
  struct Key {
    std::string_view topic;
    std::int32_t partition;
    friend bool operator==(const Key&, const Key&) = default;
  };
  struct KeyHash {
    std::size_t operator()(const Key& key) const noexcept {
      return std::hash<std::string_view>()(key.topic) + static_cast<std::size_t>(key.partition);
    }
  };
  struct Entry {
    std::shared_ptr<const TopicPartition> name = {};  ///< owns the text of the key
    std::optional<RequestedPartition> wanted = {};
    std::optional<RequestedPartition> sent = {};  ///< in the last request
    std::uint64_t turn = 0;                       ///< a full request lists the lowest first
    bool isChanged = false;                       ///< it is in changed_
  };
  struct Topic {
    std::string name = {};
    std::size_t partitions = 0;
  };

  void setWanted(Entry& entry, std::optional<RequestedPartition> wanted);
  void noteChanged(Entry& entry);
  /// Records that the request has the wanted state. May erase the entry.
  void noteSent(Entry& entry);
  bool knowsAll(const protocol::FetchResponse& response) const;
  void advanceEpoch() noexcept;
  void moveServedToEnd(const protocol::FetchResponse& response);

  std::int32_t id_ = 0;
  std::int32_t epoch_ = 0;
  bool usesTopicIds_ = false;
  bool full_ = true;
  std::uint64_t lastTurn_ = 0;
  std::unordered_map<Key, Entry, KeyHash> entries_;
  std::vector<Entry*> changed_;  ///< since the last request
  std::size_t wantedCount_ = 0;
  std::size_t wantedWithoutId_ = 0;
  std::map<Uuid, Topic> sentTopics_;
};

}  // namespace klamm::consumer

#pragma once
// Incremental fetch sessions (KIP-227): decides which partitions the next Fetch must list.

#include <klamm/record.h>

#include <cstdint>
#include <map>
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
using FetchTargets = std::map<TopicPartition, FetchTarget>;

/// The client's side of the fetch session with one broker.
///
///     epoch 0: a full request that asks for a session --id n--> epoch 1, 2, 3 ...: only what changed is named
///        ^                                                          |
///        +--- error 70 (id 0), error 71 or 106, lost connection (old id: closes it), id 0 in an answer
///
/// Threading: one thread.
class FetchSession {
 public:
  /// Fills in the session fields, partitions and forgotten partitions of the next request.
  void fill(protocol::FetchRequest& request, const FetchTargets& wanted);
  /// Returns true if every partition has a topic id, which versions 13 and later require.
  [[nodiscard]] bool usesTopicIds() const noexcept { return usesTopicIds_; }
  /// Processes a response. Returns false if it must be discarded because of an error or an unrequested partition.
  [[nodiscard]] bool onResponse(const protocol::FetchResponse& response);
  /// Advances the epoch when a response starts to arrive, so the next request can be sent. Do not also call
  /// onResponse() for that response. Returns false if there is no such session.
  [[nodiscard]] bool begun(std::int32_t sessionId) noexcept;
  /// Returns true if the last request listed every partition, as a session's first request does.
  [[nodiscard]] bool isFull() const noexcept { return full_; }
  /// Records that the response was lost.
  void failed() noexcept { epoch_ = 0; }
  /// Returns the broker's view of the session as of the last request.
  [[nodiscard]] const FetchTargets& targets() const noexcept { return session_; }
  /// Finds a response's partition by topic id or name. Returns null if it is not in the session.
  [[nodiscard]] const TopicPartition* find(const std::string& topic, const Uuid& topicId, std::int32_t partition) const;
  [[nodiscard]] std::int32_t id() const noexcept { return id_; }
  [[nodiscard]] std::int32_t epoch() const noexcept { return epoch_; }

 private:
  bool knowsAll(const protocol::FetchResponse& response) const;
  void countUp() noexcept;
  void noteLastRead(const protocol::FetchResponse& response);

  std::int32_t id_ = 0;
  std::int32_t epoch_ = 0;
  bool usesTopicIds_ = false;
  bool full_ = true;
  TopicPartition lastRead_;  ///< the last partition that had records in the answer to a full request
  FetchTargets session_;
  std::map<Uuid, std::string> namesById_;
};

}  // namespace klamm::consumer

#pragma once
// Serves a Fetch request: looks up its session, reads the partitions and selects the ones to return.

#include <functional>
#include <memory>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "image/cluster_image.h"
#include "replica/fetch_session.h"
#include "replica/replica_manager.h"

namespace klamm::broker {

/// A request, and what its handler knows about the sender.
struct FetchCall {
  const protocol::FetchRequest& request;  ///< used only until fetch() returns
  std::int16_t version = 0;
  FetchParams params = {};
  std::shared_ptr<const image::ClusterImage> image = {};
  std::function<bool(std::string_view topic)> mayRead = {};
  /// Called if the fetch does not finish at once, with the id for ReplicaManager::endWait().
  std::function<void(Purgatory::Id)> onWaiting = {};
  bool isThrottled = false;  ///< reads nothing, but keeps an existing session
};

struct FetchResult {
  SessionOutcome session = {};
  std::vector<FetchedPartition> partitions = {};  ///< the partitions in the response, in order
};

/// Expands the session, resolves the topics, reads or waits, and leaves out what the client already knows.
///
/// A session does not read a partition whose reader has reached the end, until the ReplicaManager reports a change. The
/// partition then joins the session's waiting fetch, if there is one.
/// Threading: the loop.
class FetchService {
 public:
  using Done = InlineFunction<void(FetchResult), 64>;

  FetchService(ReplicaManager& replicas, std::size_t sessionSlots, net::Loop& loop, TimeSlicer& slicer, Random& random);
  ~FetchService();
  FetchService(const FetchService&) = delete;
  FetchService& operator=(const FetchService&) = delete;

  /// Calls `done` once, possibly before it returns.
  void fetch(FetchCall call, Done done);
  [[nodiscard]] const FetchSessions& sessions() const noexcept { return sessions_; }

 private:
  struct PendingFetch;
  void read(const std::shared_ptr<PendingFetch>& pending);
  [[nodiscard]] FetchResult finish(PendingFetch& pending, std::vector<FetchedPartition> partitions);
  void onWoken(const WokenPartition& woken);

  ReplicaManager& replicas_;
  net::Loop& loop_;
  TimeSlicer& slicer_;
  FetchSessions sessions_;
  /// The unfinished fetch of each session that has idle partitions.
  std::unordered_map<std::int32_t, std::weak_ptr<PendingFetch>> pendingFetches_;
};

}  // namespace klamm::broker

#pragma once
// Sends requests to the share coordinators.

#include <map>
#include <vector>

#include "share/environment.h"

namespace klamm::broker::share {

/// Returns the partition of __share_group_state that has a share partition's state, or -1 if there is no such topic.
[[nodiscard]] std::int32_t statePartitionOf(const ShareKey& key, const image::ClusterImage& image);

/// Collects one kind of request. Each broker gets one message per group, and this broker's coordinator a direct call.
/// Threading: the loop.
template <class Request>
class StateRequestQueue {
 public:
  using Data = typename Request::PartitionData;
  using Outcome = coordinator::StateResult<Request>;
  using Done = std::function<void(const Outcome&)>;

  StateRequestQueue(const Environment& environment, coordinator::ShareCoordinator& local)
      : environment_(environment), local_(local) {}

  /// Calls `done` once, after this call has returned. Retries for ten seconds, and then reports
  /// CoordinatorNotAvailable.
  void send(const ShareKey& key, Data data, Done done);

 private:
  struct Call {
    ShareKey key;
    Data data;
    Done done;
    TimePoint deadline;
  };
  using Response = typename Request::Response;
  using Calls = std::vector<std::shared_ptr<Call>>;

  /// Sends the calls that are due, for at most one turn of the loop.
  void flush();
  void sendTo(std::int32_t broker, const Calls& calls);
  void onResponse(const Calls& calls, const Response& response);
  /// Passes the outcome on, or queues the call again.
  void finish(const std::shared_ptr<Call>& call, const Outcome& outcome);

  const Environment& environment_;
  coordinator::ShareCoordinator& local_;
  std::multimap<TimePoint, std::shared_ptr<Call>> queued_;  ///< by the time of the next attempt
  Deferred flusher_{environment_.loop, [this] { flush(); }};
  Lifetime lifetime_;
};

/// Threading: the loop.
struct Persister {
  const Environment& environment;
  coordinator::ShareCoordinator& local;
  StateRequestQueue<coordinator::InitializeState> initializations{environment, local};
  StateRequestQueue<coordinator::ReadState> reads{environment, local};
  StateRequestQueue<coordinator::WriteState> writes{environment, local};
  StateRequestQueue<coordinator::DeleteState> deletions{environment, local};
  StateRequestQueue<coordinator::SummarizeState> summaries{environment, local};
};

}  // namespace klamm::broker::share

#pragma once
// The state shared by a consumer's application thread and I/O thread.

#include <klamm/detail/consumer_backend.h>

#include <algorithm>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include "base/mutex.h"
#include "base/result.h"
#include "consumer/common/consumer_metrics.h"
#include "consumer/common/shared_signals.h"
#include "consumer/fetch/fetcher.h"
#include "consumer/group/membership.h"
#include "consumer/subscription/subscription_state.h"

namespace klamm::consumer {

/// A commit whose callback is due on the application's thread.
struct CompletedCommit {
  CommitCallback callback = {};
  OffsetMap offsets = {};
  Error error = {};
};

/// An error for poll() to throw. An error about a partition's position is dropped if the position has jumped since,
/// e.g. because of a seek between two polls.
struct RaisedError {
  Error error = {};
  std::optional<TopicPartition> partition = {};
  std::uint64_t incarnation = 0;
};

/// The mutex guards positions and buffered records. All other data passes through two queues: tasks to the I/O thread
/// (Loop::post) and events to the application.
///
/// Threading: either thread. wakeup() may be called from any thread or a signal handler.
struct ConsumerShared : SharedSignals {
  ConsumerShared(ResetPolicy reset, const Clock& clock, client::MetricsWindow window = {})
      : SharedSignals(clock), subscriptions(reset), metrics{window} {}

  SubscriptionState subscriptions KLAMM_GUARDED_BY(mutex);
  FetchBuffer fetched KLAMM_GUARDED_BY(mutex);
  std::deque<GroupEvent> groupEvents KLAMM_GUARDED_BY(mutex);
  std::deque<CompletedCommit> completedCommits KLAMM_GUARDED_BY(mutex);
  std::deque<RaisedError> errors KLAMM_GUARDED_BY(mutex);
  ConsumerGroupMetadata groupMetadata KLAMM_GUARDED_BY(mutex);
  bool isRebalancing KLAMM_GUARDED_BY(mutex) = false;  ///< see Membership::rebalancing()
  bool fetcherHeld KLAMM_GUARDED_BY(mutex) = false;    ///< the fetcher is waiting for the application to take records
  bool memberAwaitsPoll KLAMM_GUARDED_BY(mutex) = false;  ///< see Membership::awaitsPoll()
  bool autoCommitFailed KLAMM_GUARDED_BY(mutex) = false;  ///< set after a transient failure
  /// When the last request was sent that the coordinator accepted as a sign of life.
  BootTime sessionRenewedAt KLAMM_GUARDED_BY(mutex) = BootTime::min();
  bool holdsForTransactions KLAMM_GUARDED_BY(mutex) = false;  ///< see ConsumerBackend::holdForTransactions()
  std::size_t commitsInFlight KLAMM_GUARDED_BY(mutex) = 0;
  std::uint64_t departures KLAMM_GUARDED_BY(mutex) = 0;  ///< number of subscriptions that the application has ended
  ConsumerMetrics metrics KLAMM_GUARDED_BY(mutex);

  /// Returns true if partitions were lost and poll() has not reported it yet.
  [[nodiscard]] bool lossIsUnreported() const KLAMM_REQUIRES(mutex) {
    return std::any_of(groupEvents.begin(), groupEvents.end(),
                       [](const GroupEvent& event) { return event.kind == GroupEvent::Kind::Lose; });
  }
  /// Returns true if a transaction should not begin, because the group may refuse the application's generation.
  [[nodiscard]] bool holdsForRejoin() const KLAMM_REQUIRES(mutex) {
    return holdsForTransactions && (isRebalancing || !groupEvents.empty());
  }
  /// Queues an error for poll() to throw. Ignores duplicates of a queued error.
  void raise(Error error) KLAMM_REQUIRES(mutex) { raise(RaisedError{.error = std::move(error)}); }
  void raise(RaisedError raised) KLAMM_REQUIRES(mutex) {
    for (const RaisedError& known : errors) {
      if (known.error.code() == raised.error.code() && known.error.context() == raised.error.context() &&
          known.incarnation == raised.incarnation)
        return;
    }
    errors.push_back(std::move(raised));
    notify();
  }
  /// Removes and returns the oldest error that still applies, if any. As in Java, one error names all the partitions or
  /// topics that have the same problem.
  [[nodiscard]] Error takeError() KLAMM_REQUIRES(mutex);
};

/// The result of something the application waits for.
/// Threading: guarded by ConsumerShared::mutex.
template <class T>
struct AwaitedResult {
  std::optional<Result<T>> result = {};
};

}  // namespace klamm::consumer

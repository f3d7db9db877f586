#pragma once
// A leader's view of its followers. Pure: no log, socket or clock.

#include <cstdint>
#include <optional>
#include <vector>

#include "base/clock.h"
#include "base/state_table.h"

namespace klamm::broker {

/// The state that a follower reports in one fetch. Threading: value type.
struct FollowerFetch {
  std::int32_t broker = -1;
  std::int64_t brokerEpoch = -1;
  bool mayJoin = false;      ///< the metadata shows the broker as live in this epoch
  std::int64_t offset = -1;  ///< the follower has all records below this offset
  TimePoint time = {};
  std::int64_t logStartOffset = -1;
};

enum class FollowerState : std::uint8_t {
  Lagging,
  /// Nearly caught up. The high watermark waits for this follower so it can catch up even on a busy partition.
  CatchingUp,
  Proposed,
  InSync
};

/// A follower that leaves the ISR is forgotten, and starts again as Lagging.
///
///     Lagging                       -> CatchingUp  it has all that the leader had at its previous fetch
///     Lagging, CatchingUp           -> Proposed    it has all committed records
///     CatchingUp, Proposed          -> Lagging     it lags, is stuck or fenced, or the ISR was left unchanged
///     Lagging, CatchingUp, Proposed -> InSync      the metadata lists it in the ISR
inline constexpr StateTable<FollowerState, 4> kFollowerStates(
    "Follower",
    {{FollowerState::Lagging, "Lagging", {FollowerState::CatchingUp, FollowerState::Proposed, FollowerState::InSync}},
     {FollowerState::CatchingUp,
      "CatchingUp",
      {FollowerState::Lagging, FollowerState::Proposed, FollowerState::InSync}},
     {FollowerState::Proposed, "Proposed", {FollowerState::Lagging, FollowerState::InSync}},
     {FollowerState::InSync, "InSync", {}}});

/// Decides how far the high watermark may go, and which in-sync replicas (ISR) to propose to the controller.
///
///     committed --a follower lags or has caught up--> proposed --new partition epoch in the metadata--> committed
///                                                        +--rejected--> the committed ISR is proposed again
///
/// The controller may have accepted a proposal whose response was lost, or may still accept a delayed copy. So the high
/// watermark waits for the committed and the proposed replicas until the partition epoch changes.
///
/// Threading: one thread.
class InSyncReplicas {
 public:
  struct Member {
    std::int32_t broker = -1;
    std::int64_t brokerEpoch = -1;  ///< -1: any
  };

  explicit InSyncReplicas(std::int32_t leader) noexcept : leader_(leader) {}

  /// Sets the replicas and the ISR for a new partition epoch.
  void assign(const std::vector<std::int32_t>& replicas, const std::vector<std::int32_t>& isr, TimePoint now);
  /// Records a fetch. Returns true if it triggers an ISR proposal because the follower has reached `requiredEnd`.
  [[nodiscard]] bool onFetch(const FollowerFetch& fetch, std::int64_t leaderEnd, std::int64_t requiredEnd);
  /// Records that a follower is fetching, even if its offset is out of range.
  void noteActive(std::int32_t broker, TimePoint now) noexcept;
  /// Records that a follower was still at the log end, `offset`, in a fetch at `time` that skipped this partition.
  void onSkippedFetch(std::int32_t broker, std::int64_t offset, TimePoint time) noexcept;
  /// Proposes to drop the followers that have lagged for longer than `maxLag`. Returns false if there are none.
  /// The high watermark also stops waiting for followers outside the ISR that have lagged that long, or are fenced.
  [[nodiscard]] bool dropLagging(std::int64_t leaderEnd, TimePoint now, Duration maxLag,
                                 const std::vector<std::int32_t>& liveBrokers);
  /// Call when the controller rejects the proposal.
  void onRejected();
  /// Call when the controller accepts a proposal that changes nothing, so there is no new partition epoch.
  void onUnchanged();

  [[nodiscard]] const std::optional<std::vector<Member>>& proposal() const noexcept { return proposal_; }
  /// Returns the lowest end offset among the replicas that the high watermark waits for.
  [[nodiscard]] std::int64_t replicatedEnd(std::int64_t leaderEnd) const noexcept;
  /// Returns true if `broker` is an in-sync follower whose last fetch was at `offset`.
  [[nodiscard]] bool isInSyncAt(std::int32_t broker, std::int64_t offset) const noexcept;
  /// Returns true if an in-sync follower has fetched after `time`.
  [[nodiscard]] bool hasFetchedAfter(TimePoint time) const noexcept;
  /// Returns the offset of a follower's last fetch, or -1 if it has not fetched from this leader.
  [[nodiscard]] std::int64_t fetchOffsetOf(std::int32_t broker) const noexcept;
  /// Returns the lowest log start offset among the ISR and the followers that have fetched in the last 3 seconds. If
  /// DeleteRecords did not wait for the latter, a series of calls could keep them from ever catching up.
  [[nodiscard]] std::int64_t lowWatermark(std::int64_t leaderStart) const noexcept;
  /// Returns the in-sync follower among `brokers` that has `offset` and is furthest ahead, or -1.
  [[nodiscard]] std::int32_t readReplica(const std::vector<std::int32_t>& brokers, std::int64_t offset) const;

 private:
  using State = FollowerState;
  struct Follower {
    FollowerFetch last = {};
    State state = State::Lagging;
    std::int64_t leaderEndAtLastFetch = INT64_MAX;
    TimePoint caughtUpAt = {};
    std::optional<TimePoint> activeAt = {};  ///< of its last fetch; dropLagging() clears an old one
  };
  [[nodiscard]] std::vector<Member> committed() const;

  std::int32_t leader_;
  std::vector<Follower> followers_;
  std::optional<std::vector<Member>> proposal_;
};

}  // namespace klamm::broker

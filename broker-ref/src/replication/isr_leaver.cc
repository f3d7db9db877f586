#include "replication/isr_leaver.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "controller/partition_change.h"

namespace klamm::broker {
namespace {

constexpr Millis kLeaveRetryDelay{250};
constexpr Millis kHandoverRetryDelay{30'000};
constexpr Millis kRecentFetch{1000};
/// Long enough for the controller to fence a dead follower, given the default broker.session.timeout.ms.
constexpr Millis kForceHandoverAfter{12'000};

}  // namespace

void IsrLeaver::add(const PartitionAssignment& assignment, const log::LogConfig& config) {
  const Key key{assignment.topicId, assignment.partition.partition};
  // A leader whose log is offline serves neither consumers nor the followers that could refill the ISR.
  const int needed = assignment.leader == context_.brokerId && isOffline(key) ? 1 : config.minInSyncReplicas;
  if (std::ssize(assignment.isr) <= needed || !image::contains(assignment.isr, context_.brokerId)) return;
  if (assignment.leader == context_.brokerId && !mayHandOver(key, assignment)) return;
  leaving_[key] = assignment;
  if (!isLeaving_ && !leaveTimer_.isSet()) leaveTimer_.setAfter({});
}

bool IsrLeaver::isOffline(const Key& key) const {
  const Partition* partition = context_.replicas.find(key.topicId, key.partition);
  return partition == nullptr || partition->log().failure();
}

/// Allows a handover in only one leader epoch, so that leadership does not keep rotating when all disks are full. If
/// only one follower is in sync, it must have fetched recently.
bool IsrLeaver::mayHandOver(const Key& key, const PartitionAssignment& assignment) {
  const TimePoint now = context_.loop.now();
  const Handover& first = recentHandovers_.try_emplace(key, Handover{assignment.leaderEpoch, now}).first->second;
  if (first.leaderEpoch != assignment.leaderEpoch) return false;
  if (assignment.isr.size() > 2) return true;
  // An offline log serves no fetches, so the follower cannot prove that it is alive. Fall back to a timeout.
  if (isOffline(key)) return now - first.time >= kForceHandoverAfter;
  Partition* partition = context_.replicas.find(key.topicId, key.partition);
  return partition->inSync().hasFetchedAfter(std::max<TimePoint>(first.time, now - kRecentFetch));
}

/// The controller rejects an entry if the partition has changed in the meantime. The next failed write then triggers a
/// new request.
void IsrLeaver::leaveIsrs() {
  KLAMM_CHECK(!isLeaving_);
  if (leaving_.empty()) return;
  if (context_.brokerEpoch < 0) {
    leaveTimer_.setAfter(kLeaveRetryDelay);
    return;
  }
  protocol::AlterPartitionRequest request{context_.brokerId, context_.brokerEpoch};
  std::map<Key, PartitionAssignment> sent;
  while (!leaving_.empty() && sent.size() < kProposalsPerRequest) {
    auto& proposal = addProposal(request, leaving_.begin()->second);
    for (const std::int32_t other : controller::without(leaving_.begin()->second.isr, {context_.brokerId}))
      proposal.newIsrWithEpochs.push_back({other, -1});
    sent.insert(leaving_.extract(leaving_.begin()));
  }
  isLeaving_ = true;
  context_.controller.alterPartition(std::move(request),
                                     lifetime_.guard([this, sent = std::move(sent)](const auto& response) {
                                       if (response.errorCode != ErrorCode::None)
                                         leaving_.insert(sent.begin(), sent.end());
                                       isLeaving_ = false;
                                       leaveTimer_.setAfter(kLeaveRetryDelay);
                                     }));
}

void IsrLeaver::expireHandovers() {
  const TimePoint expired = context_.loop.now() - kHandoverRetryDelay;
  std::erase_if(recentHandovers_, [expired](const auto& entry) { return entry.second.time < expired; });
}

}  // namespace klamm::broker

#include "replica/in_sync_replicas.h"

#include <algorithm>
#include <utility>

#include "image/cluster_image.h"

namespace klamm::broker {
namespace {

/// How long DeleteRecords waits for the next fetch of a follower outside the ISR.
constexpr Millis kActiveWindow{3'000};

}  // namespace

using image::contains;

void InSyncReplicas::assign(const std::vector<std::int32_t>& replicas, const std::vector<std::int32_t>& isr,
                            TimePoint now) {
  proposal_.reset();
  const std::vector<Follower> before = std::exchange(followers_, {});
  for (const std::int32_t broker : replicas) {
    if (broker == leader_) continue;
    Follower follower{.last = {.broker = broker}};
    if (contains(isr, broker)) {
      follower.caughtUpAt = now;
      for (const Follower& known : before)
        if (known.last.broker == broker && known.state != State::Lagging) follower = known;
      kFollowerStates.move(follower.state, State::InSync);
    } else {
      for (const Follower& known : before)
        if (known.last.broker == broker) follower.last.offset = known.last.offset;
    }
    followers_.push_back(follower);
  }
}

std::vector<InSyncReplicas::Member> InSyncReplicas::committed() const {
  std::vector<Member> members{{leader_}};
  for (const Follower& follower : followers_)
    if (follower.state == State::InSync) members.push_back({follower.last.broker});
  return members;
}

bool InSyncReplicas::onFetch(const FollowerFetch& fetch, std::int64_t leaderEnd, std::int64_t requiredEnd) {
  const auto follower = std::find_if(followers_.begin(), followers_.end(),
                                     [&](const Follower& known) { return known.last.broker == fetch.broker; });
  // A late fetch from the broker's previous process says nothing about its current process.
  if (follower == followers_.end() || fetch.brokerEpoch < follower->last.brokerEpoch) return false;
  const bool keepsUp = fetch.offset >= std::min(leaderEnd, follower->leaderEndAtLastFetch);
  if (fetch.offset >= leaderEnd)
    follower->caughtUpAt = fetch.time;
  else if (keepsUp)
    follower->caughtUpAt = std::max(follower->caughtUpAt, follower->last.time);
  const bool isStuck = fetch.offset == follower->last.offset && fetch.offset < leaderEnd;
  follower->last = fetch;
  follower->leaderEndAtLastFetch = leaderEnd;
  if (follower->state == State::InSync || follower->state == State::Proposed) return false;
  if (!fetch.mayJoin || isStuck) {  // a follower that cannot write must not hold back the high watermark
    kFollowerStates.move(follower->state, State::Lagging);
    return false;
  }
  if (keepsUp) kFollowerStates.move(follower->state, State::CatchingUp);
  if (proposal_) return false;
  if (fetch.offset < requiredEnd) return false;
  kFollowerStates.move(follower->state, State::Proposed);
  follower->caughtUpAt = fetch.time;
  proposal_ = committed();
  proposal_->push_back({fetch.broker, fetch.brokerEpoch});
  return true;
}

void InSyncReplicas::noteActive(std::int32_t broker, TimePoint now) noexcept {
  for (Follower& follower : followers_)
    if (follower.last.broker == broker) follower.activeAt = now;
}

void InSyncReplicas::onSkippedFetch(std::int32_t broker, std::int64_t offset, TimePoint time) noexcept {
  for (Follower& follower : followers_) {
    if (follower.last.broker != broker || follower.last.offset != offset || follower.state != State::InSync) continue;
    follower.last.time = std::max(follower.last.time, time);
    follower.caughtUpAt = std::max(follower.caughtUpAt, time);
  }
}

bool InSyncReplicas::dropLagging(std::int64_t leaderEnd, TimePoint now, Duration maxLag,
                                 const std::vector<std::int32_t>& liveBrokers) {
  std::vector<std::int32_t> lagging;
  for (Follower& follower : followers_) {
    const bool isFenced = !contains(liveBrokers, follower.last.broker);
    if (follower.activeAt && (isFenced || now - *follower.activeAt > kActiveWindow)) follower.activeAt.reset();
    const Duration lag = now - follower.caughtUpAt;
    if (follower.state == State::CatchingUp && (isFenced || lag > maxLag))
      kFollowerStates.move(follower.state, State::Lagging);
    if (follower.state == State::InSync && follower.last.offset != leaderEnd && lag > maxLag)
      lagging.push_back(follower.last.broker);
  }
  if (proposal_ || lagging.empty()) return false;
  proposal_ = committed();
  std::erase_if(*proposal_, [&](const Member& member) { return contains(lagging, member.broker); });
  return true;
}

void InSyncReplicas::onRejected() { proposal_ = committed(); }

void InSyncReplicas::onUnchanged() {
  proposal_.reset();
  for (Follower& follower : followers_)
    if (follower.state == State::Proposed) kFollowerStates.move(follower.state, State::Lagging);
}

std::int64_t InSyncReplicas::replicatedEnd(std::int64_t leaderEnd) const noexcept {
  std::int64_t end = leaderEnd;
  for (const Follower& follower : followers_)
    if (follower.state != State::Lagging) end = std::min(end, follower.last.offset);
  return end;
}

bool InSyncReplicas::isInSyncAt(std::int32_t broker, std::int64_t offset) const noexcept {
  return std::any_of(followers_.begin(), followers_.end(), [&](const Follower& follower) {
    return follower.state == State::InSync && follower.last.broker == broker && follower.last.offset == offset;
  });
}

bool InSyncReplicas::hasFetchedAfter(TimePoint time) const noexcept {
  return std::any_of(followers_.begin(), followers_.end(), [time](const Follower& follower) {
    return follower.state == State::InSync && follower.last.time > time;
  });
}

std::int64_t InSyncReplicas::fetchOffsetOf(std::int32_t broker) const noexcept {
  for (const Follower& follower : followers_)
    if (follower.last.broker == broker) return follower.last.offset;
  return -1;
}

std::int64_t InSyncReplicas::lowWatermark(std::int64_t leaderStart) const noexcept {
  std::int64_t start = leaderStart;
  for (const Follower& follower : followers_)
    if (follower.state == State::InSync || follower.activeAt) start = std::min(start, follower.last.logStartOffset);
  return std::max<std::int64_t>(start, 0);
}

std::int32_t InSyncReplicas::readReplica(const std::vector<std::int32_t>& brokers, std::int64_t offset) const {
  FollowerFetch best;
  for (const Follower& follower : followers_) {
    const FollowerFetch& last = follower.last;
    if (follower.state != State::InSync || !contains(brokers, last.broker)) continue;
    if (last.logStartOffset <= offset && offset <= last.offset && last.offset > best.offset) best = last;
  }
  return best.broker;
}

}  // namespace klamm::broker

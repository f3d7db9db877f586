#include "replication/broker_watch.h"

#include <algorithm>
#include <utility>

#include "config/node_config.h"

namespace klamm::broker {
namespace {

constexpr Millis kShortDelay{10};
constexpr Millis kLongDelay{1000};
/// How long a dead broker waits for the verdict on others, which may have died with it.
constexpr Millis kCorrelatedFailureWait{30};
constexpr auto kChannel = client::Channel::General;

}  // namespace

BrokerWatch::BrokerWatch(const Options& options) : options_(options), timer_(options.loop, [this] { check(); }) {}

void BrokerWatch::check() {
  const auto image = options_.controller.image();
  std::erase_if(brokers_, [&](const auto& watched) {
    const image::BrokerImage* broker = image->broker(watched.first);
    return broker == nullptr || broker->epoch != watched.second.epoch;
  });
  TimePoint next = TimePoint::max();
  for (const auto& [id, broker] : image->brokers())
    if (broker.epoch != options_.ownEpoch) next = std::min(next, check(broker, options_.loop.now()));
  if (next != TimePoint::max()) timer_.setAt(next);
  fenceGoneBrokers(options_.loop.now());
}

void BrokerWatch::fenceGoneBrokers(TimePoint now) {
  bool isAnyUndecided = false;
  TimePoint firstGone = now;
  for (const auto& [id, watched] : brokers_) {
    isAnyUndecided |= watched.isUndecided;
    if (watched.isGone) firstGone = std::min(firstGone, watched.absentSince);
  }
  if (isAnyUndecided && now < firstGone + kCorrelatedFailureWait) return;
  for (const auto& [id, watched] : brokers_)
    if (watched.isGone) options_.controller.fence(id, watched.epoch, "its port refuses connections");
}

bool BrokerWatch::mayBeReachable(const net::Endpoint& address) const {
  for (const raft::Voter& voter : options_.controller.quorum().voterSet().voters)
    for (const raft::VoterListener& listener : voter.listeners)
      if (config::isLoopback(listener.host)) return true;  // the whole cluster is on this machine
  return !config::isLoopback(address.host);
}

TimePoint BrokerWatch::check(const image::BrokerImage& broker, TimePoint now) {
  const net::Endpoint* address = options_.peers.addressOf(broker.id);
  if (address == nullptr) return TimePoint::max();
  WatchedBroker& watched = brokers_[broker.id];
  if (watched.epoch != broker.epoch) watched = {.epoch = broker.epoch, .trustsRefusals = mayBeReachable(*address)};
  const client::ConnectionStatus status = options_.peers.network().status(broker.id, kChannel);
  const bool wasFenced = std::exchange(watched.isFenced, broker.fenced);
  if (wasFenced) watched.oldAttempt = status.retryAt;
  const bool isMissing = !status.ready && status.retryAt != watched.oldAttempt && isAbsent(status.lastFailure);
  const bool wasMissing = std::exchange(watched.isMissing, isMissing);
  if (!wasMissing || options_.controller.quorum().leaderId() < 0) watched.absentSince = now;
  watched.isGone = isMissing && !broker.fenced && watched.trustsRefusals;
  watched.isUndecided = !isMissing && !broker.fenced && !status.ready;
  if (broker.fenced) {
    if (isMissing) watched.trustsRefusals = false;  // if this process is unfenced again, the refusals have misled us
    return TimePoint::max();
  }
  if (wasFenced || status.ready) watched.fastRetriesUntil = now + 2 * kLongDelay;
  if (wasFenced) watched.nextAttempt = now;
  if (status.ready) {
    watched.trustsRefusals = true;
    return now + kLongDelay;
  }
  if (now - watched.absentSince > options_.sessionTimeout) watched.trustsRefusals = false;  // it still sends heartbeats
  if (now < watched.nextAttempt) return watched.nextAttempt;
  options_.peers.network().connect(broker.id, kChannel);
  watched.nextAttempt = now + (now < watched.fastRetriesUntil ? kShortDelay : kLongDelay);
  return watched.nextAttempt;
}

}  // namespace klamm::broker

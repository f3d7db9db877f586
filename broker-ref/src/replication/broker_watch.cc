#include "replication/broker_watch.h"

#include <algorithm>
#include <utility>

#include "controller/quorum_controller.h"

namespace klamm::broker {
namespace {

constexpr Millis kShortDelay{10};
constexpr Millis kLongDelay{1000};
constexpr auto kChannel = client::Channel::General;

}  // namespace

BrokerWatch::BrokerWatch(BrokerContext& context, PeerClient& peers, std::string listener)
    : context_(context), peers_(peers), listener_(std::move(listener)), timer_(context.loop, [this] { check(); }) {
  peers_.network().onLost([this] { wake(); });
}

void BrokerWatch::check() {
  const auto image = context_.image;
  std::erase_if(brokers_, [&](const auto& watched) { return image->broker(watched.first) == nullptr; });
  TimePoint next = TimePoint::max();
  for (const auto& [id, broker] : image->brokers())
    if (id != context_.nodeId && !broker.fenced) next = std::min(next, check(broker, context_.loop.now()));
  if (next != TimePoint::max()) timer_.setAt(next);
}

TimePoint BrokerWatch::check(const image::BrokerImage& broker, TimePoint now) {
  const auto address = context_.addressOf(broker.id, listener_);
  if (!address) return now + kLongDelay;
  Watched& watched = brokers_[broker.id];
  if (watched.epoch != broker.epoch) watched = {.epoch = broker.epoch, .fastRetriesUntil = now + kLongDelay};
  const client::ConnectionStatus status = peers_.network().status(broker.id, kChannel);
  if (status.ready) {
    watched = {.epoch = broker.epoch, .wasReached = true, .fastRetriesUntil = now + 2 * kLongDelay};
    return now + kLongDelay;
  }
  if (watched.wasReached && isRefusal(status.lastFailure) && context_.quorum->isActive()) {
    watched.wasReached = false;  // if the broker is still alive, its next heartbeat unfences it
    context_.quorum->fence(broker.id, broker.epoch, "its port refuses connections");
  }
  if (now < watched.nextAttempt) return watched.nextAttempt;
  peers_.learn(broker.id, *address);
  peers_.network().connect(broker.id, kChannel);
  return watched.nextAttempt = now + (now < watched.fastRetriesUntil ? kShortDelay : kLongDelay);
}

}  // namespace klamm::broker

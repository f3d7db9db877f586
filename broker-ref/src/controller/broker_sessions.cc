#include "controller/broker_sessions.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/format.h"

namespace klamm::broker::controller {
namespace {

constexpr Millis kFencingRetry{500};
/// A starting broker sends heartbeats much more often than this.
constexpr Millis kRestartDelay{500};

}  // namespace

BrokerSessions::Session& BrokerSessions::sessionOf(const image::BrokerImage& broker) {
  Session& session = sessions_[broker.id];
  if (session.epoch != broker.epoch) session = {.epoch = broker.epoch};
  return session;
}

const BrokerSessions::Session* BrokerSessions::find(const image::BrokerImage& broker) const {
  const auto found = sessions_.find(broker.id);
  return found != sessions_.end() && found->second.epoch == broker.epoch ? &found->second : nullptr;
}

void BrokerSessions::renew(const image::BrokerImage& broker, bool isLocal, TimePoint now) {
  Session& session = sessionOf(broker);
  session.lastContact = now;
  session.deadline = isLocal ? TimePoint::max() : now + timeout_;
  session.whyEnded.clear();
  session.hasBeenDue = false;
}

void BrokerSessions::end(const image::BrokerImage& broker, std::string reason, TimePoint now) {
  Session& session = sessionOf(broker);
  if (!session.whyEnded.empty()) return;
  session.whyEnded = std::move(reason);
  session.deadline = now;
}

std::vector<BrokerSessions::Fencing> BrokerSessions::takeDue(const image::ClusterImage& image, TimePoint now) {
  std::erase_if(sessions_, [&](const auto& entry) {
    const image::BrokerImage* broker = image.broker(entry.first);
    return entry.second.deadline <= now && (broker == nullptr || broker->fenced || broker->epoch != entry.second.epoch);
  });
  std::vector<Fencing> due;
  for (auto& [broker, session] : sessions_) {
    KLAMM_CHECK(!session.hasBeenDue || !session.whyEnded.empty());  // only ended sessions are fenced
    if (now < session.deadline) continue;
    if (session.whyEnded.empty())
      session.whyEnded = formatted("it has sent no heartbeat for {} ms", std::chrono::ceil<Millis>(timeout_).count());
    session.deadline = now + kFencingRetry;
    due.push_back({.broker = broker,
                   .epoch = session.epoch,
                   .reason = session.whyEnded,
                   .isRetry = std::exchange(session.hasBeenDue, true)});
  }
  return due;
}

std::optional<TimePoint> BrokerSessions::nextDeadline() const {
  TimePoint next = TimePoint::max();
  for (const auto& [broker, session] : sessions_) next = std::min(next, session.deadline);
  return next == TimePoint::max() ? std::nullopt : std::optional(next);
}

bool BrokerSessions::holdsId(const image::BrokerImage& broker, bool hasSameAddress, TimePoint now) const {
  const Session* session = find(broker);
  if (session == nullptr || !session->whyEnded.empty() || session->handoverOffset) return false;
  return now < session->lastContact + (hasSameAddress ? Duration(kRestartDelay) : timeout_);
}

void BrokerSessions::noteProgress(const image::BrokerImage& broker, std::int64_t metadataOffset) {
  Session& session = sessionOf(broker);
  session.metadataOffset = std::max(session.metadataOffset, metadataOffset);
}

void BrokerSessions::beginHandover(const image::BrokerImage& broker, std::int64_t offset) {
  Session& session = sessionOf(broker);
  if (!session.handoverOffset) session.handoverOffset = offset;
}

bool BrokerSessions::isHandoverKnown(const image::BrokerImage& broker, const image::ClusterImage& image) const {
  const Session* leaving = find(broker);
  if (leaving == nullptr || !leaving->handoverOffset) return true;
  return std::all_of(image.brokers().begin(), image.brokers().end(), [&](const auto& entry) {
    const Session* other = find(entry.second);
    return entry.second.fenced || (other == nullptr ? -1 : other->metadataOffset) >= *leaving->handoverOffset;
  });
}

}  // namespace klamm::broker::controller

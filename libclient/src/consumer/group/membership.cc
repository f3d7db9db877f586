// The bookkeeping that classic and KIP-848 members share: the events for the application, the backoff, the poll timeout
// and whether the coordinator is known. It runs on the I/O thread.
//
// A member does no I/O itself. It collects events and notices here, and flush() hands them to the driver. Event
// ids start at 1, so an awaited_ of 0 matches no event.

#include "consumer/group/membership.h"

#include "base/backoff.h"
#include "base/format.h"
#include "client/errors/reaction.h"
#include "consumer/common/needs_report.h"

namespace klamm::consumer {

std::int32_t Membership::millis(Duration duration) {
  return static_cast<std::int32_t>(
      std::min<std::int64_t>(std::chrono::duration_cast<Millis>(duration).count(), 0x7FFFFFFF));
}

void Membership::onCoordinatorFound(TimePoint now) {
  coordinatorKnown_ = true;
  // A new coordinator gets a whole session timeout to respond.
  lastHeard_ = now;
}

void Membership::onCoordinatorFailed(const Error& reason, TimePoint now) {
  // A lookup is retried silently while the cause may pass. Other errors, such as a missing permission, make poll()
  // throw, unless the member is out of the group and needs no coordinator. As in Java, it keeps its id and partitions.
  const bool isTransient = reason.retriable() || reason.code() == ErrorCode::RequestTimedOut;
  if (!isTransient && !isOut()) emitFailure(reason);
  backOff(now);
}

std::uint64_t Membership::emit(GroupEvent event) {
  ++lastEvent_;
  event.id = lastEvent_;
  events_.push_back(std::move(event));
  return lastEvent_;
}

void Membership::emitLoss() { awaited_ = emit({.kind = GroupEvent::Kind::Lose, .revokesAll = true, .rejoins = true}); }

void Membership::noteRemoval(std::string_view refusal) {
  // With KIP-848, the session timeout is a setting of the broker.
  const std::string session = settings_.protocol == GroupProtocol::Classic
                                  ? formatted("session.timeout.ms ({})", millis(settings_.sessionTimeout))
                                  : "the broker's group.consumer.session.timeout.ms";
  noteLoss(
      formatted("{}; no heartbeat arrived within {}, a rebalance took longer than max.poll.interval.ms ({}), "
                "or an operator removed the member",
                refusal, session, millis(settings_.maxPollInterval)));
}

void Membership::notePollTimeout() {
  noteLoss(formatted("poll() was not called within max.poll.interval.ms ({}); raise it, or lower max.poll.records",
                     millis(settings_.maxPollInterval)));
}

void Membership::reportFailure(const Error& error) {
  // The request is retried, but the application should know of a failure that needs an operator. A malformed response
  // is reported only at the start of a series of failures.
  if (needsReport(error) && (error.code() != ErrorCode::MalformedResponse || failures_ == 0)) emitFailure(error);
}

bool Membership::isPollOverdue(GroupActions& actions, TimePoint now) const {
  const TimePoint deadline = lastPolled_ + settings_.maxPollInterval;
  // Waking for a deadline in the past would be a busy loop.
  if (deadline > now) actions.wakeAt = std::min(actions.wakeAt, deadline);
  return deadline <= now;
}

void Membership::backOff(TimePoint now) {
  const ExponentialBackoff backoff{settings_.retryBackoff, settings_.retryBackoffMax};
  ++failures_;
  retryAt_ = now + backoff.after(failures_, random_);
}

void Membership::loseCoordinator() noexcept {
  coordinatorKnown_ = false;
  forgetCoordinator_ = true;
}

void Membership::checkCoordinator(const Error& failure) noexcept {
  // A timeout or a lost connection may mean that the coordinator has moved. As in Java, a refused login counts as
  // a lost connection.
  if (client::reactionTo(protocol::ApiKey::Heartbeat, failure.code()) == client::Reaction::FindCoordinator ||
      isAuthenticationFailure(failure))
    loseCoordinator();
}

void Membership::flush(GroupActions& actions) {
  actions.events = std::exchange(events_, {});
  actions.loss = std::exchange(loss_, {});
  actions.leave = std::exchange(leave_, std::nullopt);
  actions.forgetCoordinator = std::exchange(forgetCoordinator_, false);
}

}  // namespace klamm::consumer

#include "consumer/share/share_membership.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "client/errors/cause.h"
#include "client/errors/reaction.h"
#include "consumer/common/needs_report.h"
#include "protocol/releases.h"

namespace klamm::consumer {
namespace {

constexpr Duration kShortestShareHeartbeat = Millis(50);

}  // namespace

ShareMembership::ShareMembership(const ShareSettings& settings, Random& random)
    : settings_(settings), random_(random), memberId_(Uuid::random(random).toString()) {}

void ShareMembership::join(std::set<std::string> topics) {
  if (!isActive()) pending_.end();
  topics_ = std::move(topics);
  sendsAllFields_ = true;
}

void ShareMembership::leave() {
  if (!isActive()) return;
  topics_.clear();
  pending_.end();
  epoch_ = 0;
  assign({});
}

void ShareMembership::assign(std::set<SharePartitionId> partitions) {
  if (partitions == assignment_) return;
  assignment_ = std::move(partitions);
  ++assignmentVersion_;
}

TimePoint ShareMembership::dueAt() const noexcept {
  if (pending_.isOpen()) return TimePoint::max();
  if (!isActive()) return isKnown_ ? TimePoint::min() : TimePoint::max();
  return sendsAllFields_ ? retryAt_ : nextHeartbeat_;
}

ShareMembership::Heartbeat ShareMembership::heartbeat(TimePoint now) {
  KLAMM_CHECK(!pending_.isOpen());
  KLAMM_CHECK(isActive() || epoch_ == 0);
  KLAMM_CHECK(epoch_ > 0 || assignment_.empty());
  Request request{.groupId = settings_.groupId, .memberId = memberId_, .memberEpoch = isActive() ? epoch_ : -1};
  if (isActive() && sendsAllFields_) {
    sendsAllFields_ = false;
    request.rackId = settings_.rack;
    request.subscribedTopicNames.emplace(topics_.begin(), topics_.end());
    subscribedAt_ = now;
  }
  isKnown_ = isActive();
  return {.request = std::move(request), .ticket = pending_.begin()};
}

ShareMembership::Actions ShareMembership::onResponse(const PendingResponse::Ticket& ticket,
                                                     const Result<Request::Response>& response, TimePoint now) {
  if (!pending_.end(ticket)) return {};
  if (!response) return onHeartbeatError(response.error(), now);
  if (response->errorCode != ErrorCode::None)
    return onHeartbeatError({response->errorCode, response->errorMessage.value_or("")}, now);
  if (response->memberEpoch <= 0) return onHeartbeatError(ErrorCode::FencedMemberEpoch, now);
  if (isActive()) accept(*response, now);
  return {};
}

void ShareMembership::accept(const Request::Response& response, TimePoint now) {
  failures_ = 0;
  epoch_ = response.memberEpoch;
  if (response.assignment) {
    std::set<SharePartitionId> partitions;
    for (const auto& topic : response.assignment->topicPartitions) {
      for (const std::int32_t partition : topic.partitions) partitions.insert({topic.topicId, partition});
    }
    assign(std::move(partitions));
    assignedTopics_ = response.assignment->topicPartitions.size();
  }
  Duration interval = Millis(response.heartbeatIntervalMs);
  // The coordinator assigns a new topic only once it has created its state. Waiting a whole interval would take 5 s.
  if (assignment_.empty() || assignedTopics_ < topics_.size()) interval = std::min(interval, (now - subscribedAt_) / 4);
  nextHeartbeat_ = now + std::max(interval, kShortestShareHeartbeat);
}

ShareMembership::Actions ShareMembership::onHeartbeatError(const Error& error, TimePoint now) {
  Actions actions = onFailure(error, now);
  // As in Java, a member that may not read a topic stays, because the application may change its topics.
  if (actions.report && error.code() != ErrorCode::TopicAuthorizationFailed && !needsReport(error)) leave();
  return actions;
}

ShareMembership::Actions ShareMembership::onFailure(const Error& error, TimePoint now) {
  const ErrorCode code = error.code();
  const client::Reaction reaction = client::reactionTo(Request::kApiKey, code);
  Actions actions{.forgetCoordinator = reaction == client::Reaction::FindCoordinator || isAuthenticationFailure(error)};
  if (!isActive()) {
    isKnown_ = false;  // its session expires instead
    return actions;
  }
  sendsAllFields_ = true;
  ++failures_;
  retryAt_ = now + settings_.backoff.after(failures_, random_);
  // A group that was deleted after it removed this member is not found. Joining creates it again.
  if (reaction == client::Reaction::LoseMember || (code == ErrorCode::GroupIdNotFound && epoch_ > 0)) {
    if (epoch_ > 0) actions.loss = error;
    epoch_ = 0;
    assign({});
  } else if (code == ErrorCode::UnsupportedVersion) {
    actions.report =
        Error(code, "the cluster does not offer share groups; a share consumer needs " +
                        protocol::releasesWith(Request::kApiKey, /*version=*/1) + ", with share.version 1 or higher");
    leave();
  } else if (!client::isRetriableFailure(reaction)) {
    actions.report = client::errorAbout(error, "share group '" + settings_.groupId + "'");
  }
  return actions;
}

}  // namespace klamm::consumer

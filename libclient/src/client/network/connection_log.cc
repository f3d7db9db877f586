#include "client/network/connection_log.h"

#include <algorithm>

#include "base/format.h"
#include "base/health_board.h"
#include "protocol/api_table.h"

namespace klamm::client {
namespace {

/// A healthy rebalance waits for group.initial.rebalance.delay.ms, perhaps twice, and for every member's heartbeat.
constexpr Duration kRebalanceWarnAfter = std::chrono::seconds(20);

bool waitsForGroup(protocol::ApiKey api) noexcept {
  return api == protocol::ApiKey::JoinGroup || api == protocol::ApiKey::SyncGroup;
}

/// A reader that meets such a batch stops there, and this warning is the only sign.
const char* throttleCause(protocol::ApiKey api) noexcept {
  if (api != protocol::ApiKey::Fetch && api != protocol::ApiKey::ShareFetch) return "the client exceeds its quota";
  return "the client exceeds its quota, and Apache Kafka never returns a batch larger than ten seconds of that quota";
}

std::string requestSubject(const std::string& address, protocol::ApiKey api) {
  return formatted("{} from {}", protocol::apiInfo(api).name, address);
}

}  // namespace

ConnectionLog::ConnectionLog(const Log& log, const ClientSettings& settings)
    : log_(log),
      connects_(log, {.activity = "reach",
                      .memory = 2 * (kCheckInterval +
                                     std::min<Duration>(settings.reconnectBackoffMax, std::chrono::hours(1)))}),
      responses_(log, {.activity = "get a response to", .memory = 2 * kCheckInterval}),
      rebalances_(
          log, {.activity = "finish the rebalance at", .warnAfter = kRebalanceWarnAfter, .memory = 2 * kCheckInterval}),
      throttles_(log, {.activity = "use the full speed of",
                       .advice = "raise its producer_byte_rate, consumer_byte_rate or request_percentage",
                       .memory = StallLog::kWarnAfter,
                       .affectsHealth = false}) {}

void ConnectionLog::onUnreachable(const std::string& address, const std::string& reason, TimePoint now,
                                  bool isStillTrying) {
  if (hasReachedBroker_) {
    connects_.fail(StallLog::Subject(address), {ErrorCode::None, reason}, now);
    return;
  }
  if (!watchesStalls(log_)) return;
  const std::string problem = formatted("cannot reach {}{}: {}", address, isStillTrying ? " yet" : "", reason);
  reportProblem(log_, this, problem, now);
  const std::string line = atStart_.pass(problem, now);
  if (!line.empty()) log_.warn("{}", line);
}

void ConnectionLog::onLoginFailed(const std::string& warning, TimePoint now) {
  reportProblem(log_, this, warning, now);
  log_.warn("{}", warning);
}

void ConnectionLog::onReady() noexcept { clearProblem(log_, this); }

void ConnectionLog::onReached(NodeId node, const std::string& address, TimePoint now) {
  hasReachedBroker_ |= node >= 0;
  connects_.succeed(StallLog::Subject(address), now);
  log_.debug("connected to node {} at {}", node, address);
}

void ConnectionLog::onWaiting(const std::string& address, protocol::ApiKey api, TimePoint since, TimePoint now) {
  if (waitsForGroup(api)) {
    rebalances_.fail(StallLog::Subject(address),
                     {ErrorCode::None,
                      "the coordinator waits for another member, for up to max.poll.interval.ms if that member "
                      "is busy, or session.timeout.ms if it is dead"},
                     now, {.since = since});
    return;
  }
  const std::string subject = requestSubject(address, api);
  responses_.fail(StallLog::Subject(subject),
                  {ErrorCode::None, "the broker or the network is slow; the request fails after request.timeout.ms"},
                  now, {.since = since});
}

void ConnectionLog::onResponse(const std::string& address, protocol::ApiKey api, Millis throttle, TimePoint now) {
  const StallLog::Subject broker(address);
  if (waitsForGroup(api)) rebalances_.succeed(broker, now);
  if (!responses_.isEmpty()) responses_.succeed(StallLog::Subject(requestSubject(address, api)), now);
  if (throttle > Millis(0)) {
    throttledUntil_ = std::max(throttledUntil_, now + throttle);
    throttles_.fail(broker, {ErrorCode::None, throttleCause(api)}, now + throttle, {.since = now});
  } else if (now > throttledUntil_ + StallLog::kWarnAfter) {  // even a throttled client gets some responses at once
    throttles_.succeed(broker, now);
  }
}

}  // namespace klamm::client

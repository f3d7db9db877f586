#include "sim/clients/workload/progress.h"

#include <algorithm>
#include <map>

namespace klamm::sim {
namespace {

/// The time that a producer needs to notice that it should try again or use smaller batches, in recoveries.
constexpr int kRecoveries = 2;

/// What one producer has sent.
struct RecordTotals {
  std::size_t bytes = 0;
  TimePoint firstFailedSend = TimePoint::max();  ///< when the oldest record that failed was sent
};

/// Returns how long the slowest link needs for these bytes, if each is sent twice.
Millis transferTime(const Plan& plan, std::size_t bytes) {
  Millis longest{0};
  for (const Fault& fault : plan.faults) {
    if (fault.kind == FaultKind::LowBandwidth) longest = std::max(longest, Millis(bytes * 2 * 1000 / fault.bandwidth));
  }
  return longest;
}

bool mayFail(const SentRecord& sent, const RecordTotals& totals) {
  const auto isOver = [&sent](TimePoint since, const char* limit) {
    return sent.resultAt - since + Context::kSlack >= sent.app->time(limit);
  };
  // A batch expires with its oldest record.
  if (isOver(totals.firstFailedSend, "delivery.timeout.ms")) return true;
  switch (sent.error.code()) {
    case ErrorCode::TopicAuthorizationFailed:
    case ErrorCode::ClusterAuthorizationFailed:
    case ErrorCode::BufferExhausted:
    case ErrorCode::MessageTooLarge:  // checkLogs() knows when this may fail a record
    case ErrorCode::TlsFailed:        // checkRefusedRecords() knows when these two may fail a record
    case ErrorCode::SaslAuthenticationFailed:
      return true;
    default:
      return sent.error.code() == ErrorCode::RequestTimedOut && isOver(sent.at, "max.block.ms");  // no metadata
  }
}

}  // namespace

void checkProgress(Context& context) {
  const Plan& plan = context.plan;
  if (plan.has(FaultKind::Recreate) || plan.has(FaultKind::NoMemory)) return;  // these fail records by themselves
  std::map<const App*, RecordTotals> totals;
  for (const SentRecord& sent : context.history.sent) {
    RecordTotals& own = totals[sent.app];
    own.bytes += sent.value.size();
    if (!sent.error || !sent.isHeld) continue;
    own.firstFailedSend = std::min(own.firstFailedSend, sent.at);
  }
  const Millis recovery = kRecoveries * plan.recovery();
  for (const SentRecord& sent : context.history.sent) {
    if (!sent.isHeld || plan.mayStrandRecordsOf(*sent.app)) continue;
    const RecordTotals& own = totals[sent.app];
    const TimePoint passableAt = World::kStart + plan.passableAt();
    const Millis needs = recovery + sent.app->time("linger.ms") + transferTime(plan, own.bytes);
    // Without low bandwidth, SendingThread has a tighter limit.
    if (plan.has(FaultKind::LowBandwidth) && sent.resultAt > std::max(sent.at, passableAt) + needs) {
      context.reportViolation("a record waits though small batches would get through", sent.name());
      return;
    }
    const bool hasExpired = sent.error.code() == ErrorCode::RequestTimedOut;
    if (plan.has(FaultKind::LowBandwidth) && hasExpired && sent.at > passableAt + needs) {
      context.reportViolation("records keep failing on a slow link", sent.name() + ": " + sent.error.message());
      return;
    }
    if (sent.error && !sent.isInLog && !mayFail(sent, own)) {
      context.reportViolation("a record fails though it has time left", sent.name() + ": " + sent.error.message());
      return;
    }
  }
}

}  // namespace klamm::sim

#include "sim/clients/workload/plan.h"

#include <algorithm>

#include "sim/clients/workload/apps.h"
#include "sim/clients/workload/draw.h"

namespace klamm::sim {
namespace {

bool endsBroker(const Fault& one) {
  return one.kind == FaultKind::Crash || one.kind == FaultKind::LosePower || one.kind == FaultKind::Freeze;
}

void addFaults(Draw& draw, Plan& plan) {
  const auto anyKind = [&] { return static_cast<FaultKind>(draw.from(0, kFaultKinds - 1)); };
  const FaultKind kinds[] = {anyKind(), anyKind()};
  const int count = draw.from(0, 4);
  for (int i = 0; i < count; ++i) {
    Fault& fault = plan.faults.emplace_back();
    fault.kind = kinds[draw.from(0, 1)];
    fault.at = draw.time(300, 2500);
    fault.lasts = draw.once(3) ? draw.time(1, 100) : draw.time(100, draw.once(4) ? 4000 : 1500);
    fault.seed = draw.nextSeed();
  }
  std::sort(plan.faults.begin(), plan.faults.end(), [](const Fault& a, const Fault& b) { return a.at < b.at; });
  const auto gone = std::find_if(plan.faults.begin(), plan.faults.end(), endsBroker);
  if (gone != plan.faults.end() && plan.brokers >= 3 && draw.once(3)) gone->isForever = true;
}

}  // namespace

bool Plan::hasSilentDeath() const {
  const auto isSilentEnd = [](const Fault& one) { return one.isForever && one.kind != FaultKind::Crash; };
  return std::any_of(faults.begin(), faults.end(), isSilentEnd);
}

bool Plan::mayStrandRecordsOf(const App& writer) const {
  return hidesDeadLeaderFrom(writer) || (has(FaultKind::Recreate) && has(FaultKind::AddPartitions));
}

bool Plan::isQuiet(Millis now, Millis since) const {
  const auto isFresh = [&](Millis event) { return event <= now && now < event + since; };
  return !isFresh(Millis(0)) && std::none_of(faults.begin(), faults.end(), [&](const Fault& one) {
    return isFresh(one.at) || isFresh(one.isOverAt());
  });
}

Millis Plan::calmAt() const {
  Millis calm{0};
  for (const Fault& one : faults) calm = std::max(calm, one.isOverAt());
  return calm + (faults.empty() ? Millis(0) : controllerNoticesWithin + brokersLearnWithin);
}

/// In the worst case, a request sent just before a fault ends times out, and so does the one queued after it. Then the
/// client connects, asks for the metadata and sends again, each after a back-off with 20% jitter.
Millis Plan::recovery() const {
  Millis longest{0};
  for (const App& app : apps) {
    const Millis backoffs = app.time("reconnect.backoff.max.ms") + 2 * app.time("retry.backoff.max.ms");
    const Millis connecting = app.time("socket.connection.setup.timeout.max.ms");
    const Millis timeouts = 2 * app.time("request.timeout.ms") + connecting * 6 / 5;
    longest = std::max(longest, (faults.empty() ? Millis(0) : timeouts) + backoffs * 6 / 5);
  }
  return longest + Millis(1000);
}

Millis Plan::groupRecovery() const {
  Millis longest{0};
  for (const App& app : apps) {
    if (app.kind == AppKind::Member)
      longest = std::max(longest, app.time("session.timeout.ms") + app.time("max.poll.interval.ms"));
  }
  return longest + recovery();
}

Plan planOf(std::uint64_t seed) {
  Draw draw(seed * 0x9E3779B97F4A7C15ULL + 1);
  Plan plan;
  plan.seed = seed;
  plan.brokers = draw.one({1, 2, 3, 3, 3, 4});
  plan.partitions = draw.one({1, 1, 2, 3, 6, 12});
  plan.hasSessions = !draw.once(5);
  plan.hasRacks = draw.once(5);
  plan.brokersLearnWithin = draw.one({Millis(1), Millis(20), Millis(200)});
  plan.controllerNoticesWithin = draw.one({Millis(50), Millis(500)});
  plan.yieldOnceIn = draw.one({0U, 0U, 3U, 20U});
  plan.works = draw.time(200, 2000);
  addApps(draw, plan);
  addFaults(draw, plan);
  plan.writesUntilDeadline = draw.once(5);
  return plan;
}

}  // namespace klamm::sim

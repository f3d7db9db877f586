#include "sim/clients/workload/plan.h"

#include <algorithm>

#include "sim/clients/workload/apps.h"
#include "sim/clients/workload/default_member.h"
#include "sim/clients/workload/draw.h"
#include "sim/clients/workload/long_link.h"
#include "sim/clients/workload/node_faults.h"

namespace klamm::sim {
namespace {

bool endsBroker(const Fault& fault) {
  return fault.kind == FaultKind::Crash || fault.kind == FaultKind::LosePower || fault.kind == FaultKind::Freeze;
}

void addFaults(Draw& draw, Plan& plan) {
  const auto anyKind = [&] { return static_cast<FaultKind>(draw.between(0, kCommonFaultKinds - 1)); };
  const FaultKind kinds[] = {anyKind(), anyKind()};
  const int count = draw.between(0, 4);
  for (int i = 0; i < count; ++i) {
    Fault& fault = plan.faults.emplace_back();
    fault.kind = kinds[draw.between(0, 1)];
    fault.at = draw.time(300, 2500);
    fault.lasts = draw.onceIn(3) ? draw.time(1, 100) : draw.time(100, draw.onceIn(4) ? 4000 : 1500);
    fault.seed = draw.nextSeed();
  }
  std::sort(plan.faults.begin(), plan.faults.end(), [](const Fault& a, const Fault& b) { return a.at < b.at; });
  const auto gone = std::find_if(plan.faults.begin(), plan.faults.end(), endsBroker);
  if (gone != plan.faults.end() && plan.brokers >= 3 && draw.onceIn(3)) gone->isForever = true;
}

/// Returns a max.message.bytes that any single record fits into.
std::size_t anyLimit(Draw& draw) {
  constexpr int base = kDefaultBatchSize;
  return static_cast<std::size_t>(draw.oneOf({draw.between(4096, base), base, draw.between(base, 60'000),
                                              draw.between(base, 60'000), draw.between(60'000, 300'000)}));
}

void configureForFloods(Draw& draw, const Plan& plan, App& writer) {
  writer.config["batch.size"].value = draw.onceIn(6) ? std::to_string(kDefaultBatchSize) : "";
  if (!draw.onceIn(4)) writer.config["buffer.memory"].value = writer.config["buffer.memory"].usual;
  if (!writer.has("acks", "0")) return;
  // Such a writer never learns the limit, so it would lose records and connections until the end.
  writer.config["compression.type"].value = "none";
  if (plan.maxMessageBytes < kDefaultBatchSize) writer.config["batch.size"] = {"4096", "4096"};
}

void addFloods(Draw& draw, Plan& plan) {
  plan.hasFloods = true;
  if (draw.onceIn(3)) plan.maxMessageBytes = anyLimit(draw);
  std::erase_if(plan.apps, [](const App& app) { return app.kind == AppKind::Member || app.kind == AppKind::Admin; });
  for (App& app : plan.apps) {
    if (app.kind == AppKind::Writer) configureForFloods(draw, plan, app);
  }
  if (draw.onceIn(2)) plan.faults.clear();
  const FaultKind kind = draw.onceIn(3) ? FaultKind::LowerLimit : FaultKind::RejectRetry;
  for (int count = draw.oneOf({0, 1, 1, 1, 2, 2}); count > 0; --count) {
    plan.faults.push_back({.kind = kind,
                           .at = draw.time(300, 1500),
                           .lasts = draw.time(100, 1500),
                           .seed = draw.nextSeed(),
                           .limit = std::min(plan.maxMessageBytes, anyLimit(draw))});
  }
}

/// Batches grow during the first floods, and then no longer fit through the links within request.timeout.ms. In
/// half of the runs, the brokers also close the connection at a large request.
void addLowBandwidth(Draw& draw, Plan& plan) {
  plan.hasFloods = true;
  std::erase_if(plan.apps, [](const App& app) { return app.kind != AppKind::Writer; });
  const auto losesRecords = [](const App& app) { return !app.has("acks", "all"); };
  // A late copy of a record that was lost with its leader would look like a change of order.
  const bool keepsLeaders = std::any_of(plan.apps.begin(), plan.apps.end(), losesRecords);
  std::erase_if(plan.faults, [keepsLeaders](const Fault& planned) {
    using enum FaultKind;
    return planned.kind != Reset && planned.kind != LateResponses && planned.kind != NoResponses &&
           planned.kind != Errors && (planned.kind != MoveLeaders || keepsLeaders);
  });
  for (App& writer : plan.apps) {
    configureForFloods(draw, plan, writer);
    writer.config["request.timeout.ms"] = {"1000", "1000"};
    writer.config["delivery.timeout.ms"] = {draw.oneOf({"4000", "10000", "120000"}), "120000"};
  }
  plan.faults.push_back({.kind = FaultKind::LowBandwidth,
                         .at = draw.time(800, 1500),
                         .lasts = Millis(60'000),
                         .bandwidth = static_cast<std::size_t>(draw.between(100'000, 200'000))});
  // Java's requests have at most one batch for each partition.
  if (draw.onceIn(2)) plan.maxRequestBytes = 2 * kDefaultBatchSize * static_cast<std::size_t>(plan.partitions + 1);
}

}  // namespace

bool Plan::mayRejectSmallBatchOf(const App& writer) const {
  std::size_t lowest = maxMessageBytes;
  for (const Fault& fault : faults) lowest = std::min(lowest, fault.limit);
  // A compressed batch may turn out much larger than the producer estimated.
  if (writer.compresses()) return lowest < kDefaultMaxMessageBytes;
  return lowest < writer.batchSize();
}

bool Plan::hasSilentDeath() const {
  const auto isSilentEnd = [](const Fault& fault) { return fault.isForever && fault.kind != FaultKind::Crash; };
  return std::any_of(faults.begin(), faults.end(), isSilentEnd);
}

bool Plan::mayStrandRecordsOf(const App& writer) const { return hidesDeadLeaderFrom(writer) || mayRemovePartitions(); }

bool Plan::isQuiet(Millis now, Millis since) const {
  const auto isFresh = [&](Millis event) { return event <= now && now < event + since; };
  return !isFresh(Millis(0)) && std::none_of(faults.begin(), faults.end(), [&](const Fault& fault) {
    return isFresh(fault.at) || isFresh(fault.isOverAt());
  });
}

Millis Plan::faultFreeAt() const {
  Millis faultsEnd{0};
  for (const Fault& fault : faults) faultsEnd = std::max(faultsEnd, fault.isOverAt());
  return faultsEnd + (faults.empty() ? Millis(0) : controllerNoticesWithin + brokersLearnWithin);
}

Millis Plan::passableAt() const {
  Millis passable{0};
  for (const Fault& fault : faults) {
    const bool isNarrow = fault.kind == FaultKind::LowBandwidth;
    passable = std::max(passable, isNarrow ? fault.at : fault.isOverAt());
  }
  return passable + (faults.empty() ? Millis(0) : controllerNoticesWithin + brokersLearnWithin);
}

/// One broker may lead all partitions, and a client with one request at a time uses half of its connection.
Millis Plan::backlogTime() const {
  if (!distance.isLong()) return Millis(0);
  const auto perConnection = distance.window * static_cast<std::size_t>(std::chrono::seconds(1) / distance.roundTrip);
  const std::size_t rate = std::min(perConnection, distance.sharedBandwidth / std::max<std::size_t>(apps.size(), 1));
  std::size_t bytes = 0;
  for (const Fault& fault : faults) bytes += fault.bytes;
  return Millis(2 * bytes * 1000 / rate);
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
  return longest + backlogTime() + Millis(1000);
}

Millis Plan::groupRecovery() const {
  Millis longest{0};
  for (const App& app : apps) {
    if (app.kind == AppKind::Member)
      longest = std::max(longest, app.time("session.timeout.ms") + app.time("max.poll.interval.ms"));
  }
  return longest + recovery();
}

std::span<const WorkloadSpec> workloadSpecs() {
  static constexpr WorkloadSpec kWorkloads[] = {
      {.name = "eager", .weight = 51},
      {.name = "cooperative", .weight = 26, .isCooperative = true},
      {.name = "floods", .weight = 10, .specialize = addFloods},
      {.name = "low-bandwidth", .weight = 2, .specialize = addLowBandwidth},
      {.name = "node-faults", .weight = 8, .specialize = addNodeFaults},
      {.name = "new-group", .weight = 6, .specialize = addDefaultMembers},
      {.name = "processing", .weight = 2, .specialize = addProcessors},
      {.name = "processing-cooperative", .weight = 1, .isCooperative = true, .specialize = addProcessors},
      {.name = "long-link", .weight = 1, .specialize = addLongLinks},
  };
  return kWorkloads;
}

Plan planOf(const WorkloadSpec& workload, std::uint64_t seed) {
  Draw draw(seed * 0x9E3779B97F4A7C15ULL + 1);
  Plan plan;
  plan.seed = seed;
  plan.isCooperative = workload.isCooperative;
  plan.brokers = draw.oneOf({1, 2, 3, 3, 3, 4});
  plan.partitions = draw.oneOf({1, 1, 2, 3, 6, 12});
  plan.hasSessions = !draw.onceIn(5);
  plan.hasRacks = draw.onceIn(5);
  plan.brokersLearnWithin = draw.oneOf({Millis(1), Millis(20), Millis(200)});
  plan.controllerNoticesWithin = draw.oneOf({Millis(50), Millis(500)});
  plan.yieldOnceIn = draw.oneOf({0U, 0U, 3U, 20U});
  plan.minWriteTime = draw.time(200, 2000);
  addApps(draw, plan);
  addFaults(draw, plan);
  plan.writesUntilDeadline = draw.onceIn(5);
  if (workload.specialize != nullptr) workload.specialize(draw, plan);
  return plan;
}

}  // namespace klamm::sim

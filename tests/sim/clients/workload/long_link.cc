#include "sim/clients/workload/long_link.h"

#include <algorithm>

#include "sim/clients/workload/apps.h"

namespace klamm::sim {
namespace {

/// The windows are far smaller than real ones, so that a few MB keep a connection busy for several periods of its
/// measurement.
Link::Distance anyDistance(Draw& draw) {
  const Millis roundTrip = draw.oneOf({Millis(10), Millis(20)});
  const auto rate = static_cast<std::size_t>(draw.between(700'000, 1'200'000));
  Link::Distance distance{.roundTrip = roundTrip, .window = rate * static_cast<std::size_t>(roundTrip.count()) / 1000};
  // Then a step does not help, and the client returns under load.
  if (draw.onceIn(5)) distance.sharedBandwidth = rate * draw.oneOf({1U, 2U, 4U});
  return distance;
}

void configureForBacklogs(Draw& draw, App& app) {
  choose(draw, app, "batch.size", {"16384", "100000", "", ""});
  choose(draw, app, "buffer.memory", {"2000000", "33554432", "33554432"});
  app.config["delivery.timeout.ms"] = {draw.oneOf({"32000", "120000"}), "120000"};
  app.config.erase("send.buffer.bytes");
  if (app.has("compression.type", "zstd")) app.config["compression.type"].value = "none";  // it is slow
}

/// A response must be smaller than the backlog. If neither limit is set, the consumer's ReadAhead sees to that.
void configureConsumer(Draw& draw, App& app) {
  choose(draw, app, "fetch.max.bytes", {"300000", "", "", ""});
  choose(draw, app, "max.partition.fetch.bytes", {"50000", "", "", ""});
  choose(draw, app, "max.poll.records", {"10", "500", "500"});
}

void chooseApps(Draw& draw, Plan& plan) {
  if (draw.onceIn(8))
    addProcessors(draw, plan);
  else if (std::ranges::count(plan.apps, AppKind::Reader, &App::kind) == 0)
    addApp(draw, plan, AppKind::Reader, "reader-1");

  const char* const timeout = plan.distance.sharedBandwidth == Link::kUnlimited ? "10000" : "30000";
  for (App& app : plan.apps) {
    if (app.kind == AppKind::Admin) continue;
    app.config["request.timeout.ms"] = {timeout, timeout};
    choose(draw, app, "klamm.max.connections.per.broker", {"2", "3", "", "", "", ""});
    if (app.kind == AppKind::Writer)
      configureForBacklogs(draw, app);
    else
      configureConsumer(draw, app);
  }
}

void addBacklog(Draw& draw, Plan& plan, Millis at) {
  const int bytes = plan.brokers * draw.between(5'000'000, 8'000'000);
  plan.faults.push_back({.kind = FaultKind::Backlog, .at = at, .bytes = static_cast<std::size_t>(bytes)});
}

}  // namespace

void addLongLinks(Draw& draw, Plan& plan) {
  plan.distance = anyDistance(draw);
  if (plan.brokers > 2 && !std::ranges::any_of(plan.faults, &Fault::isForever)) plan.brokers = draw.between(1, 2);
  plan.partitions = draw.oneOf({5, 12, 12, 20});
  chooseApps(draw, plan);

  std::erase_if(plan.faults, [](const Fault& fault) { return fault.kind == FaultKind::Recreate; });
  if (draw.onceIn(6))
    plan.faults.push_back(
        {.kind = FaultKind::LimitConnections, .lasts = draw.time(500, 4000), .seed = draw.nextSeed()});
  // Writers add connections within two seconds of the backlog, and readers within six.
  const Millis begins = draw.time(600, 900);
  for (Fault& fault : plan.faults) fault.at = begins + draw.time(400, draw.oneOf({2500, 7000}));
  addBacklog(draw, plan, begins);

  // Extra connections close after 5 to 10 s without load.
  if (draw.onceIn(2)) plan.minWriteTime = draw.time(12'000, 20'000);
  if (plan.brokers == 1 && draw.onceIn(3)) addBacklog(draw, plan, draw.time(5000, 25'000));
}

void checkLanes(Context& context) {
  if (!context.lanes) return;
  Report& report = context.world.trace().report;
  report[Count::RunsWithProduceLanes] = context.lanes->mostLanes(protocol::ApiKey::Produce) > 1 ? 1 : 0;
  report[Count::RunsWithFetchLanes] = context.lanes->mostLanes(protocol::ApiKey::Fetch) > 1 ? 1 : 0;
  if (!context.lanes->overlap().empty())
    context.reportViolation("a partition is on two connections", context.lanes->overlap());
}

}  // namespace klamm::sim

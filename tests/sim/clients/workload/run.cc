#include "sim/clients/workload/run.h"

#include <utility>
#include <vector>

#include "record/batch_builder.h"
#include "sim/clients/workload/admin_app.h"
#include "sim/clients/workload/budgets.h"
#include "sim/clients/workload/context.h"
#include "sim/clients/workload/default_member.h"
#include "sim/clients/workload/faults.h"
#include "sim/clients/workload/logs.h"
#include "sim/clients/workload/long_link.h"
#include "sim/clients/workload/member.h"
#include "sim/clients/workload/node_faults.h"
#include "sim/clients/workload/processor.h"
#include "sim/clients/workload/progress.h"
#include "sim/clients/workload/reader.h"
#include "sim/clients/workload/writer.h"

namespace klamm::sim {
namespace {

/// More than any run needs.
constexpr std::chrono::minutes kLongest{30};

void runApp(Context& context, GroupHistory& group, ProcessingHistory& processing, StartHistory& starts,
            const App& app) {
  switch (app.kind) {
    case AppKind::Writer:
      Writer(context, app).run();
      --context.activeWriters;
      if (context.activeWriters == 0) context.writtenAt = context.world.sinceStart();
      return;
    case AppKind::Reader:
      Reader(context, app).run();
      return;
    case AppKind::Member:
      if (context.plan.hasDefaultMembers)
        DefaultMember(context, app, starts).run();
      else
        Member(context, app, group).run();
      return;
    case AppKind::Admin:
      AdminApp(context, app).run();
      return;
    case AppKind::Processor:
      Processor(context, app, processing).run();
      return;
  }
}

void startApps(Context& context, GroupHistory& group, ProcessingHistory& processing, StartHistory& starts) {
  for (const App& app : context.plan.apps) {
    if (app.kind == AppKind::Writer) ++context.activeWriters;
    context.world.start(app.name, [&context, &group, &processing, &starts, &app] {
      try {
        runApp(context, group, processing, starts, app);
      } catch (const std::exception& error) {
        context.reportViolation("an unexpected exception", formatted("{}: {}", app.name, error.what()));
      }
    });
  }
}

/// Installs the checks of requests.
void watchRequests(Context& context) {
  const auto& apps = context.plan.apps;
  if (context.plan.distance.isLong()) context.lanes.emplace(context.cluster);
  context.cluster.onBatch = [&context](const Request& request, BytesView batch) {
    for (const App& app : context.plan.apps) {
      if (app.kind == AppKind::Writer && app.name == request.client()) checkBatchSize(context, app, batch);
    }
  };
  if (context.plan.has(FaultKind::Recreate)) return;  // these checks would need the deleted logs
  if (context.plan.hasFloods || std::ranges::any_of(apps, [](const App& app) { return app.has("acks", "0"); }))
    context.cluster.onWritten = [&context](const Buffer& frame) { context.history.frames.push_back(frame); };
  context.cluster.onFetch = [&context](const Request& request, const FetchSession& session) {
    for (const App& app : context.plan.apps) {
      if (app.kind == AppKind::Reader && app.name == request.client()) checkFetchBudget(context, app, session);
    }
  };
}

/// The library caches batch memory per OS thread. Fill that cache first, so that earlier runs cannot change which
/// allocation fails.
void keepMemory() {
  static bool mustStayInGroup = false;
  if (std::exchange(mustStayInGroup, true)) return;
  constexpr std::size_t kMoreThanAnyBatch = 2'000'000;
  const std::vector<std::byte> value(kMoreThanAnyBatch);
  record::BatchBuilder builder;
  (void)builder.append(0, std::nullopt, value);
  builder.extend(record::BatchMemory::allocate(1));  // a batch in several chunks needs a second buffer
  (void)builder.close({.compression = {.type = compress::CompressionType::Snappy}});
}

/// The complete state of a run.
struct RunState {
  RunState(const Plan& plan, Trace::Listener listener)
      : world(plan.seed, std::move(listener)),
        cluster(world, settingsOf(plan)),
        context{plan, world, cluster},
        group(context),
        processing(context),
        starts(context) {}

  static Cluster::Settings settingsOf(const Plan& plan) {
    return {.brokers = plan.brokers,
            .learnsWithin = plan.brokersLearnWithin,
            .noticesWithin = plan.controllerNoticesWithin,
            .hasSessions = plan.hasSessions,
            .hasRacks = plan.hasRacks,
            .maxMessageBytes = plan.maxMessageBytes,
            .distance = plan.distance};
  }

  World world;
  Cluster cluster;
  Context context;
  GroupHistory group;
  ProcessingHistory processing;
  StartHistory starts;
};

void checkEnd(Context& context, GroupHistory& group, World::StopReason end) {
  if (context.isOver()) return;
  if (end == World::StopReason::Stuck) {
    context.reportViolation("threads wait for ever", context.world.waitingThreadNames());
    return;
  }
  if (end == World::StopReason::TooLate) {
    context.reportViolation("the run does not end", context.world.waitingThreadNames());
    return;
  }
  if (end == World::StopReason::TooBusy) {
    context.reportViolation("threads are in a livelock", context.world.waitingThreadNames());
    return;
  }
  checkLogs(context);
  checkLanes(context);
  if (!context.isOver()) checkProgress(context);
  checkRefusedRecords(context);
  if (!context.isOver() && !context.plan.has(FaultKind::Recreate)) group.checkCommitted(Member::kGroup);
}

void countTooLarge(const Cluster& cluster, Report& report) {
  const Topic* topic = cluster.image().topic(Context::kTopic);
  if (topic == nullptr) return;
  for (const Partition& partition : topic->partitions) {
    report[Count::TooLargeBatches] += partition.log->tooLargeBatches();
    for (const PartitionLog::Batch& batch : partition.log->batches())
      if (partition.log->wasTooLarge(batch.header)) ++report[Count::StoredTooLargeBatches];
  }
}

Report runOnce(const Plan& plan, Trace::Listener listener) {
  keepMemory();
  auto state = std::make_unique<RunState>(plan, std::move(listener));
  auto& [world, cluster, context, group, processing, starts] = *state;
  world.yieldOnceIn(plan.yieldOnceIn);
  cluster.createTopic(Context::kTopic, plan.partitions);
  scheduleFaults(context);
  watchRequests(context);
  watchFrozenBroker(context);
  startApps(context, group, processing, starts);
  World::StopReason end = world.run(kLongest);
  if (end == World::StopReason::AllDone && !context.isOver()) {  // the last records are still in flight
    world.start("network", [&world = world] { world.sleep(seconds(1)); });
    end = world.run(kLongest);
  }
  checkEnd(context, group, end);
  Report report = world.trace().report;
  for (const auto& broker : cluster.brokers()) report[Count::Requests] += broker->requests();
  report[Count::SentRecords] = context.history.sent.size();
  countTooLarge(cluster, report);
  if (report.isGood()) return report;
  // A failed run leaves threads stopped in the middle of calls, holding locks, so it cannot be destroyed.
  static_cast<void>(state.release());
  Simulation::install(nullptr);
  net::SimulatedNetwork::install(nullptr);
  return report;
}

}  // namespace

Report run(const Plan& plan, Trace::Listener listener) {
  constexpr std::uint64_t kTwiceOnceIn = 100;
  const bool runsTwice = !listener && plan.seed % kTwiceOnceIn == 0;
  Report report = runOnce(plan, std::move(listener));
  if (runsTwice && report.isGood() && runOnce(plan, {}).fingerprint != report.fingerprint)
    report.violation = "two runs of one seed differ";
  return report;
}

}  // namespace klamm::sim

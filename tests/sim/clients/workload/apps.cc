#include "sim/clients/workload/apps.h"

#include <iterator>

namespace klamm::sim {

void choose(Draw& draw, App& app, const char* key, std::initializer_list<const char*> values) {
  app.config[key] = {draw.oneOf(values), values.end()[-1]};
}

namespace {

void configureClient(Draw& draw, App& app) {
  choose(draw, app, "request.timeout.ms", {"500", "1000", "2000", "3000"});
  choose(draw, app, "retry.backoff.ms", {"10", "100", "100"});
  choose(draw, app, "retry.backoff.max.ms", {"200", "1000"});
  choose(draw, app, "reconnect.backoff.ms", {"10", "50"});
  choose(draw, app, "reconnect.backoff.max.ms", {"100", "1000"});
  choose(draw, app, "socket.connection.setup.timeout.ms", {"500", "2000"});
  choose(draw, app, "socket.connection.setup.timeout.max.ms", {"2000"});
  choose(draw, app, "metadata.max.age.ms", {"1000", "9223372036854775807", "300000", "300000", "300000"});
  choose(draw, app, "connections.max.idle.ms", {"2000", "540000", "540000"});
}

void configureWriter(Draw& draw, App& app) {
  choose(draw, app, "acks", {"0", "1", "all", "all", "all"});
  const bool isIdempotent = app.has("acks", "all") && !draw.onceIn(4);
  app.config["enable.idempotence"] = {isIdempotent ? "true" : "false", isIdempotent ? "true" : "false"};
  choose(draw, app, "max.in.flight.requests.per.connection", {"1", "2", "5", "5"});
  choose(draw, app, "linger.ms", {"0", "0", "100", "1000", "5", "5"});
  choose(draw, app, "batch.size", {"0", "200", "1000", "16384", ""});
  choose(draw, app, "buffer.memory", {"20000", "100000", "33554432", "33554432"});
  choose(draw, app, "max.block.ms", {"100", "3000", "9223372036854775807", "60000", "60000"});
  choose(draw, app, "delivery.timeout.ms", {"5000", "10000", "120000"});
  if (draw.onceIn(3)) {  // the minimum, so that many faults expire records
    const Millis least = app.time("linger.ms") + app.time("request.timeout.ms");
    app.config["delivery.timeout.ms"].value = std::to_string(least.count());
  }
  choose(draw, app, "metadata.max.idle.ms", {"5000", "9223372036854775807", "300000", "300000"});
  // Not lz4: its output depends on what it compressed earlier.
  choose(draw, app, "compression.type", {"snappy", "zstd", "none", "none", "none", "none"});
  constexpr const char* kThreads[] = {"0", "1", "2", "4", ""};
  app.config["klamm.compression.threads"] = {kThreads[(app.seed >> 32) % std::size(kThreads)], ""};
  // Without responses, only a full buffer shows that a broker does not read. These writers send too little for a real
  // one.
  if (app.hasSmallSendBuffer()) app.config["send.buffer.bytes"] = {"2048", "2048"};
}

void configureReader(Draw& draw, App& app) {
  choose(draw, app, "fetch.max.wait.ms", {"50", "100", "500", "500", "500"});
  choose(draw, app, "fetch.min.bytes", {"1000", "1", "1", "1"});
  choose(draw, app, "fetch.max.bytes", {"1000", "10000", "52428800", "52428800"});
  choose(draw, app, "max.partition.fetch.bytes", {"100", "5000", "1048576", ""});
  // If the maximum fetch size were below the minimum, the broker would always wait.
  const auto isUsual = [&app](const char* key) { return app.config[key].value == app.config[key].usual; };
  const bool fetchesLarge = isUsual("max.partition.fetch.bytes") || app.has("max.partition.fetch.bytes", "1048576");
  if (!isUsual("fetch.max.bytes") || !fetchesLarge) app.config["fetch.min.bytes"] = {"1", "1"};
  choose(draw, app, "max.poll.records", {"1", "10", "500", "500"});
}

void configureMember(Draw& draw, App& app) {
  choose(draw, app, "session.timeout.ms", {"1000", "3000"});
  choose(draw, app, "heartbeat.interval.ms", {"100", "300"});
  choose(draw, app, "max.poll.interval.ms", {"1000", "3000"});
  choose(draw, app, "enable.auto.commit", {"true", "false", "false"});
  choose(draw, app, "auto.commit.interval.ms", {"0", "100", "1000"});
}

}  // namespace

void addApp(Draw& draw, Plan& plan, AppKind kind, const std::string& name) {
  App& app = plan.apps.emplace_back();
  app.kind = kind;
  app.name = name;
  app.begins = draw.time(0, 300);
  app.seed = draw.nextSeed();
  configureClient(draw, app);
  if (kind == AppKind::Writer) configureWriter(draw, app);
  if (kind == AppKind::Reader || kind == AppKind::Member) configureReader(draw, app);
  if (kind == AppKind::Member) configureMember(draw, app);
  if (kind == AppKind::Member && plan.isCooperative)
    app.config["partition.assignment.strategy"] = {"cooperative-sticky", "cooperative-sticky"};
  if (plan.hasRacks) app.config["client.rack"] = {std::to_string(draw.between(1, plan.brokers)), ""};
}

void addApps(Draw& draw, Plan& plan) {
  const int writers = draw.between(1, 2);
  const int readers = draw.oneOf({0, 1, 1, 2});
  const int members = draw.oneOf({0, 0, 0, 1, 2, 3});
  for (int i = 1; i <= writers; ++i) addApp(draw, plan, AppKind::Writer, "writer-" + std::to_string(i));
  for (int i = 1; i <= readers; ++i) addApp(draw, plan, AppKind::Reader, "reader-" + std::to_string(i));
  for (int i = 1; i <= members; ++i) addApp(draw, plan, AppKind::Member, "member-" + std::to_string(i));
  if (draw.onceIn(5)) addApp(draw, plan, AppKind::Admin, "manager");
}

void addProcessors(Draw& draw, Plan& plan) {
  plan.hasProcessors = true;
  std::erase_if(plan.apps, [](const App& app) { return app.kind != AppKind::Writer; });
  std::erase_if(plan.faults, [](const Fault& fault) { return fault.kind == FaultKind::Recreate; });
  for (int i = draw.between(1, 3); i > 0; --i) {
    addApp(draw, plan, AppKind::Member, "processor-" + std::to_string(i));  // for a member's settings
    plan.apps.back().kind = AppKind::Processor;
    plan.apps.back().config.erase("enable.auto.commit");
  }
}

}  // namespace klamm::sim

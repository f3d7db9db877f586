#include "sim/cluster/cluster.h"

#include "controller/quorum_controller.h"
#include "handlers/handler.h"
#include "record/batch_builder.h"
#include "server/server.h"
#include "support/fakes/faulty_disk.h"
#include "support/fakes/seeded_executor.h"

namespace klamm::cluster_sim {

using broker::config::BrokerConfig;
using broker::server::Server;

struct Cluster::NodeProcess {
  NodeProcess(Cluster& cluster, std::int32_t id)
      : loop(cluster.scheduler),
        worker(loop, *cluster.random),
        secondWorker(loop, *cluster.random),
        cleaner(loop, *cluster.random),
        transport(cluster.network.makeTransport(id, loop, loop.process)) {}

  /// Binds one listener, and returns it as the node advertises it.
  broker::image::BrokerEndpoint listen(std::unique_ptr<Server>& server, const std::string& name, int port,
                                       const broker::server::HandlerTable& table, broker::BrokerContext*& served) {
    Server::Options options;
    options.listeners.push_back({.name = name, .hosts = {"host"}, .port = static_cast<std::uint16_t>(port)});
    server = std::make_unique<Server>(*transport, table, broker::server::runHandlersIn(served), options, Log());
    (void)server->bind();
    return {name, "host", static_cast<std::uint16_t>(port)};
  }

  sim::ProcessLoop loop;
  disk_sim::SeededExecutor worker;
  disk_sim::SeededExecutor secondWorker;  ///< of the second log directory
  disk_sim::SeededExecutor cleaner;
  std::unique_ptr<net::Transport> transport;
  std::unique_ptr<broker::Node> node;
  broker::BrokerContext* context = nullptr;
  broker::BrokerContext* controllerContext = nullptr;
  std::unique_ptr<Server> brokerServer;
  std::unique_ptr<Server> controllerServer;
  bool isStopping = false;
  bool hasFailingDirectory = false;
  bool isDirectoryReplaced = false;
};

struct Cluster::Machine {
  Machine(std::int32_t id, BrokerConfig settings, std::uint64_t seed)
      : place(id), nodeId(id), port(Network::brokerPort(id)), config(std::move(settings)), disk(seed) {
    mount("/data");
    mount("/more");
  }
  /// Puts an empty disk at this path.
  void mount(const std::string& directory) {
    const std::string root = "/";
    (void)disk.removeAll(directory);
    (void)disk.createDirectory(directory);
    (void)disk.sync({&root, 1});
  }
  void copyFrom(test::FaultyDisk& from, const std::string& directory) {
    std::vector<std::string> paths;
    for (const auto& entry : from.list(directory).value_or(std::vector<broker::log::DirectoryEntry>())) {
      const std::string& path = paths.emplace_back(directory + "/" + entry.name);
      if (entry.isDirectory) {
        (void)disk.createDirectory(path);
        copyFrom(from, path);
      } else {
        const std::string content = from.peek(path).value();
        (void)disk.write(path, asBytes(content));
      }
    }
    paths.push_back(directory);
    (void)disk.sync(paths);
  }

  std::int32_t place;  ///< the id by which the cluster's methods name it
  std::int32_t nodeId;
  int port;
  BrokerConfig config;
  test::FaultyDisk disk;
  int boots = 0;
  int starts = 0;
  std::unique_ptr<NodeProcess> running;
};

Cluster::Cluster(Options options)
    : random(seededRandom(options.seed)), scheduler(std::move(options.listener)), options_(std::move(options)) {
  for (std::int32_t id = 1; id <= twin(); ++id)
    machines_.push_back(std::make_unique<Machine>(id, configOf(id), random->next()));
  for (std::int32_t id = 1; id <= size(); ++id) start(id);
}

Cluster::~Cluster() {
  for (const auto& host : machines_) end(*host);
}

Cluster::Machine& Cluster::machine(std::int32_t id) { return *machines_.at(static_cast<std::size_t>(id - 1)); }

BrokerConfig Cluster::configOf(std::int32_t id) const {
  const std::int32_t first = firstVoter();
  BrokerConfig::Entries entries = options_.config;
  entries.emplace_back("node.id", std::to_string(id));
  entries.emplace_back("log.dirs", options_.hasSecondDirectory ? "/data,/more" : "/data");
  entries.emplace_back("broker.rack", formatted("rack{}", id));
  const char* brokerRoles = isVoter(id) ? "broker,controller" : "broker";
  entries.emplace_back("process.roles", id > options_.brokers ? "controller" : brokerRoles);
  entries.emplace_back("controller.quorum.voters",
                       formatted("{0}@host:{0}3,{1}@host:{1}3,{2}@host:{2}3", first, first + 1, first + 2));
  return BrokerConfig::make(entries).value();
}

void Cluster::start(std::int32_t id) {
  Machine& host = machine(id);
  if (host.running) return;
  trace.logEvent("node {} starts", id);
  host.running = std::make_unique<NodeProcess>(*this, host.nodeId);
  host.starts = ++starts_;
  NodeProcess& run = *host.running;
  run.loop.process->afterEvent = [this, &host] { noteEvent(host); };
  broker::Node::Options options{
      .config = host.config, .disk = host.disk, .worker = run.worker, .loop = run.loop, .random = *random};
  if (trace.hasListener())
    options.log =
        Log([this, &host](LogLevel, std::string_view line) { trace.logEvent("node {}: {}", host.place, line); });
  if (host.nodeId <= options_.brokers)
    options.endpoints = {
        run.listen(run.brokerServer, "PLAINTEXT", host.port, broker::handlers::handlerTable(), run.context)};
  if (host.config.text("process.roles") != "broker")
    options.controllerEndpoints = {run.listen(run.controllerServer, "CONTROLLER", Network::controllerPort(id),
                                              broker::handlers::controllerTable(), run.controllerContext)};
  options.diskWorkerAt = [&run](std::size_t index) -> broker::Executor& {
    return index == 0 ? run.worker : run.secondWorker;
  };
  options.cleanerAt = [&run](std::size_t) -> broker::Executor& { return run.cleaner; };
  options.bootId = std::to_string(host.boots);
  options.failed = [this, &host](const Error& error) { onFailed(host, error); };
  options.transport = run.transport.get();
  options.clusterId = "klammTestKafkaCluster0";
  options.caughtUp = [&run] { (void)run.brokerServer->start(); };
  auto started = broker::Node::start(std::move(options));
  if (!started) {
    trace.reportViolation("a node does not start", started.error().context());
    end(host);
    return;
  }
  run.node = *std::move(started);
  run.context = &run.node->context();
  run.controllerContext = &run.node->controllerContext();
  if (run.controllerServer) (void)run.controllerServer->start();
}

/// Even without a twin, the late registration of a killed process can take the id of a fenced one.
void Cluster::onFailed(Machine& host, const Error& error) {
  const bool isUnreported =
      error.code() == ErrorCode::RequestTimedOut && host.running && host.running->hasFailingDirectory;
  if (error.code() != ErrorCode::StaleBrokerEpoch && error.code() != ErrorCode::DuplicateBrokerRegistration &&
      !isUnreported)
    trace.reportViolation("a node failed without a disk fault");
  stop(host);
}

void Cluster::end(Machine& host) {
  if (!host.running) return;
  NodeProcess& run = *host.running;
  run.loop.process->isAlive = false;
  host.disk.endProcessAfter(0);
  run.brokerServer.reset();
  run.controllerServer.reset();
  run.node.reset();
  network.endProcess(*run.loop.process);
  const bool isDirectoryReplaced = run.isDirectoryReplaced;
  host.running.reset();
  host.disk.restartProcess();
  host.disk.heal();
  if (isDirectoryReplaced) host.mount("/more");
}

void Cluster::noteEvent(Machine& host) {
  const auto& seen = host.running->controllerContext->image;
  if (seen->offset() > image_->offset()) image_ = seen;
  if (afterEvent) afterEvent(host.place);
}

void Cluster::kill(std::int32_t id, bool losesPower) {
  trace.logEvent("node {} {}", id, losesPower ? "loses power" : "is killed");
  end(machine(id));
  if (!losesPower) return;
  machine(id).disk.losePower();
  machine(id).boots = ++starts_;
}

void Cluster::stop(std::int32_t id) { stop(machine(id)); }

void Cluster::stop(Machine& host) {
  NodeProcess* run = host.running.get();
  if (run == nullptr || std::exchange(run->isStopping, true)) return;
  trace.logEvent("node {} stops", host.place);
  const auto close = [this, &host, run] {
    run->node->close();
    run->cleaner.finish();
    run->worker.finish();
    run->secondWorker.finish();
    if (!run->node->closeLogs() && !run->hasFailingDirectory) trace.reportViolation("a node cannot close its logs");
    end(host);
  };
  run->loop.post([run, close] { run->node->leave([run, close] { run->loop.post(close); }); });
}

void Cluster::freeze(std::int32_t id, Duration time) {
  if (!machine(id).running) return;
  trace.logEvent("node {} is frozen for {} ms", id, std::chrono::duration_cast<Millis>(time).count());
  TimePoint& until = machine(id).running->loop.process->frozenUntil;
  until = std::max(until, scheduler.now() + time);
}

void Cluster::copyToTwin(std::int32_t id) {
  trace.logEvent("the directories of node {} are copied to machine {}", id, twin());
  Machine& copy = machine(twin());
  end(copy);
  copy.nodeId = id;
  copy.config = machine(id).config;
  copy.boots = ++starts_;  // no two boots share an id
  for (const char* directory : {"/data", "/more"}) {
    copy.mount(directory);
    copy.copyFrom(machine(id).disk, directory);
  }
}

void Cluster::swapWithTwin(std::int32_t id) {
  trace.logEvent("machines {} and {} swap their names", id, twin());
  std::swap(machine(id).place, machine(twin()).place);
  std::swap(machines_.at(static_cast<std::size_t>(id - 1)), machines_.back());
}

void Cluster::swapAddresses(std::int32_t first, std::int32_t second) {
  trace.logEvent("nodes {} and {} swap their addresses", first, second);
  std::swap(machine(first).port, machine(second).port);
}

void Cluster::toggleDirectory(std::int32_t id, bool keepsPartitions) {
  Machine& host = machine(id);
  const bool isRemoved = host.config.text("log.dirs") != "/data";
  trace.logEvent("node {} {} its second directory{}", id, isRemoved ? "loses" : "gains",
                 isRemoved && keepsPartitions ? ", but not the partitions" : "");
  host.config.set("log.dirs", isRemoved ? "/data" : "/data,/more");
  for (const auto& entry : host.disk.list("/more").value_or(std::vector<broker::log::DirectoryEntry>())) {
    const std::string target = "/data/" + entry.name;
    if (keepsPartitions && entry.isDirectory && !host.disk.exists(target).value())
      (void)host.disk.rename("/more/" + entry.name, target);
  }
  const std::string changed[] = {"/data", "/more"};
  (void)host.disk.sync(changed);
  host.mount("/more");
}

void Cluster::fence(std::int32_t id) {
  if (controller() == 0) return;
  broker::BrokerContext& context = node(controller())->controllerContext();
  context.loop.post([&context, id, epoch = image_->broker(id)->epoch] {
    if (context.quorum->isActive()) context.quorum->fence(id, epoch, "the simulation says so");
  });
}

void Cluster::slowDisk(std::int32_t id, Duration time) {
  if (!machine(id).running) return;
  trace.logEvent("the disk of node {} is slow", id);
  machine(id).running->worker.slowUntil(scheduler.now() + time);
  machine(id).running->cleaner.slowUntil(scheduler.now() + time);
}

void Cluster::failDirectory(std::int32_t id, bool isReplaced) {
  NodeProcess* run = machine(id).running.get();
  if (!options_.hasSecondDirectory || run == nullptr || std::exchange(run->hasFailingDirectory, true)) return;
  trace.logEvent("a log directory of node {} begins to fail{}", id, isReplaced ? " and will be replaced" : "");
  run->isDirectoryReplaced = isReplaced;
  machine(id).disk.failCall(test::DiskCall::Write, "/more", 0);
}

bool Cluster::hasFailingDirectory(std::int32_t id) {
  return machine(id).running && machine(id).running->hasFailingDirectory;
}

int Cluster::starts(std::int32_t id) { return machine(id).starts; }

broker::Node* Cluster::node(std::int32_t id) { return machine(id).running ? machine(id).running->node.get() : nullptr; }

broker::log::Disk& Cluster::disk(std::int32_t id) { return machine(id).disk; }

bool Cluster::serves(std::int32_t id) {
  return node(id) != nullptr && node(id)->isLive() && machine(id).running->loop.process->frozenUntil < scheduler.now();
}

broker::Partition* Cluster::replica(std::int32_t id, const TopicPartition& partition) {
  return node(id) == nullptr ? nullptr : node(id)->context().replicas.find(partition);
}

std::int32_t Cluster::controller() {
  broker::raft::Leadership latest{0, 0};
  for (std::int32_t id = 1; id <= size(); ++id) {
    const auto known = node(id) == nullptr ? latest : node(id)->leadership();
    if (known.leaderId == id && known.epoch > latest.epoch) latest = known;
  }
  return latest.leaderId;
}

bool Cluster::await(const std::function<bool()>& holds, Duration limit) {
  for (const TimePoint until = scheduler.now() + limit; !holds(); pass(Millis(10)))
    if (scheduler.now() >= until || !trace.isGood()) return false;
  return true;
}

void Cluster::produce(std::int32_t id, const TopicPartition& partition, const std::string& value,
                      broker::AppendCallback done) {
  record::BatchBuilder batch;
  (void)batch.append(scheduler.clock().wallMillis(), std::nullopt, asBytes(value));
  node(id)->context().replicas.append(partition, batch.close({}).value(), {}, std::move(done));
}

std::vector<Record> Cluster::read(broker::Partition& replica, std::int64_t from) {
  return sim::readRecords(replica.log(), from).value_or(std::vector<Record>());
}

}  // namespace klamm::cluster_sim

#include "broker.h"

#include <unistd.h>

#include <chrono>
#include <system_error>

#include "base/platform/system.h"
#include "base/process.h"
#include "config/authorizer_config.h"
#include "config/consumer_groups.h"
#include "config/node_config.h"
#include "faults/decorators.h"
#include "handlers/handler.h"
#include "net/address.h"
#include "node/node.h"
#include "node/node_metrics.h"
#include "server/certificate_reloader.h"
#include "server/line_limiter.h"
#include "server/server.h"
#include "work/executor.h"

namespace klamm::broker {
namespace {

constexpr auto kCloseConnections = std::chrono::seconds(1);
constexpr auto kDrainCheck = std::chrono::milliseconds(2);

[[nodiscard]] Result<server::Server::Options> serverOptions(const config::BrokerConfig& config) {
  server::Server::Options options;
  options.limits = server::ConnectionLimits::from(config);
  options.counts.total = static_cast<std::uint64_t>(config.number("max.connections"));
  options.counts.perIp = static_cast<std::uint64_t>(config.number("max.connections.per.ip"));
  KLAMM_TRY_ASSIGN(const auto overrides, config::connectionOverridesOf(config));
  for (const auto& [host, count] : overrides) {
    KLAMM_TRY_ASSIGN(const auto addresses, net::systemLookUp(host, 0));
    for (const net::SocketAddress& address : addresses)
      options.counts.perIpOverrides[address.toEndpoint().host] = count;
  }
  options.socket.sendBuffer =
      config.isSet("socket.send.buffer.bytes") ? static_cast<int>(config.number("socket.send.buffer.bytes")) : -1;
  options.socket.receiveBuffer =
      config.isSet("socket.receive.buffer.bytes") ? static_cast<int>(config.number("socket.receive.buffer.bytes")) : -1;
  options.backlog = static_cast<int>(config.number("socket.listen.backlog.size"));
  return options;
}

/// Replaces a wildcard address with the loopback address, which users can connect to.
[[nodiscard]] net::Endpoint reachable(net::Endpoint bound) {
  if (bound.host == "0.0.0.0") bound.host = "127.0.0.1";
  if (bound.host == "::") bound.host = "::1";
  return bound;
}

/// Returns the default host to advertise for a listener. For a wildcard address, this is the machine's name.
[[nodiscard]] std::string advertisedHost(const std::string& bound) {
  if (bound != "0.0.0.0" && bound != "::") return bound;
  char name[256] = {};
  return ::gethostname(name, sizeof(name) - 1) == 0 && name[0] != '\0' ? name : "localhost";
}

/// Returns the endpoints to advertise. If a listener binds several addresses and advertises none, its host is left
/// empty unless `needsHosts` is set.
[[nodiscard]] std::vector<image::BrokerEndpoint> endpointsOf(const server::Server* server, bool needsHosts) {
  std::vector<image::BrokerEndpoint> endpoints;
  if (!server) return endpoints;
  for (const server::ListenerConfig& listener : server->listeners()) {
    const net::Endpoint* bound = server->boundAddress(listener.name);
    const std::uint16_t port = bound == nullptr ? listener.port : bound->port;
    const bool hasOneAddress = listener.hosts == std::vector{advertisedHost(listener.hosts.front())};
    const std::string host = needsHosts || hasOneAddress ? advertisedHost(listener.hosts.front()) : std::string();
    image::BrokerEndpoint endpoint{.listener = listener.name,
                                   .host = host,
                                   .port = port,
                                   .securityProtocol = static_cast<std::int16_t>(listener.protocol)};
    if (!listener.advertised.host.empty()) endpoint.host = listener.advertised.host;
    if (listener.advertised.port != 0) endpoint.port = listener.advertised.port;
    endpoints.push_back(std::move(endpoint));
  }
  return endpoints;
}

}  // namespace

/// Member order matters: the components are built in this order and destroyed in reverse.
struct Broker::Components {
  explicit Components(const BrokerOptions& options)
      : options(options),
        disk(log::makeSystemDisk(options.durable)),
        loop(net::makeLoop()),
        transport(net::makeTransport(*loop, options.log)),
        compute(makeWorker()),
        quorumWorker(makeWorker()),
        log(server::limitLines(options.log, loop->clock())) {
    if (options.faults.faultTable == nullptr) return;
    disk = faults::withDiskFaults(std::move(disk), options.faults, isEnding);
    transport = faults::withLinkFaults(std::move(transport), options.faults);
    hook = faults::makeRequestFaults(*loop, options.faults);
  }

  [[nodiscard]] std::unique_ptr<Executor> makeWorker() {
    return std::make_unique<ThreadExecutor>([this](ThreadExecutor::Task task) { (void)loop->post(std::move(task)); });
  }

  /// Returns a function that looks up a worker in `pool`, which grows as needed.
  [[nodiscard]] std::function<Executor&(std::size_t)> workersOf(std::vector<std::unique_ptr<Executor>>& pool) {
    return [this, &pool](std::size_t index) -> Executor& {
      while (pool.size() <= index) pool.push_back(makeWorker());
      return *pool[index];
    };
  }
  /// Finishes the queued jobs. The worker threads must end before the node is destroyed.
  void endWorkers() {
    cleaners.clear();
    compute.reset();
    quorumWorker.reset();
    diskWorkers.clear();
  }

  const BrokerOptions& options;
  std::atomic<bool> isEnding = false;  ///< an injected disk delay must not hold up shutdown
  std::unique_ptr<log::Disk> disk;
  std::unique_ptr<net::Loop> loop;
  std::unique_ptr<net::Transport> transport;
  std::vector<std::unique_ptr<Executor>> diskWorkers;
  std::unique_ptr<Executor> compute;  ///< for CPU-heavy work
  std::unique_ptr<Executor> quorumWorker;
  std::vector<std::unique_ptr<Executor>> cleaners;
  Log log;
  server::CertificateReloader certificates{options.config, log};
  std::unique_ptr<Node> node;
  std::unique_ptr<server::RequestHook> hook;  ///< null without faults
  BrokerContext* context = nullptr;
  std::unique_ptr<server::Server> server;  ///< null on a controller-only node
  BrokerContext* controllerContext = nullptr;
  std::unique_ptr<server::Server> controllerServer;  ///< null without controller listeners
  bool handsOver = true;
  bool stopping = false;

  [[nodiscard]] Result<std::unique_ptr<server::Server>> bind(std::vector<server::ListenerConfig> listeners,
                                                             const server::HandlerTable& table,
                                                             BrokerContext*& context);
  [[nodiscard]] Status startControllerServer();
  void closeServers();
  void shutDown();
  void stopWhenDrained(TimePoint deadline);
};

Result<std::unique_ptr<server::Server>> Broker::Components::bind(std::vector<server::ListenerConfig> listeners,
                                                                 const server::HandlerTable& table,
                                                                 BrokerContext*& broker) {
  if (listeners.empty()) return std::unique_ptr<server::Server>();
  KLAMM_TRY_ASSIGN(auto settings, serverOptions(options.config));
  if (&broker == &controllerContext)
    settings.counts = {};  // limits for clients must not lock out the cluster's nodes
  else if (options.config.isSet("controller.listener.names"))
    settings.peerListener = config::interBrokerListenerOf(options.config);
  for (server::ListenerConfig& listener : listeners)
    KLAMM_TRY(server::enableMechanisms(
        listener, options.config,
        {.scramUsers = [this](security::Hash hash,
                              const std::string& user) { return node->scramCredential(hash, user); },
         .clock = &loop->clock(),
         .log = log}));
  for (const server::ListenerConfig& listener : listeners) certificates.add(listener.name, listener.tls);
  settings.listeners = std::move(listeners);
  if (options.logRequests) settings.requests = options.log;
  if (hook) {
    settings.servePrivate = [this, &broker](const protocol::RequestFrame& request, server::SendResponse send) {
      return hook->servePrivate(*broker, request, std::move(send));
    };
  }
  settings.metrics = options.metrics;
  auto made = std::make_unique<server::Server>(*transport, table, server::runHandlersIn(broker, hook.get()),
                                               std::move(settings), log);
  KLAMM_TRY(made->bind());
  return made;
}

/// With an authorizer, only early.start.listeners open now.
Status Broker::Components::startControllerServer() {
  if (!controllerServer) return {};
  controllerServer->setAuthorizer(controllerContext->authorizer);
  KLAMM_TRY_ASSIGN(const auto access, config::authorizerOf(options.config));
  return access ? controllerServer->startEarly(access->earlyListeners) : controllerServer->start();
}

/// Runs on the loop. Hands leadership over to other nodes, then completes the waiting requests before the connections
/// close.
void Broker::Components::shutDown() {
  if (std::exchange(stopping, true)) return;
  if (!handsOver) {
    closeServers();
    return;
  }
  node->leave([this] { closeServers(); });
}

void Broker::Components::closeServers() {
  if (hook) hook->close();
  node->close();
  const TimePoint deadline = loop->now() + kCloseConnections;
  if (server) server->close(deadline);
  if (controllerServer) controllerServer->close(deadline);
  stopWhenDrained(deadline);
}

void Broker::Components::stopWhenDrained(TimePoint deadline) {
  const bool isDrained = (!server || server->isDrained()) && (!controllerServer || controllerServer->isDrained());
  if (isDrained || loop->now() >= deadline + kDrainCheck) {
    loop->stop();
    return;
  }
  (void)loop->schedule(loop->now() + kDrainCheck, [this, deadline] { stopWhenDrained(deadline); });
}

Broker::Broker(BrokerOptions options) : options_(std::move(options)) {}

Result<std::unique_ptr<Broker>> Broker::start(BrokerOptions options) {
  KLAMM_TRY_ASSIGN(std::unique_ptr<Broker> broker, bind(std::move(options)));
  KLAMM_TRY(broker->run());
  while (!broker->waitUntilLive(std::chrono::seconds(1))) {
    if (broker->hasFailed()) return klamm::fail(ErrorCode::KafkaStorageError, "the node has failed: see its log");
  }
  return broker;
}

/// Binds before changing the directories, so that a port conflict leaves nothing on disk.
Result<std::unique_ptr<Broker>> Broker::bind(BrokerOptions options) {
  std::unique_ptr<Broker> broker(new Broker(std::move(options)));
  KLAMM_TRY(broker->open());
  return broker;
}

Status Broker::open() {
  // Set both keys, so that DescribeConfigs reports the id in use however it was configured.
  KLAMM_TRY_ASSIGN(const std::int32_t id, config::nodeIdOf(options_.config));
  options_.config.set("node.id", std::to_string(id));
  options_.config.set("broker.id", std::to_string(id));
  if (!options_.hasShortcuts) KLAMM_TRY(config::useKafkaGroupDefaults(options_.config));
  components_ = std::make_unique<Components>(options_);
  Components& components = *components_;
  if (config::isBroker(options_.config)) {
    KLAMM_TRY_ASSIGN(auto listeners, server::listenersOf(options_.config));
    KLAMM_TRY_ASSIGN(components.server,
                     components.bind(std::move(listeners), handlers::handlerTable(), components.context));
    address_ = reachable(*components.server->boundAddress(components.server->listeners().front().name));
  }
  if (config::isController(options_.config)) {
    KLAMM_TRY_ASSIGN(auto listeners, server::controllerListenersOf(options_.config));
    KLAMM_TRY_ASSIGN(components.controllerServer,
                     components.bind(std::move(listeners), handlers::controllerTable(), components.controllerContext));
  }
  if (components.controllerServer)
    controllerAddress_ =
        reachable(*components.controllerServer->boundAddress(components.controllerServer->listeners().front().name));
  return {};
}

/// Runs on the caller's thread, before the loop starts.
Status Broker::run(const std::string& voters) {
  Components& components = *components_;
  if (!voters.empty()) options_.config.set("controller.quorum.voters", voters);
  std::map<std::string, std::string> hosts;
  for (const auto& endpoint : endpointsOf(components.server.get(), /*needsHosts=*/true))
    hosts[endpoint.listener] = endpoint.host;
  KLAMM_TRY_ASSIGN(auto tls, server::tlsToControllers(options_.config));
  const std::string listener = config::interBrokerListenerOf(options_.config);
  const bool hasPeers = options_.config.isSet("controller.listener.names");
  auto brokerTls = server::tlsTo(options_.config, hasPeers ? listener : std::string());
  KLAMM_TRY_ASSIGN(auto sasl, server::saslToControllers(options_.config, components.log));
  auto brokerSasl = server::saslToBrokers(options_.config, hasPeers ? listener : std::string(), components.log);
  // A controller only watches the brokers' ports, which also works without TLS and without a login.
  if (!brokerTls && components.server) return klamm::fail(brokerTls.error());
  if (!brokerSasl && components.server) return klamm::fail(brokerSasl.error());
  if (tls) components.certificates.add(config::controllerListenerNamesOf(options_.config).front(), tls);
  components.certificates.add(listener, brokerTls.value_or(nullptr));
  KLAMM_TRY_ASSIGN(
      components.node,
      Node::start({.config = options_.config,
                   .disk = *components.disk,
                   .worker = *components.compute,
                   .loop = *components.loop,
                   .random = systemRandom(),
                   .quorumWorker = hasPeers ? components.quorumWorker.get() : nullptr,
                   .diskWorkerAt = components.workersOf(components.diskWorkers),
                   .cleanerAt = components.workersOf(components.cleaners),
                   .log = components.log,
                   .endpoints = endpointsOf(components.server.get(), /*needsHosts=*/false),
                   .defaultHosts = std::move(hosts),
                   .controllerEndpoints = endpointsOf(components.controllerServer.get(), /*needsHosts=*/true),
                   .bootId = platform::bootId(),
                   .failed = [this](const Error& error) { fail(error); },
                   .transport = components.transport.get(),
                   .tls = std::move(tls),
                   .brokerListener = listener,
                   .brokerTls = brokerTls.value_or(nullptr),
                   .sasl = std::move(sasl),
                   .brokerSasl = brokerSasl.value_or(nullptr),
                   .certificates = &components.certificates,
                   .clusterId = options_.clusterId,
                   .isTemporary = !options_.durable,
                   .hasShortcuts = options_.hasShortcuts,
                   .aclsLoaded = [this] { acceptOnControllerListeners(); },
                   .caughtUp = [this] { acceptOn(*components_->server); },
                   .live = [this] { setLive(); },
                   .ages = {options_.faults.faultTable ? &options_.faults.faultTable->advances : nullptr}}));
  return startLoop();
}

/// Connects the node to the servers, and starts the loop's thread.
Status Broker::startLoop() {
  Components& components = *components_;
  components.context = &components.node->context();
  components.controllerContext = &components.node->controllerContext();
  KLAMM_TRY(components.startControllerServer());
  if (components.server) components.server->setAuthorizer(components.context->authorizer);
  if (components.server) components.server->setQuotas(components.context->quotas);
  if (components.node->isLive()) KLAMM_TRY(components.server->start());
  if (components.node->isLive() || !components.server) setLive();
  try {
    thread_ = startThread([components = components_.get()] { components->loop->run(); });
  } catch (const std::system_error& error) {
    return klamm::fail(ErrorCode::IoFailed, std::string("cannot start the broker's thread: ") + error.what());
  }
  return {};
}

void Broker::acceptOn(server::Server& server) {
  if (const Status started = server.start(); !started) {
    components_->log.error("stopping the broker: {}", started.error().context());
    fail(started.error());
  }
}

/// Posts the work, because the node may not have finished starting.
void Broker::acceptOnControllerListeners() {
  (void)components_->loop->post([this] {
    if (components_->controllerServer && !components_->stopping) acceptOn(*components_->controllerServer);
  });
}

void Broker::setLive() {
  const MutexLock lock(mutex_);
  isLive_ = true;
  changed_.notifyAll();
}

bool Broker::waitUntilLive(Duration limit) {
  const MutexLock lock(mutex_);
  return changed_.waitUntil(mutex_, systemClock().now() + limit, [this]() KLAMM_REQUIRES(mutex_) { return isLive_; });
}

/// Runs on the loop and ends its thread. The owner only has to call stop().
void Broker::fail(const Error& error) {
  failed_ = true;
  (void)components_->loop->post([components = components_.get()] { components->shutDown(); });
  if (options_.failed) options_.failed(error);
}

Broker::~Broker() { abandon(); }

void Broker::endLoop() {
  if (thread_.joinable()) thread_.join();
}

bool Broker::pause(Duration limit) {
  {
    const MutexLock lock(mutex_);
    const bool wasPaused = std::exchange(isPaused_, true);
    if (wasPaused || !thread_.joinable()) return hasPaused_;
  }
  const bool isRunning = components_->loop->post([this] {
    const MutexLock lock(mutex_);
    hasPaused_ = true;
    changed_.notifyAll();
    changed_.wait(mutex_, [this]() KLAMM_REQUIRES(mutex_) { return !isPaused_; });
    hasPaused_ = false;
    changed_.notifyAll();
  });
  const MutexLock lock(mutex_);
  return !isRunning || changed_.waitUntil(mutex_, systemClock().now() + limit,
                                          [this]() KLAMM_REQUIRES(mutex_) { return hasPaused_; });
}

void Broker::resume() {
  const MutexLock lock(mutex_);
  isPaused_ = false;
  changed_.notifyAll();
  changed_.wait(mutex_, [this]() KLAMM_REQUIRES(mutex_) { return !hasPaused_; });
}

bool Broker::isPaused() {
  const MutexLock lock(mutex_);
  return isPaused_;
}

void Broker::readMetrics(std::function<void(NodeMetrics)> done) {
  (void)components_->loop->post([components = components_.get(), done = std::move(done)] {
    if (components->stopping) return;
    readNodeMetrics(*components->controllerContext, [components, done](NodeMetrics state) {
      for (const auto* server : {components->server.get(), components->controllerServer.get()})
        if (server != nullptr) state.connections += server->connectionCount();
      done(std::move(state));
    });
  });
}

Status Broker::stop(bool handsOver) {
  if (components_ && !components_->node) abandon();  // bound, but never run
  if (!components_) return {};
  components_->isEnding = true;
  resume();
  if (thread_.joinable()) {
    (void)components_->loop->post([components = components_.get(), handsOver] {
      components->handsOver = handsOver;
      components->shutDown();
    });
  }
  endLoop();
  Components& components = *components_;
  components.server.reset();
  components.controllerServer.reset();
  components.endWorkers();
  const Status closed = components.node->closeLogs();
  components_.reset();
  return closed;
}

void Broker::abandon() {
  if (!components_) return;
  components_->loop->stop();
  components_->isEnding = true;
  resume();
  endLoop();
  components_->server.reset();
  components_->controllerServer.reset();
  components_->endWorkers();
  components_.reset();
}

}  // namespace klamm::broker

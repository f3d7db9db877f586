#include <klamm/broker/embedded.h>
#include <klamm/detail/cancellation.h>
#include <klamm/exceptions.h>
#include <stdlib.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <future>
#include <new>
#include <system_error>
#include <utility>
#include <vector>

#include "async_log.h"
#include "authentication/local_security.h"
#include "base/format.h"
#include "base/logging.h"
#include "base/process.h"
#include "base/text.h"
#include "broker.h"
#include "config/file_check.h"
#include "config/local_cluster.h"
#include "config/node_config.h"
#include "config/provided_values.h"
#include "faults/http.h"
#include "faults/injector.h"
#include "faults/journal.h"
#include "log/disk.h"
#include "log/meta_properties.h"
#include "net/held_port.h"
#include "raft/format.h"

namespace klamm::broker {

using faults::NodeState;
using faults::Slot;

struct [[gnu::visibility("hidden")]] Embedded::State {
  /// One node. It keeps its ports and directory across restarts.
  struct Node {
    int id = 1;
    std::uint16_t port = 0;
    std::uint16_t controllerPort = 0;
    std::string directory = {};
    std::unique_ptr<Broker> broker = {};
    std::future<void> stopped = {};  ///< tracks a broker shutdown that runs outside the lock

    void awaitStop() const {
      if (stopped.valid()) stopped.wait();
    }
    [[nodiscard]] bool isRunning() const noexcept { return broker && !broker->hasFailed(); }
  };
  EmbeddedOptions options;
  authentication::LocalSecurity security;
  std::unique_ptr<AsyncLog> lines;  ///< null without a sink
  Log log;
  std::string directory;
  bool temporary = false;
  bool hasWarned = false;  ///< about the settings, which are the same for every node and restart
  std::string clusterId;   ///< empty for a standalone node
  std::optional<faults::FaultTable> faultTable;
  std::shared_ptr<faults::Journal> journal;  ///< null without a fault port
  Mutex mutex;                               ///< guards `nodes`
  std::vector<Node> nodes;
  std::vector<std::unique_ptr<net::HeldPort>> heldPorts;  ///< so that a stopped node finds its ports free again
  class Control;
  std::unique_ptr<faults::Nodes> control;
  std::atomic<bool> isEnding = false;
  std::optional<faults::Injector> injector;
  std::unique_ptr<faults::HttpEndpoint> endpoint;

  const OwningProcess owningProcess = {};

  /// Does nothing in a forked child: the broker and its directory belong to the parent.
  static void operator delete(State* state, std::destroying_delete_t) {
    const klamm::detail::CancellationGuard noCancel;
    if (!state->owningProcess.isCurrent()) return;
    state->~State();
    ::operator delete(state);
  }
  ~State() {
    isEnding = true;
    endpoint.reset();
    (void)stop();
    if (temporary) (void)log::systemDisk().removeAll(directory);
  }
  /// A forked child shares the parent's sockets, but has none of its threads.
  void checkProcess() const {
    if (!owningProcess.isCurrent())
      throwError(
          Error(ErrorCode::IllegalState, "cannot control an embedded broker in a forked child: do it in the parent"));
  }
  [[nodiscard]] bool isCluster() const noexcept { return nodes.size() > 1; }
  [[nodiscard]] std::string voters() const;
  [[nodiscard]] std::uint16_t holdFreePort();
  void setUpNodes();
  void setUpFaults();
  [[nodiscard]] config::BrokerConfig::Entries settingsOf(const Node& node) const;
  [[nodiscard]] Status storeUsers(const config::BrokerConfig& config, bool durable) const;
  [[nodiscard]] Status bind(Node& node);
  void run();
  static void waitUntilLive(const std::vector<Node*>& started);
  [[nodiscard]] Status stop();
  void kill();
  void flushLines() {
    if (lines) lines->flush();
  }
};

namespace {

/// A restart keeps the port that was chosen for a single listener.
[[nodiscard]] std::string withPort(const std::string& listeners, std::uint16_t port) {
  if (!listeners.ends_with(":0") || listeners.find(',') != std::string::npos) return listeners;
  return formatted("{}:{}", listeners.substr(0, listeners.size() - 2), port);
}

/// Resolves "..", because the working directory may be removed. Keeps later links, which may be switched to new keys.
[[nodiscard]] std::string absolutePath(std::string_view given) {
  if (given.empty() || given.starts_with('/')) return std::string(given);
  std::filesystem::path path;
  for (const auto& part : std::filesystem::absolute(given))
    path = part == ".." ? std::filesystem::weakly_canonical(path / part) : path / part;
  return path;
}

[[nodiscard]] std::string absoluteDirectory(const std::string& directory) {
  std::string path = absolutePath(directory);
  if (path.find(',') != std::string::npos)  // log.dirs would split it in two
    throwError(Error(ErrorCode::InvalidConfig, formatted("cannot keep data in {}: the path contains a comma", path)));
  return path;
}

/// The nodes open files for as long as they run, and the program may change its working directory meanwhile.
void makePathsAbsolute(EmbeddedOptions& options) {
  options.dataDirectory = absoluteDirectory(options.dataDirectory);
  const auto expanded = config::makeExpanded({options.config.begin(), options.config.end()});
  if (!expanded) throwError(expanded.error());
  std::vector<std::string> paths = expanded->list("log.dirs");
  for (std::string& path : paths) path = absoluteDirectory(path);
  if (paths != expanded->list("log.dirs")) options.config["log.dirs"] = joinedWith(paths, ",");
  const std::string metadata = absolutePath(expanded->text("metadata.log.dir"));
  if (metadata != expanded->text("metadata.log.dir")) options.config["metadata.log.dir"] = metadata;
  for (auto& [key, value] : options.config) {
    const std::string_view path = trimmed(value);
    if (key.ends_with("store.location") && !path.starts_with("${")) value = absolutePath(path);
  }
}

[[nodiscard]] std::string temporaryDirectory() {
  std::error_code error;
  const auto base = std::filesystem::temp_directory_path(error);
  std::string name = absoluteDirectory((error ? std::filesystem::path("/tmp") : base) / "klamm-XXXXXX");
  if (::mkdtemp(name.data()) == nullptr)
    throwError(Error(ErrorCode::IoFailed, formatted("cannot create a temporary directory from the template {}", name)));
  return name;
}

[[nodiscard]] authentication::LocalSecurity securityOf(const EmbeddedOptions& options) {
  auto security =
      authentication::LocalSecurity::make({.users = options.users, .acls = options.acls, .tls = options.tls});
  if (!security) throwError(security.error());
  if (!security->isPlaintext() && options.config.contains("listeners"))
    throwError(Error(ErrorCode::InvalidConfig, "users and tls choose the listeners, so listeners cannot be set too"));
  return *std::move(security);
}

/// Returns the cluster id stored in the directories, or a new id.
[[nodiscard]] std::string clusterIdIn(const std::vector<std::string>& directories) {
  for (const std::string& directory : directories) {
    const std::string path = log::metaPropertiesPath(directory);
    const auto text = log::systemDisk().readText(path);
    if (!text) continue;
    if (const auto properties = log::parseMetaProperties(*text, path)) return properties->clusterId;
  }
  return Uuid::random(systemRandom()).toString();
}

}  // namespace

/// Lets the injector control individual nodes.
class Embedded::State::Control final : public faults::Nodes {
 public:
  explicit Control(State& cluster) : cluster_(cluster) {}

  NodeState state(Slot slot) override {
    const MutexLock lock(cluster_.mutex);
    if (!node(slot).isRunning()) return NodeState::Stopped;
    if (node(slot).broker->isPaused()) return NodeState::Paused;
    return node(slot).broker->waitUntilLive({}) ? NodeState::Serving : NodeState::Starting;
  }

  std::optional<net::Endpoint> address(Slot slot) override {
    const MutexLock lock(cluster_.mutex);
    return node(slot).broker ? std::optional(node(slot).broker->address()) : std::nullopt;
  }

  Result<config::BrokerConfig> settings(Slot slot) override {
    const MutexLock lock(cluster_.mutex);
    return config::makeExpanded(cluster_.settingsOf(node(slot)));
  }

  Status start(Slot slot) override {
    const MutexLock lock(cluster_.mutex);
    if (node(slot).broker) return {};
    KLAMM_TRY(cluster_.bind(node(slot)));
    Status running = node(slot).broker->run(cluster_.isCluster() ? cluster_.voters() : std::string());
    if (!running) discard(slot);
    return running;
  }

  /// Stopping can take seconds, so it runs without the lock.
  Status stop(Slot slot) override {
    std::promise<void> done;
    std::unique_ptr<Broker> broker;
    {
      const MutexLock lock(cluster_.mutex);
      if (!node(slot).isRunning()) {
        discard(slot);
        return {};
      }
      node(slot).stopped = done.get_future();
      broker = std::move(node(slot).broker);
    }
    Status stopped = broker->stop();
    broker.reset();
    done.set_value();
    cluster_.flushLines();
    return stopped;
  }

  void kill(Slot slot) override {
    const MutexLock lock(cluster_.mutex);
    discard(slot);
  }

  Status pause(Slot slot) override {
    const MutexLock lock(cluster_.mutex);
    if (!node(slot).isRunning() || node(slot).broker->pause(kTimeout)) return {};
    return fail(ErrorCode::RequestTimedOut, formatted("node {} did not pause in time", slot));
  }

  void resume(Slot slot) override {
    const MutexLock lock(cluster_.mutex);
    if (node(slot).broker) node(slot).broker->resume();
  }

 private:
  [[nodiscard]] Node& node(Slot slot) { return cluster_.nodes[slot - 1]; }
  void discard(Slot slot) {
    node(slot).awaitStop();
    node(slot).broker.reset();
    cluster_.flushLines();
  }

  State& cluster_;
};

std::uint16_t Embedded::State::holdFreePort() {
  auto port = net::HeldPort::open();
  if (!port) throwError(port.error());
  heldPorts.push_back(*std::move(port));
  return heldPorts.back()->number();
}

void Embedded::State::setUpNodes() {
  if (options.nodes == 1) {
    nodes.push_back({.port = options.port != 0 ? options.port : holdFreePort(), .directory = directory});
    return;
  }
  std::vector<std::string> directories;
  for (int id = 1; id <= options.nodes; ++id) {
    directories.push_back(formatted("{}/node-{}", directory, id));
    nodes.push_back(
        {.id = id, .port = holdFreePort(), .controllerPort = holdFreePort(), .directory = directories.back()});
  }
  clusterId = clusterIdIn(directories);
}

void Embedded::State::setUpFaults() {
  std::vector<std::int32_t> ids;
  for (const Node& node : nodes) ids.push_back(node.id);
  faultTable.emplace(ids);
  control = std::make_unique<Control>(*this);
  if (options.faultPort) journal.reset(static_cast<faults::Journal*>(::calloc(1, sizeof(faults::Journal))), ::free);
  injector.emplace(*faultTable, *control, isEnding, journal.get());
}

std::string Embedded::State::voters() const {
  std::string voters;
  for (const Node& node : nodes)
    voters += formatted("{}{}@127.0.0.1:{}", voters.empty() ? "" : ",", node.id, node.controllerPort);
  return voters;
}

config::BrokerConfig::Entries Embedded::State::settingsOf(const Node& node) const {
  const std::string client = formatted("{}://localhost:{}", security.protocol(), node.port);
  config::BrokerConfig::Entries entries{{"listeners", client}, {"log.dirs", node.directory}};
  std::string advertised = formatted("{}://:{}", security.protocol(), node.port);
  if (isCluster()) {
    entries = config::localClusterSettings(node.id, static_cast<int>(nodes.size()), node.directory);
    entries.emplace_back("listeners", formatted("{},CONTROLLER://localhost:{}", client, node.controllerPort));
    advertised += formatted(",CONTROLLER://:{}", node.controllerPort);
  }
  // Without hosts, the node advertises its IP address, which agrees with bootstrapServers() and needs no lookup.
  if (!options.config.contains("listeners")) entries.emplace_back("advertised.listeners", advertised);
  for (const auto& setting : security.nodeSettings()) entries.emplace_back(setting);
  for (const auto& [key, value] : options.config)
    entries.emplace_back(key, key == "listeners" ? withPort(value, node.port) : value);
  return entries;
}

Status Embedded::State::storeUsers(const config::BrokerConfig& config, bool durable) const {
  if (security.users().empty()) return {};
  KLAMM_TRY_ASSIGN(const std::int32_t id, config::nodeIdOf(config));
  const log::MetaProperties owner{isCluster() ? clusterId : clusterIdIn(config::logDirectoriesOf(config)), id,
                                  Uuid::random(systemRandom())};
  return raft::formatWithUsers(*log::makeSystemDisk(durable), config::metadataDirectoryOf(config), owner,
                               security.users(), systemClock().wallMillis());
}

Status Embedded::State::bind(Node& node) {
  node.awaitStop();
  std::vector<std::string> warnings;
  auto config = config::makeChecked(settingsOf(node), warnings);
  if (!config) return fail(config.error());
  if (!std::exchange(hasWarned, true))
    for (const std::string& warning : warnings) log.warn("{}", warning);
  const bool isKept = !temporary || options.config.contains("log.dirs") || options.config.contains("metadata.log.dir");
  auto bound = Broker::bind(
      {.config = *config,
       .log = log,
       .logRequests = options.logRequests,
       .durable = isKept,
       .hasShortcuts = options.shortcuts,
       .clusterId = clusterId,
       .faults = {.faultTable = &*faultTable, .slot = static_cast<Slot>(node.id), .journal = journal.get()}});
  if (!bound) return fail(bound.error());
  KLAMM_TRY(storeUsers(*config, isKept));
  node.broker = *std::move(bound);
  node.port = node.broker->address().port;
  node.controllerPort = node.broker->controllerAddress().port;
  return {};
}

/// Starts all nodes that are not running.
void Embedded::State::run() {
  std::vector<Node*> started;
  try {
    for (Node& node : nodes) {
      if (node.broker) continue;
      if (const Status bound = bind(node); !bound) throwError(bound.error());
      started.push_back(&node);
    }
    for (Node* node : started) {
      const Status running = node->broker->run(isCluster() ? voters() : std::string());
      if (!running) throwError(running.error());
    }
    waitUntilLive(started);
  } catch (...) {  // start either all nodes or none
    for (Node* node : started) node->broker.reset();
    throw;
  }
  flushLines();
}

/// The wait is limited, because nodes that cannot reach each other would wait forever.
void Embedded::State::waitUntilLive(const std::vector<Node*>& started) {
  constexpr auto kWaitLimit = std::chrono::seconds(60);
  const TimePoint until = systemClock().now() + kWaitLimit;
  for (const Node* node : started) {
    while (!node->broker->waitUntilLive(std::chrono::seconds(1)) && !node->broker->hasFailed()) {
      if (systemClock().now() < until) continue;
      throwError(Error(ErrorCode::RequestTimedOut,
                       formatted("node {} found no controller within {} s: set EmbeddedOptions::log to see why",
                                 node->id, kWaitLimit.count())));
    }
  }
}

Status Embedded::State::stop() {
  Status first;
  for (Node& node : nodes) {
    node.awaitStop();
    if (!node.broker) continue;
    const Status stopped = node.broker->stop(!isCluster());
    node.broker.reset();
    if (first && !stopped) first = stopped;
  }
  flushLines();
  return first;
}

void Embedded::State::kill() {
  for (Node& node : nodes) {
    node.awaitStop();
    if (node.broker) node.broker->abandon();
    node.broker.reset();
  }
  flushLines();
}

Embedded::Embedded(std::unique_ptr<State> state) noexcept : state_(std::move(state)) {}
Embedded::~Embedded() = default;
Embedded::Embedded(Embedded&&) noexcept = default;
Embedded& Embedded::operator=(Embedded&&) noexcept = default;

Embedded Embedded::start(EmbeddedOptions options) try {
  const klamm::detail::CancellationGuard noCancel;
  constexpr int kMaxNodes = 9;
  const bool hasOnePort =
      options.port != 0 || options.config.contains("listeners") || options.config.contains("controller.quorum.voters");
  if (options.nodes < 1 || options.nodes > kMaxNodes || (options.nodes > 1 && hasOnePort)) {
    throwError(
        Error(ErrorCode::InvalidConfig,
              hasOnePort && options.nodes > 1
                  ? "port, listeners and controller.quorum.voters cannot be set for more than one node"
                  : formatted("cannot start a cluster of {} nodes: nodes must be 1 to {}", options.nodes, kMaxNodes)));
  }
  makePathsAbsolute(options);
  auto state = std::make_unique<State>();
  state->security = securityOf(options);
  state->options = std::move(options);
  if (state->options.log) {
    state->lines = std::make_unique<AsyncLog>(state->options.log, AsyncLog::AtEnd::WaitForSink);
    state->log = Log([&lines = *state->lines](LogLevel level, std::string_view line) { lines.write(level, line); });
  }
  state->temporary = state->options.dataDirectory.empty();
  state->directory = state->temporary ? temporaryDirectory() : state->options.dataDirectory;
  state->setUpNodes();
  state->setUpFaults();
  state->run();
  if (state->options.faultPort) {
    auto endpoint = faults::HttpEndpoint::open(*state->injector, *state->options.faultPort);
    if (!endpoint) throwError(endpoint.error());
    state->endpoint = *std::move(endpoint);
  }
  return Embedded(std::move(state));
} catch (const std::system_error& error) {  // no thread, or no working directory
  throwError(Error(ErrorCode::IoFailed, formatted("cannot start the broker: {}", error.what())));
}

std::string Embedded::bootstrapServers() const {
  const MutexLock lock(state_->mutex);
  std::string servers;
  for (const State::Node& node : state_->nodes)
    servers += formatted("{}127.0.0.1:{}", servers.empty() ? "" : ",", node.port);
  return servers;
}
std::map<std::string, std::string> Embedded::clientProperties(const std::string& user) const {
  const auto& users = state_->options.users;
  std::string defaultUser;
  if (!users.empty()) defaultUser = users.contains("admin") ? "admin" : users.begin()->first;
  auto settings = state_->security.clientSettings(user.empty() ? defaultUser : user);
  if (!settings) throwError(Error(ErrorCode::IllegalArgument, settings.error().context()));
  settings->emplace("bootstrap.servers", bootstrapServers());
  return *std::move(settings);
}
std::uint16_t Embedded::port() const noexcept {
  const MutexLock lock(state_->mutex);
  return state_->nodes.front().port;
}
const std::string& Embedded::dataDirectory() const noexcept { return state_->directory; }
std::string Embedded::faultUrl() const { return state_->endpoint ? state_->endpoint->url() : std::string(); }
bool Embedded::isRunning() const noexcept {
  const MutexLock lock(state_->mutex);
  return std::all_of(state_->nodes.begin(), state_->nodes.end(),
                     [](const State::Node& node) { return node.isRunning(); });
}

void Embedded::stop() {
  state_->checkProcess();
  const klamm::detail::CancellationGuard noCancel;
  const MutexLock lock(state_->mutex);
  if (const Status stopped = state_->stop(); !stopped) throwError(stopped.error());
}

void Embedded::kill() {
  state_->checkProcess();
  const klamm::detail::CancellationGuard noCancel;
  const MutexLock lock(state_->mutex);
  state_->kill();
}

void Embedded::restart() {
  const klamm::detail::CancellationGuard noCancel;
  heal();
  const MutexLock lock(state_->mutex);
  // Abandon failed nodes instead of stopping them cleanly, so that their files stay untouched.
  for (State::Node& node : state_->nodes) {
    if (!node.broker || !node.broker->hasFailed()) continue;
    node.broker->abandon();
    node.broker.reset();
  }
  if (const Status stopped = state_->stop(); !stopped) throwError(stopped.error());
  state_->run();
}

Result<std::string> Embedded::execute(std::string_view commands) {
  state_->checkProcess();
  return state_->injector->run(commands);
}

}  // namespace klamm::broker

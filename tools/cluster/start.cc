// klamm cluster start and run: a local cluster with one process per node.

#include <klamm/registry.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <memory>
#include <nlohmann/json.hpp>
#include <optional>
#include <thread>
#include <utility>

#include "base/format.h"
#include "base/properties.h"
#include "base/text.h"
#include "cluster/directories.h"
#include "cluster/node_processes.h"
#include "cluster/own_console.h"
#include "cluster/secured.h"
#include "cluster/supervisor.h"
#include "common/server_config.h"
#include "common/terminal.h"
#include "common/tools.h"
#include "config/provided_values.h"
#include "faults/http.h"
#include "faults/injector.h"

namespace klamm::tools {
namespace {

constexpr Option kStartOptions[] = {
    {"nodes", Takes::Value, "N",
     "Number of nodes, 1 to 9 (default 3). Each is both a broker and a controller. Topics get up to three replicas.",
     'n'},
    {"data", Takes::Value, "DIRECTORY",
     "Keep the data here, in node-1, node-2, ... By default, data is deleted at exit."},
    {"port", Takes::Value, "PORT",
     "Accept clients on this port and the following ones, one per node. By default, free ports."},
    {"advertise", Takes::Value, "HOST", "Accept clients on all interfaces, and tell them to connect to this host."},
    {"override", Takes::Value, "KEY=VALUE", "Change a broker setting on all nodes for this run. May be repeated."},
    {"override-file", Takes::Value, "FILE",
     "Like --override, for a file of settings. Other users of the machine can see passwords on a command line."},
    {"topic", Takes::Value, "NAME[:PARTITIONS]",
     "Create this topic. If it exists, it must have that many partitions. May be repeated."},
    {"no-shortcuts", Takes::Nothing, "",
     "Make clients wait and retry where they would on Apache Kafka: for a new topic, a new group or a new leader."},
    {"user", Takes::Value, "NAME:PASSWORD", "Require a login with PLAIN or SCRAM, and add this user. May be repeated."},
    {"user-file", Takes::Value, "FILE", "Like --user, for a properties file of NAME=PASSWORD lines."},
    {"acls", Takes::Nothing, "", "Allow only what an ACL allows, except to the user admin."},
    {"tls", Takes::Nothing, "", "Use TLS, with a generated certificate for localhost."},
    {"fault-port", Takes::Value, "PORT",
     "Accept fault commands over HTTP at a secret URL on this port of 127.0.0.1; 0 picks one."},
    {"ui-port", Takes::Value, "PORT",
     "Serve the web console, with fault buttons, on this port of 127.0.0.1; 0 picks one."},
    {"ui-config", Takes::Value, "FILE",
     "Client settings for the console and the registry. By default, they log in as admin or as the first user."},
    {"registry-port", Takes::Value, "PORT",
     "Serve a schema registry on this port of 127.0.0.1; 0 picks one. Without --data, ids start at 1 in each run, so a "
     "client that outlives the cluster can decode with the wrong schema."},
    // "run" has only the options above.
    {"config", Takes::Value, "FILE...", "A server.properties for each node, instead of --nodes and --data."},
    {"scenario", Takes::Value, "FILE", "Run the fault commands in this file once the cluster is ready."},
    {"json", Takes::Nothing, "",
     "Print one line of JSON when the cluster is ready. The nodes log to a file that it names, instead of stderr."},
    {"stop-on-eof", Takes::Nothing, "", "Stop when standard input closes, for example because the caller was killed."},
    {"parent", Takes::Value, "PID",
     "Stop when this process is no longer the parent, even if its children keep the input open."},
};

constexpr int kMaxNodes = 9;
constexpr int kMaxPort = 65535;
/// These keys identify a node, so --override cannot give all nodes the same value.
constexpr std::string_view kKeysOfOneNode[] = {
    "node.id", "broker.id", "process.roles",   "listeners", "advertised.listeners",
    "log.dir", "log.dirs",  "metadata.log.dir"};

namespace faults = broker::faults;

/// The directory of a throwaway cluster.
class TemporaryDirectory {
 public:
  TemporaryDirectory() {
    std::string name = std::filesystem::temp_directory_path() / "klamm-cluster-XXXXXX";
    if (::mkdtemp(name.data()) == nullptr) throw ToolError("cannot create the temporary directory " + name);
    path_ = name;
  }
  ~TemporaryDirectory() {
    std::error_code ignored;
    std::filesystem::remove_all(path_, ignored);
  }
  TemporaryDirectory(const TemporaryDirectory&) = delete;
  TemporaryDirectory& operator=(const TemporaryDirectory&) = delete;
  [[nodiscard]] const std::string& path() const noexcept { return path_; }

 private:
  std::string path_;
};

ClusterLayout layoutOf(const Arguments& arguments, int existingNodes) {
  const ClusterLayout layout{
      .nodes = arguments.int32("nodes").value_or(existingNodes != 0 ? existingNodes : ClusterLayout().nodes),
      .firstPort = arguments.int32("port").value_or(0),
      .advertised = arguments.textOr("advertise", "")};
  if (layout.nodes < 1 || layout.nodes > kMaxNodes) throw UsageError(formatted("--nodes must be 1 to {}", kMaxNodes));
  if (const int last = kMaxPort + 1 - layout.nodes; layout.firstPort < 0 || layout.firstPort > last)
    throw UsageError(formatted("--port must be 0 to {}", last));
  if (!arguments.has("advertise")) return layout;
  const std::string& host = layout.advertised;
  const bool isWildcard = host.find_first_not_of("0.:") == std::string::npos;
  if (isWildcard || std::ranges::count(host, ':') == 1 || host.find_first_of("/,[]\\ \t\r\n") != std::string::npos)
    throw UsageError("--advertise must be a host name or an IP address that clients can reach, without a port");
  if (arguments.has("tls") && !config::isLoopback(host))
    throw UsageError("--tls makes a certificate for localhost, so --advertise cannot name another host");
  return layout;
}

void checkSharedKey(std::string_view source, const std::string& key) {
  if (std::ranges::count(kKeysOfOneNode, key) == 0) return;
  throw UsageError(formatted(
      "{} cannot set {}, which each node has for itself: use --port, --advertise, --data or --config", source, key));
}

/// Appends --override-file to the nodes' own files, which are private and last only for this run.
void appendSettings(const std::string& file, const std::vector<ClusterNode>& nodes) {
  const std::string text = readTextFile(file);
  const Properties settings = orThrow(Properties::parse(text, file));
  for (const Properties::Entry& entry : settings.entries()) checkSharedKey(file, entry.key);
  for (const ClusterNode& node : nodes)
    if (!(std::ofstream(node.file, std::ios::app) << text << std::endl)) throw ToolError("cannot write " + node.file);
}

config::BrokerConfig::Entries overridesOf(const Arguments& arguments) {
  config::BrokerConfig::Entries entries;
  for (const std::string& text : arguments.all("override")) {
    const std::string key = text.substr(0, text.find('='));
    if (key.empty() || key == text) throw UsageError("--override must be KEY=VALUE");
    checkSharedKey("--override", key);
    entries.emplace_back(key, text.substr(key.size() + 1));
  }
  orThrow(config::makeExpanded(entries));
  return entries;
}

/// Returns a fault command for each --topic.
std::vector<std::string> topicCommandsOf(const Arguments& arguments) {
  std::vector<std::string> commands;
  for (const std::string& topic : arguments.all("topic")) {
    const std::string name = topic.substr(0, topic.find(':'));
    const bool hasCount = name != topic;
    const int partitions = hasCount ? parseDecimal<int>(topic.substr(name.size() + 1)).value_or(0) : 1;
    const bool isOneWord = !name.empty() && name.find_first_of(" \t\r\n#") == std::string::npos;
    if (!isOneWord || partitions < 1) throw UsageError("--topic must be NAME or NAME:PARTITIONS, such as orders:3");
    commands.push_back("create-topic " + name + (hasCount ? formatted(" partitions={}", partitions) : ""));
  }
  return commands;
}

/// One call of "start", or of "run" if it has a command.
class LocalCluster {
 public:
  LocalCluster(const Arguments& arguments, std::vector<std::string> command)
      : arguments_(arguments), command_(std::move(command)) {}

  /// Returns the exit code.
  int run() {
    const auto overrides = overridesOf(arguments_);
    if (arguments_.has("ui-config") && !uiPort_ && !registryPort_)
      throw UsageError("--ui-config needs --ui-port or --registry-port");
    arguments_.rejectTogether("override-file", {"data", "config"});
    nodes_ = arguments_.has("config") ? readNodes() : makeNodes();
    if (const auto file = arguments_.text("override-file")) appendSettings(*file, nodes_);
    const bool isThrowaway = temporary_.has_value();
    if (arguments_.has("json")) openLog();
    for (ClusterNode& node : nodes_) {
      node.overrides = overrides;
      node.isThrowaway = isThrowaway;
      node.hasShortcuts = !arguments_.has("no-shortcuts");
      node.isQuiet = arguments_.has("json") || !command_.empty();
      if (log_) node.log = log_->descriptor();
    }

    const int code = faultPort_ || uiPort_ || arguments_.has("scenario") ? runWithFaults() : runPlain();
    if (code != 0 && log_) say(trimmed(log_->lastLines()));  // a temporary directory takes the reason with it
    return code;
  }

 private:
  std::vector<ClusterNode> readNodes() const {
    std::vector<std::string> files = arguments_.all("config");
    files.insert(files.end(), arguments_.words().begin(), arguments_.words().end());
    arguments_.rejectTogether("config", {"nodes", "data", "port", "advertise", "user", "user-file", "acls", "tls"});
    return givenFiles(files);
  }

  std::vector<ClusterNode> makeNodes() {
    if (!arguments_.words().empty())  // it may be the rest of a password that the shell has split
      throw UsageError("unknown argument: " +
                       (arguments_.has("user") ? "[hidden]" : arguments_.quoted(arguments_.words().front())));
    const auto data = arguments_.text("data");
    if (data && data->find_first_of(",\\") != std::string::npos)
      throw UsageError("--data: the path must not contain a comma or a backslash");
    const int existing = data ? nodesIn(*data) : 0;
    ClusterLayout layout = layoutOf(arguments_, existing);
    layout.isTemporary = !data;
    if (!data) temporary_.emplace();
    directory_ = data ? *data : temporary_->path();
    std::filesystem::create_directories(directory_);
    lock_.emplace(directory_);
    if (existing != 0 && layout.nodes != existing)
      throw ToolError(
          formatted("{} holds a cluster of {} nodes: omit --nodes, or use another directory", directory_, existing));
    if (!asksForSecurity(arguments_)) return makeFiles(directory_, layout);
    if (existing != 0)
      throw ToolError(directory_ +
                      " holds a cluster, which keeps its users and settings: omit --user, --acls and --tls");
    return makeSecuredFiles(directory_, layout, arguments_);
  }

  /// A fixture need not read stderr, so the nodes must not fill it.
  void openLog() {
    if (directory_.empty()) temporary_.emplace();
    log_.emplace(directory_.empty() ? temporary_->path() : directory_);
  }

  /// Returns true when all nodes and topics are ready, and false if a node ends or a signal arrives first.
  bool startAll(NodeProcesses& processes) {
    for (faults::Slot slot = 1; slot <= nodes_.size(); ++slot) orThrow(processes.start(slot));
    while (processes.count(faults::NodeState::Serving) < nodes_.size()) {
      if (Supervisor::stopRequested || processes.count(faults::NodeState::Stopped) != 0) return false;
      std::this_thread::sleep_for(faults::kPollInterval);
    }
    for (faults::Slot slot = 1; slot <= nodes_.size(); ++slot) {
      const ClusterNode& node = nodes_[slot - 1];
      json_["nodes"].push_back({{"id", node.id}, {"pid", processes.pid(slot)}});
      auto address = processes.address(slot);
      if (!address) continue;
      if (const std::string host = directory_.empty() ? "" : advertisedAddress(node).host; !host.empty())
        address->host = host;
      json_["nodes"].back()["address"] = address->toString();
      servers_ += (servers_.empty() ? "" : ",") + address->toString();
    }
    return topicCommands_.empty() || createTopics(processes);
  }

  /// Returns false if a stop is requested first.
  bool createTopics([[maybe_unused]] NodeProcesses& processes) const {
#ifdef KLAMM_WITH_BROKER
    const faults::SharedFaultTable noFaults = orThrow(faults::makeSharedFaultTable(nodeIds(), /*hasJournal=*/false));
    faults::Injector injector(*noFaults.faultTable, processes, Supervisor::stopRequested);
    for (const std::string& command : topicCommands_) {
      const auto created = injector.run(command);
      if (Supervisor::stopRequested) return false;
      orThrow(created);
    }
    return true;
#else
    throw ToolError("--topic needs a build of klamm that includes the broker");
#endif
  }

  std::vector<std::int32_t> nodeIds() const {
    std::vector<std::int32_t> ids;
    for (const ClusterNode& node : nodes_) ids.push_back(node.id);
    return ids;
  }

  int codeOfUnfinishedStart() const {
    if (Supervisor::isInputClosed)
      throw ToolError(
          "--stop-on-eof: standard input closed before the cluster was ready. Connect it to a pipe, and keep that "
          "open");
    return Supervisor::stopRequested && command_.empty() ? 0 : 1;
  }

  std::vector<std::string> clientFiles() const {
    return directory_.empty() ? std::vector<std::string>() : clientFilesIn(directory_);
  }

  /// Returns null without --registry-port.
  std::unique_ptr<EmbeddedRegistry> startRegistry() {
    if (!registryPort_) return nullptr;
    Config client = clientConfig(consoleClient(arguments_, servers_, clientFiles()), ClientKind::Admin);
    client.setLogger(nullptr);  // it would report each node that the user kills
    auto registry = std::make_unique<EmbeddedRegistry>(client, EmbeddedRegistryOptions{.port = *registryPort_});
    registryUrl_ = registry->url();
    return registry;
  }

  void announceAsJson(const std::string& faultUrl) {
    for (const std::string& warning : warningsAbout(nodes_)) say("warning: " + warning);  // few people read the log

    json_["bootstrap"] = servers_;
    json_["version"] = KLAMM_VERSION;
    json_["log"] = log_->path();
    if (!faultUrl.empty()) json_["faults"] = faultUrl;
    if (!uiLink_.empty()) json_["ui"] = uiLink_;
    if (registryPort_) json_["registry"] = registryUrl_;
    if (!directory_.empty()) {
      json_["directory"] = directory_;
      if (const auto files = clientFiles(); !files.empty()) json_["clients"] = files;
      if (const auto file = certificateIn(directory_); std::filesystem::exists(file))
        json_["certificate"] = file.string();
    }
    print(json_.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace) + "\n");
  }

  /// Prints lines for scripts and, on a terminal, a command to try next.
  void announce(const std::string& faultUrl) {
    if (arguments_.has("json")) return announceAsJson(faultUrl);
    const auto files = clientFiles();
    if (!faultUrl.empty()) print("faults " + faultUrl + "\n");
    if (!uiLink_.empty()) print("ui " + uiLink_ + "\n");
    if (registryPort_) print("registry " + registryUrl_ + "\n");
    for (const std::string& file : files) print("client " + file + "\n");
    print("bootstrap " + servers_ + "\n");
    if (!isTerminal(1)) return;
    print(formatted(
        "\nIn another terminal:\n  klamm topics --bootstrap-server {}{} --create --topic orders --partitions 3\n"
        "Ctrl-C stops the cluster.\n\n",
        servers_, files.empty() ? "" : " --command-config " + files.front()));
  }

  int runCommand(const std::string& faultUrl) const {
    if (!uiLink_.empty()) say("ui " + uiLink_);
    PropertyMap variables = clusterVariables(servers_, faultUrl, directory_, registryUrl_);
    variables["KLAMM_UI"] = uiLink_;
    const int code = Supervisor::run(command_, variables);
    Supervisor::stopRequested = true;  // cancels the fault commands that still wait
    return code;
  }

  /// Runs until a stop is requested or the last node ends. Returns 1 if any node exited on its own.
  int runPlain() {
    NodeProcesses processes(nodes_, prepareDirectories(nodes_), -1);
    if (!startAll(processes)) return codeOfUnfinishedStart();
    const auto registry = startRegistry();
    if (!command_.empty()) return runCommand({});
    announce({});
    std::size_t ended = 0;
    while (!Supervisor::stopRequested && ended < nodes_.size()) {
      Supervisor::sleepBriefly();
      ended = processes.count(faults::NodeState::Stopped);
    }
    return ended == 0 ? 0 : 1;
  }

  /// Runs until a stop is requested or the scenario fails. In this mode, a node that exits is not an error.
  int runWithFaults() {
#ifdef KLAMM_WITH_BROKER
    const faults::SharedFaultTable shared = orThrow(faults::makeSharedFaultTable(nodeIds(), faultPort_.has_value()));
    const auto file = arguments_.text("scenario");
    const std::string scenario = file ? orThrow(faults::readScenario(*file)) : "";
    if (const auto parsed = faults::parseScenario(scenario, *shared.faultTable); file && !parsed)
      throw ToolError(*file + ": " + parsed.error().context());

    NodeProcesses processes(nodes_, prepareDirectories(nodes_), shared.descriptor);
    if (!startAll(processes)) return codeOfUnfinishedStart();
    const auto registry = startRegistry();
    ui::Timeline timeline;
    faults::Injector injector(*shared.faultTable, processes, Supervisor::stopRequested, shared.journal,
                              faultRecorder(timeline));
    std::optional<ui::Console> console;
    if (uiPort_) {
      const ui::OwnCluster own{[&] { return ownNodes(*shared.faultTable, processes); },
                               [&](std::string_view commands) { return injector.run(commands); }};
      ui::ConsoleOptions options{.client = consoleClient(arguments_, servers_, clientFiles()),
                                 .port = *uiPort_,
                                 .allowsWrites = true,
                                 .own = own};
      if (registry) options.client["schema.registry.url"] = registryUrl_;
      console.emplace(options, timeline);
      uiLink_ = console->link();
    }
    const auto endpoint = faultPort_ ? orThrow(faults::HttpEndpoint::open(injector, *faultPort_)) : nullptr;
    const std::string url = endpoint ? endpoint->url() : "";
    if (!command_.empty()) return runCommand(url);
    announce(url);
    if (file) {
      const auto output = injector.run(scenario);
      if (!output) {
        const bool wasStopping = Supervisor::stopRequested.exchange(true);
        if (!wasStopping) throw ToolError(output.error().context());
      } else if (arguments_.has("json")) {
        say(*output + "scenario done");
      } else {
        print(*output + "scenario done\n");
      }
    }
    while (!Supervisor::stopRequested) {
      Supervisor::sleepBriefly();
      (void)processes.count(faults::NodeState::Stopped);  // reports the nodes that have ended
    }
    return 0;
#else
    throw ToolError("faults need a build of klamm that includes the broker");
#endif
  }

  const Arguments& arguments_;
  const std::vector<std::string> command_;
  const std::optional<std::uint16_t> faultPort_ = arguments_.port("fault-port");
  const std::optional<std::uint16_t> uiPort_ = arguments_.port("ui-port");
  const std::optional<std::uint16_t> registryPort_ = arguments_.port("registry-port");
  const std::vector<std::string> topicCommands_ = topicCommandsOf(arguments_);
  Supervisor supervisor_{arguments_.has("stop-on-eof"), arguments_.int32("parent")};
  std::optional<TemporaryDirectory> temporary_;
  std::optional<ClusterLock> lock_;
  std::optional<ClusterLog> log_;  ///< only with --json
  std::string directory_;          ///< empty with --config
  std::vector<ClusterNode> nodes_;
  std::string servers_;
  std::string uiLink_;
  std::string registryUrl_;
  nlohmann::json json_;
};

int startCluster(const Arguments& arguments) { return LocalCluster(arguments, {}).run(); }

int runWithCluster(const Command& command, const Call& call) {
  auto wrapped = readWrappingCall(command, call);
  return wrapped ? LocalCluster(wrapped->arguments, std::move(wrapped->command)).run() : 0;
}

}  // namespace

extern const Command kClusterStartCommand = {
    .summary = "Starts a cluster on this machine; Ctrl-C stops it.",
    .usage = "[-n N] [--data DIRECTORY] | --config a.properties b.properties c.properties",
    .examples =
        "  klamm cluster start -n 3                     three nodes, data deleted at exit\n"
        "  klamm cluster start -n 3 --data ./cluster    three nodes, data kept\n"
        "  klamm cluster start --topic orders:3         with a topic of three partitions\n"
        "  klamm cluster start --port 9092 --advertise kafka.test --override num.partitions=6\n"
        "  klamm cluster start --user admin:secret --user alice:secret --acls --tls\n"
        "  klamm cluster start --fault-port 0           prints a URL; then: curl -d 'kill 2' URL\n"
        "  klamm cluster start --ui-port 0              watch and break it in a browser\n"
        "  klamm cluster start --registry-port 8081     with a schema registry\n"
        "  klamm cluster start --json --stop-on-eof     for a test fixture\n"
        "  klamm cluster start --config 1.properties 2.properties 3.properties\n",
    .options = kStartOptions,
    .takesWords = true,
    .run = startCluster};

extern const Command kClusterRunCommand = {
    .summary =
        "Runs a command with its own cluster, and returns the command's exit code.\n"
        "KLAMM_BOOTSTRAP and KAFKA_BOOTSTRAP_SERVERS hold the addresses, KLAMM_FAULTS the URL of\n"
        "--fault-port, KLAMM_UI the link of --ui-port, SCHEMA_REGISTRY_URL that of --registry-port,\n"
        "and KLAMM_CLUSTER_DIR the directory with the data and the clients' settings.",
    .usage = "[-n N] [options] -- COMMAND [ARGUMENT...]",
    .examples =
        "  klamm cluster run -- go test ./...\n"
        "  klamm cluster run --no-shortcuts --topic orders:3 -- mvn test\n"
        "  klamm cluster run -n 1 --port 9092 -- npm test\n"
        "  klamm cluster run --fault-port 0 -- sh -c 'curl -d \"kill 2\" $KLAMM_FAULTS && ./test'\n",
    .options = {std::begin(kStartOptions), std::ranges::find(kStartOptions, "config", &Option::name)},
    .takesWords = true,
    .runUnparsed = runWithCluster};

}  // namespace klamm::tools

#include "cluster/start.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <memory>
#include <optional>
#include <thread>
#include <utility>

#include "base/random.h"
#include "base/uuid.h"
#include "cluster/processes.h"
#include "common/terminal.h"
#include "common/tools.h"
#include "faults/http.h"
#include "faults/injector.h"
#include "net/transport.h"
#include "server_config/server_config.h"

namespace klamm::tools {
namespace {

constexpr Option kStartOptions[] = {
    {"nodes", Takes::Value, "N", "Number of nodes, 1 to 9 (default 3). Each is both a broker and a controller.", 'n'},
    {"data", Takes::Value, "DIRECTORY",
     "Keep the data here, in node-1, node-2, ... By default, data is deleted at exit."},
    {"config", Takes::Value, "FILE...", "A server.properties for each node, instead of --nodes and --data."},
    {"fault-port", Takes::Value, "PORT", "Accept fault commands over HTTP on this port of 127.0.0.1; 0 picks one."},
    {"scenario", Takes::Value, "FILE", "Run the fault commands in this file once the cluster is ready."},
};

constexpr Command kStartCommand = {
    "cluster start",
    "Starts a cluster on this machine; Ctrl-C stops it.",
    "[-n N] [--data DIRECTORY] | --config a.properties b.properties c.properties",
    "  klamm cluster start -n 3                     three nodes, data deleted at exit\n"
    "  klamm cluster start -n 3 --data ./cluster    three nodes, data kept\n"
    "  klamm cluster start --fault-port 9000        then: curl -d 'kill 2' 127.0.0.1:9000\n"
    "  klamm cluster start --config 1.properties 2.properties 3.properties\n",
    kStartOptions,
    {},
    true};

constexpr int kMaxNodes = 9;
constexpr Millis kWatchInterval{100};

namespace faults = broker::faults;

std::atomic<bool> stopRequested = false;
void onSignal(int) { stopRequested = true; }

template <class T>
T orThrow(Result<T> result) {
  if (!result) throw ToolError(result.error().context());
  if constexpr (!std::is_void_v<T>) return *std::move(result);
}

/// Returns ports that are currently free.
std::vector<int> freePorts(int count) {
  const auto loop = net::makeLoop();
  const auto transport = net::makeTransport(*loop, {});
  std::vector<std::unique_ptr<net::Listener>> listeners;  // kept open so that the ports are distinct
  std::vector<int> ports;
  for (int i = 0; i < count; ++i) {
    auto listener = transport->listen({"127.0.0.1", 0}, {}, [](const auto&) { return nullptr; });
    if (!listener) throw ToolError("there is no free port: " + listener.error().context());
    ports.push_back((*listener)->local().port);
    listeners.push_back(*std::move(listener));
  }
  return ports;
}

/// Returns the number of nodes in the directory, or 0 if it has none yet.
int nodesIn(const std::filesystem::path& directory) {
  int count = 0;
  while (std::filesystem::exists(directory / fmt::format("node-{}.properties", count + 1))) ++count;
  return count;
}

/// Reuses existing files, so that a restarted cluster keeps its addresses.
std::vector<ClusterNode> makeFiles(const std::filesystem::path& directory, int count) {
  std::vector<ClusterNode> nodes;
  for (int id = 1; id <= count; ++id)
    nodes.push_back({.id = id,
                     .file = (directory / fmt::format("node-{}.properties", id)).string(),
                     .data = (directory / fmt::format("node-{}", id)).string()});
  const auto exists = [](const ClusterNode& node) { return std::filesystem::exists(node.file); };
  if (std::all_of(nodes.begin(), nodes.end(), exists)) return nodes;
  if (const auto missing = std::find_if_not(nodes.begin(), nodes.end(), exists);
      std::any_of(nodes.begin(), nodes.end(), exists))
    throw ToolError(missing->file + " is missing, but the directory contains a cluster");
  const std::vector<int> ports = freePorts(2 * count);
  std::string voters;
  for (int i = 0; i < count; ++i)
    voters += fmt::format("{}{}@127.0.0.1:{}", i == 0 ? "" : ",", i + 1, ports[static_cast<std::size_t>(2 * i)]);
  for (int i = 0; i < count; ++i) {
    std::ofstream file(nodes[static_cast<std::size_t>(i)].file);
    file << fmt::format(
        "process.roles=broker,controller\nnode.id={}\ncontroller.quorum.voters={}\n"
        "listeners=PLAINTEXT://127.0.0.1:{},CONTROLLER://127.0.0.1:{}\ncontroller.listener.names=CONTROLLER\n"
        "log.dirs={}\n",
        i + 1, voters, ports[static_cast<std::size_t>(2 * i + 1)], ports[static_cast<std::size_t>(2 * i)],
        std::filesystem::absolute(directory / fmt::format("node-{}", i + 1)).string());
    if (!file.flush()) throw ToolError("cannot write " + nodes[static_cast<std::size_t>(i)].file);
  }
  return nodes;
}

std::vector<ClusterNode> givenFiles(const std::vector<std::string>& files) {
  std::vector<ClusterNode> nodes;
  for (const std::string& file : files) {
    const PropertyMap properties = readPropertiesFile(file);
    const auto id = valueOf(properties, "node.id");
    if (!id) throw ToolError(file + " has no node.id");
    nodes.push_back({.id = std::atoi(id->c_str()), .file = file});
    nodes.back().isBroker = !valueOf(properties, "process.roles") || hasRole(properties, "broker");
  }
  return nodes;
}

/// Returns the cluster id that the nodes were formatted with. Throws if a controller is unformatted while other nodes
/// are formatted, because that controller may have lost its votes.
std::optional<std::string> clusterIdOf(const std::vector<ClusterNode>& nodes) {
  std::optional<std::string> id;
  const ClusterNode* empty = nullptr;
  for (const ClusterNode& node : nodes) {
    const PropertyMap properties = readPropertiesFile(node.file);
    const std::filesystem::path directory = node.data.empty() ? metadataDirectory(properties) : node.data;
    const std::filesystem::path file = directory / "meta.properties";
    if (std::filesystem::exists(file))
      id = valueOf(readPropertiesFile(file.string()), "cluster.id");
    else if (hasRole(properties, "controller"))
      empty = &node;
  }
  if (!id || empty == nullptr) return id;
  throw ToolError(
      fmt::format("the directory of controller {} is not formatted, but those of other nodes are. If the cluster has "
                  "never run, empty all of them. Otherwise run 'klamm storage format --cluster-id {} --config {}'",
                  empty->id, *id, empty->file));
}

/// Runs another command of this program, with its output on stderr.
void runTool(std::vector<std::string> words) {
  std::vector<char*> pointers;
  for (std::string& word : words) pointers.push_back(word.data());
  pointers.push_back(nullptr);
  const pid_t process = ::fork();
  if (process == 0) {
    ::dup2(2, 1);
    ::execv("/proc/self/exe", pointers.data());
    ::_exit(127);
  }
  int status = 0;
  if (process < 0 || ::waitpid(process, &status, 0) != process || status != 0)
    throw ToolError(fmt::format("'{}' has failed", fmt::join(words, " ")));
}

/// Returns the id of a new cluster. If the controllers' files list no voters, they are formatted as the initial voters
/// of a dynamic quorum.
std::string formatCluster(const std::vector<ClusterNode>& nodes) {
  const std::string clusterId = Uuid::random(systemRandom()).toString();
  std::vector<std::string> files;
  std::vector<std::string> voters;
  for (const ClusterNode& node : nodes) {
    const PropertyMap properties = readPropertiesFile(node.file);
    if (!hasRole(properties, "controller") || valueOf(properties, "controller.quorum.voters")) continue;
    const RaftVoterEndpoint own = controllerEndpoints(properties).front();
    const net::Endpoint address{own.host, static_cast<std::uint16_t>(own.port)};
    voters.push_back(fmt::format("{}@{}:{}", node.id, address.toString(), Uuid::random(systemRandom()).toString()));
    files.push_back(node.file);
  }
  for (const std::string& file : files)
    runTool({"klamm", "storage", "format", "--cluster-id=" + clusterId, "--config=" + file,
             fmt::format("--initial-controllers={}", fmt::join(voters, ","))});
  return clusterId;
}

std::string prepareDirectories(const std::vector<ClusterNode>& nodes) {
  const auto formatted = clusterIdOf(nodes);
  return formatted ? *formatted : formatCluster(nodes);
}

/// Prints one line for scripts and, on a terminal, a command to try next.
void printBootstrap(const std::string& servers) {
  print("bootstrap " + servers + "\n");
  if (!isTerminal(1)) return;
  print(fmt::format(
      "\nIn another terminal:\n  klamm topics --bootstrap-server {} --create --topic orders --partitions 3\n"
      "Ctrl-C stops the cluster.\n\n",
      servers));
}

/// Returns true when all nodes are ready, and false if a node ends or a signal arrives first.
bool startAll(Processes& processes, std::size_t count) {
  for (faults::Slot slot = 1; slot <= count; ++slot) orThrow(processes.start(slot));
  while (processes.count(faults::NodeState::Serving) < count) {
    if (stopRequested || processes.count(faults::NodeState::Stopped) != 0) return false;
    std::this_thread::sleep_for(faults::kPollInterval);
  }
  return true;
}

/// Runs until a signal arrives or the last node ends. Returns 1 if any node exited on its own.
int runPlain(const std::vector<ClusterNode>& nodes) {
  Processes processes(nodes, prepareDirectories(nodes), -1);
  if (!startAll(processes, nodes.size())) return stopRequested ? 0 : 1;
  printBootstrap(processes.bootstrapServers());
  std::size_t ended = 0;
  while (!stopRequested && ended < nodes.size()) {
    std::this_thread::sleep_for(kWatchInterval);
    ended = processes.count(faults::NodeState::Stopped);
  }
  return ended == 0 ? 0 : 1;
}

#ifdef KLAMM_WITH_BROKER
/// Runs until a signal arrives or the scenario fails. In this mode, a node that exits is not an error.
int runWithFaults(const std::vector<ClusterNode>& nodes, const Arguments& arguments) {
  const auto port = arguments.int32("fault-port");
  if (port && (*port < 0 || *port > 65535)) throw UsageError("--fault-port must be 0 to 65535");
  std::vector<std::int32_t> ids;
  for (const ClusterNode& node : nodes) ids.push_back(node.id);
  const faults::SharedBoard shared = orThrow(faults::makeSharedBoard(ids));
  const auto file = arguments.text("scenario");
  const std::string scenario = file ? orThrow(faults::readScenario(*file)) : "";
  if (file) orThrow(faults::parseScenario(scenario, *shared.board));

  Processes processes(nodes, prepareDirectories(nodes), shared.descriptor);
  if (!startAll(processes, nodes.size())) return stopRequested ? 0 : 1;
  const std::string servers = processes.bootstrapServers();
  faults::Injector injector(*shared.board, processes, stopRequested);
  const auto endpoint =
      port ? orThrow(faults::HttpEndpoint::open(injector, static_cast<std::uint16_t>(*port))) : nullptr;
  if (endpoint) print("faults " + endpoint->url() + "\n");
  printBootstrap(servers);
  if (file) {
    const auto output = injector.run(scenario);
    if (output) print(*output + "scenario done\n");
    if (!output && !stopRequested.exchange(true)) throw ToolError(output.error().context());
  }
  while (!stopRequested) {
    std::this_thread::sleep_for(kWatchInterval);
    (void)processes.count(faults::NodeState::Stopped);  // reports the nodes that have ended
  }
  return 0;
}
#else
int runWithFaults(const std::vector<ClusterNode>&, const Arguments&) {
  throw ToolError("faults need a build of klamm that includes the broker");
}
#endif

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

int run(const std::vector<ClusterNode>& nodes, const Arguments& arguments) {
  struct sigaction action{};
  action.sa_handler = onSignal;
  ::sigaction(SIGINT, &action, nullptr);
  ::sigaction(SIGTERM, &action, nullptr);
  ::sigaction(SIGHUP, &action, nullptr);  // the terminal was closed
  return arguments.has("fault-port") || arguments.has("scenario") ? runWithFaults(nodes, arguments) : runPlain(nodes);
}

}  // namespace

const Command& clusterStartCommand() noexcept { return kStartCommand; }

int startCluster(const std::vector<std::string>& words, const std::string& calledAs) {
  const auto arguments = readCall(kStartCommand, {calledAs + " start", words});
  if (!arguments) return 0;
  if (arguments->has("config")) {
    std::vector<std::string> files = arguments->all("config");
    files.insert(files.end(), arguments->words().begin(), arguments->words().end());
    arguments->rejectTogether("config", std::array<std::string_view, 2>{"nodes", "data"});
    return run(givenFiles(files), *arguments);
  }
  if (!arguments->words().empty()) throw UsageError("unknown argument: " + arguments->words().front());
  const auto requested = arguments->int32("nodes");
  const int count = requested.value_or(3);
  if (count < 1 || count > kMaxNodes) throw UsageError(fmt::format("--nodes must be 1 to {}", kMaxNodes));
  if (const auto data = arguments->text("data")) {
    if (data->find_first_of(",\\") != std::string::npos)
      throw UsageError("--data: the path must not contain a comma or a backslash");
    std::filesystem::create_directories(*data);
    const int existing = nodesIn(*data);
    if (existing != 0 && requested && *requested != existing)
      throw ToolError(
          fmt::format("{} holds a cluster of {} nodes: omit --nodes, or use another directory", *data, existing));
    return run(makeFiles(*data, existing != 0 ? existing : count), *arguments);
  }
  const TemporaryDirectory temporary;
  return run(makeFiles(temporary.path(), count), *arguments);
}

}  // namespace klamm::tools

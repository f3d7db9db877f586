#include "cluster/start.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <memory>
#include <optional>
#include <thread>
#include <utility>

#include "cluster/directories.h"
#include "cluster/processes.h"
#include "cluster/secured.h"
#include "common/terminal.h"
#include "common/tools.h"
#include "faults/http.h"
#include "faults/injector.h"
#include "server_config/server_config.h"

namespace klamm::tools {
namespace {

constexpr Option kStartOptions[] = {
    {"nodes", Takes::Value, "N", "Number of nodes, 1 to 9 (default 3). Each is both a broker and a controller.", 'n'},
    {"data", Takes::Value, "DIRECTORY",
     "Keep the data here, in node-1, node-2, ... By default, data is deleted at exit."},
    {"config", Takes::Value, "FILE...", "A server.properties for each node, instead of --nodes and --data."},
    {"user", Takes::Value, "NAME:PASSWORD", "Require a login with PLAIN or SCRAM, and add this user. May be repeated."},
    {"acls", Takes::Nothing, "", "Allow only what an ACL allows, except to the user admin."},
    {"tls", Takes::Nothing, "", "Use TLS, with a generated certificate for localhost."},
    {"fault-port", Takes::Value, "PORT", "Accept fault commands over HTTP on this port of 127.0.0.1; 0 picks one."},
    {"scenario", Takes::Value, "FILE", "Run the fault commands in this file once the cluster is ready."},
};

constexpr Command kStartCommand = {
    "cluster start",
    "Starts a cluster on this machine; Ctrl-C stops it.",
    "[-n N] [--data DIRECTORY] | --config a.properties b.properties c.properties",
    "  klamm cluster start -n 3                     three nodes, data deleted at exit\n"
    "  klamm cluster start -n 3 --data ./cluster    three nodes, data kept\n"
    "  klamm cluster start --user admin:secret --user alice:secret --acls --tls\n"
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

/// Prints lines for scripts and, on a terminal, a command to try next.
void printBootstrap(const std::string& servers, const std::vector<ClusterNode>& nodes) {
  std::vector<std::string> files;
  if (!nodes.front().data.empty()) files = clientFilesIn(std::filesystem::path(nodes.front().file).parent_path());
  for (const std::string& file : files) print("client " + file + "\n");
  print("bootstrap " + servers + "\n");
  if (!isTerminal(1)) return;
  print(fmt::format(
      "\nIn another terminal:\n  klamm topics --bootstrap-server {}{} --create --topic orders --partitions 3\n"
      "Ctrl-C stops the cluster.\n\n",
      servers, files.empty() ? "" : " --command-config " + files.front()));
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
  printBootstrap(processes.bootstrapServers(), nodes);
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
  printBootstrap(servers, nodes);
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

int runIn(const std::string& directory, int count, const Arguments& arguments) {
  const bool isSecured = asksForSecurity(arguments);
  return run(isSecured ? makeSecuredFiles(directory, count, arguments) : makeFiles(directory, count), arguments);
}

}  // namespace

const Command& clusterStartCommand() noexcept { return kStartCommand; }

int startCluster(const std::vector<std::string>& words, const std::string& calledAs) {
  const auto arguments = readCall(kStartCommand, {calledAs + " start", words});
  if (!arguments) return 0;
  if (arguments->has("config")) {
    std::vector<std::string> files = arguments->all("config");
    files.insert(files.end(), arguments->words().begin(), arguments->words().end());
    arguments->rejectTogether("config", std::array<std::string_view, 5>{"nodes", "data", "user", "acls", "tls"});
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
    const ClusterLock lock(*data);
    const int existing = nodesIn(*data);
    if (existing != 0 && requested && *requested != existing)
      throw ToolError(
          fmt::format("{} holds a cluster of {} nodes: omit --nodes, or use another directory", *data, existing));
    if (existing != 0 && asksForSecurity(*arguments))
      throw ToolError(*data + " holds a cluster, which keeps its users and settings: omit --user, --acls and --tls");
    return runIn(*data, existing != 0 ? existing : count, *arguments);
  }
  const TemporaryDirectory temporary;
  return runIn(temporary.path(), count, *arguments);
}

}  // namespace klamm::tools

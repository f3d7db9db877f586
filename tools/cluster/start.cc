#include "cluster/start.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <memory>
#include <optional>
#include <utility>

#include "base/random.h"
#include "base/uuid.h"
#include "common/terminal.h"
#include "common/tools.h"
#include "net/transport.h"
#include "server_config/server_config.h"

namespace klamm::tools {
namespace {

constexpr Option kOptions[] = {
    {"nodes", Takes::Value, "N", "How many nodes, 1 to 9 (3). Each is broker and controller.", 'n'},
    {"data", Takes::Value, "FOLDER", "Where they keep their data, in node-1, node-2, ...; without it nothing is kept."},
    {"config", Takes::Value, "FILE...", "A server.properties for each node, instead of --nodes and --data."},
};

constexpr Command kCommand = {
    "cluster start",
    "Starts a cluster on this machine; Ctrl-C stops it.",
    "[-n N] [--data FOLDER] | --config a.properties b.properties c.properties",
    "  klamm cluster start -n 3                     three nodes, gone without a trace at the end\n"
    "  klamm cluster start -n 3 --data ./cluster    the same, with their data kept\n"
    "  klamm cluster start --config 1.properties 2.properties 3.properties\n",
    kOptions,
    {},
    true};

constexpr int kMostNodes = 9;
constexpr int kStopSeconds = 30;

/// Threading: a value.
struct Node {
  int id = 0;
  std::string file;
  pid_t process = 0;  ///< 0: ended
  int output = -1;
  std::string line;       ///< of its standard output
  std::string data = {};  ///< its folder, wherever the file says it is; empty: as the file says
  std::string address = {};
  bool isBroker = true;
};

volatile std::sig_atomic_t stopAsked = 0;
void onSignal(int) { stopAsked = 1; }

/// Ports that nobody listens on now.
std::vector<int> freePorts(int count) {
  const auto loop = net::makeLoop();
  const auto transport = net::makeTransport(*loop, {});
  std::vector<std::unique_ptr<net::Listener>> listeners;  // held until all are found
  std::vector<int> ports;
  for (int i = 0; i < count; ++i) {
    auto listener = transport->listen({"127.0.0.1", 0}, {}, [](const auto&) { return nullptr; });
    if (!listener) throw ToolError("there is no free port: " + listener.error().context());
    ports.push_back((*listener)->local().port);
    listeners.push_back(*std::move(listener));
  }
  return ports;
}

/// How many nodes the folder holds; 0: none yet.
int nodesIn(const std::filesystem::path& folder) {
  int count = 0;
  while (std::filesystem::exists(folder / fmt::format("node-{}.properties", count + 1))) ++count;
  return count;
}

/// The addresses of a cluster that is started again stay as they were: its files are used as they are.
std::vector<Node> makeFiles(const std::filesystem::path& folder, int count) {
  std::vector<Node> nodes;
  for (int id = 1; id <= count; ++id)
    nodes.push_back({.id = id,
                     .file = (folder / fmt::format("node-{}.properties", id)).string(),
                     .data = (folder / fmt::format("node-{}", id)).string()});
  const auto exists = [](const Node& node) { return std::filesystem::exists(node.file); };
  if (std::all_of(nodes.begin(), nodes.end(), exists)) return nodes;
  if (const auto missing = std::find_if_not(nodes.begin(), nodes.end(), exists);
      std::any_of(nodes.begin(), nodes.end(), exists))
    throw ToolError(missing->file + " is missing, though the folder holds a cluster");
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
        std::filesystem::absolute(folder / fmt::format("node-{}", i + 1)).string());
    if (!file.flush()) throw ToolError("cannot write " + nodes[static_cast<std::size_t>(i)].file);
  }
  return nodes;
}

std::vector<Node> givenFiles(const std::vector<std::string>& files) {
  std::vector<Node> nodes;
  for (const std::string& file : files) {
    const PropertyMap properties = readServerConfig(file);
    const auto id = valueOf(properties, "node.id");
    if (!id) throw ToolError(file + " has no node.id");
    nodes.push_back({.id = std::atoi(id->c_str()), .file = file});
    nodes.back().isBroker = !valueOf(properties, "process.roles") || hasRole(properties, "broker");
  }
  return nodes;
}

/// Returns the id that the nodes were formatted with. A controller with an empty folder has forgotten its votes, so it
/// is formatted only together with all others.
std::optional<std::string> clusterIdOf(const std::vector<Node>& nodes) {
  std::optional<std::string> id;
  const Node* empty = nullptr;
  for (const Node& node : nodes) {
    const PropertyMap properties = readServerConfig(node.file);
    const std::filesystem::path folder = node.data.empty() ? metadataFolder(properties) : node.data;
    const std::filesystem::path file = folder / "meta.properties";
    if (std::filesystem::exists(file))
      id = valueOf(readServerConfig(file.string()), "cluster.id");
    else if (hasRole(properties, "controller"))
      empty = &node;
  }
  if (!id || empty == nullptr) return id;
  throw ToolError(
      fmt::format("the folder of controller {} is not formatted, but those of other nodes are. If the cluster has "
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

/// Returns the id of a new cluster. Controllers whose files name no voters are formatted as the first dynamic ones.
std::string formatCluster(const std::vector<Node>& nodes) {
  const std::string clusterId = Uuid::random(systemRandom()).toString();
  std::vector<std::string> files;
  std::vector<std::string> voters;
  for (const Node& node : nodes) {
    const PropertyMap properties = readServerConfig(node.file);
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

void start(Node& node, const std::string& clusterId) {
  std::error_code error;
  const std::string program =
      (std::filesystem::read_symlink("/proc/self/exe", error).parent_path() / "klamm-broker").string();
  if (!std::filesystem::exists(program))
    throw ToolError(program + " is not there; Debian's package klamm-broker has it");
  int ends[2];
  if (::pipe2(ends, O_CLOEXEC) != 0) throw ToolError(std::string("cannot make a pipe: ") + std::strerror(errno));
  const pid_t parent = ::getpid();
  node.process = ::fork();
  if (node.process < 0) throw ToolError(std::string("cannot start a process: ") + std::strerror(errno));
  if (node.process == 0) {
    ::setpgid(0, 0);  // Ctrl-C comes to this tool, which stops the nodes
    ::prctl(PR_SET_PDEATHSIG, SIGTERM);
    if (::getppid() != parent) ::_exit(1);
    ::dup2(ends[1], 1);
    // The folder may have been copied or moved: what its files say of folders is of no account.
    const char* words[] = {program.c_str(),
                           node.file.c_str(),
                           "--cluster-id",
                           clusterId.c_str(),
                           node.data.empty() ? nullptr : "--data",
                           node.data.c_str(),
                           nullptr};
    ::execv(program.c_str(), const_cast<char**>(words));
    ::_exit(127);
  }
  ::close(ends[1]);
  node.output = ends[0];
}

/// Takes what the node has printed; true when it has become ready by that.
bool hear(Node& node) {
  char bytes[512];
  const ssize_t count = ::read(node.output, bytes, sizeof(bytes));
  if (count <= 0) {
    ::close(std::exchange(node.output, -1));
    return false;
  }
  node.line.append(bytes, static_cast<std::size_t>(count));
  constexpr std::string_view kReady = "ready ";
  const std::size_t end = node.line.find('\n');
  if (!node.address.empty() || end == std::string::npos || !node.line.starts_with(kReady)) return false;
  node.address = node.line.substr(kReady.size(), end - kReady.size());
  print(fmt::format("ready {} node {} pid {}\n", node.address, node.id, node.process));
  return true;
}

std::string bootstrapOf(const std::vector<Node>& nodes) {
  std::string all;
  for (const Node& node : nodes)
    if (node.isBroker) all += (all.empty() ? "" : ",") + node.address;
  return all;
}

/// Scripts read the line, people see what to type next.
void tellBootstrap(const std::vector<Node>& nodes) {
  const std::string servers = bootstrapOf(nodes);
  print("bootstrap " + servers + "\n");
  if (!isTerminal(1)) return;
  print(fmt::format(
      "\nIn another terminal:\n  klamm topics --bootstrap-server {} --create --topic orders --partitions 3\n"
      "Ctrl-C stops the cluster.\n\n",
      servers));
}

/// Until a signal, or the end of the last node. False when one ended by itself.
bool watch(std::vector<Node>& nodes) {
  std::size_t ready = 0;
  bool isWell = true;
  while (stopAsked == 0) {
    std::vector<pollfd> outputs;
    for (const Node& node : nodes) outputs.push_back({node.output, POLLIN, 0});
    (void)::poll(outputs.data(), outputs.size(), 100);
    for (std::size_t i = 0; i < nodes.size(); ++i) {
      if (outputs[i].revents != 0 && hear(nodes[i]) && ++ready == nodes.size()) tellBootstrap(nodes);
    }
    for (Node& node : nodes) {
      int status = 0;
      if (node.process == 0 || ::waitpid(node.process, &status, WNOHANG) != node.process) continue;
      node.process = 0;
      isWell = false;
      complain(fmt::format("node {} has ended{}. To start it again: klamm broker {}{}", node.id,
                           WIFSIGNALED(status) ? " by a signal" : "", node.file,
                           node.data.empty() ? "" : " --data " + node.data));
      if (ready < nodes.size()) return false;  // what was asked for cannot be had
    }
    if (std::all_of(nodes.begin(), nodes.end(), [](const Node& node) { return node.process == 0; })) return false;
  }
  return isWell;
}

void stop(std::vector<Node>& nodes) {
  for (const Node& node : nodes)
    if (node.process != 0) ::kill(node.process, SIGTERM);
  for (int tenths = 0; tenths < kStopSeconds * 10; ++tenths) {
    bool isOver = true;
    for (Node& node : nodes) {
      if (node.process != 0 && ::waitpid(node.process, nullptr, WNOHANG) == node.process) node.process = 0;
      isOver &= node.process == 0;
    }
    if (isOver) return;
    ::usleep(100'000);
  }
  for (const Node& node : nodes) {
    if (node.process == 0) continue;
    complain(fmt::format("node {} does not stop: it is killed", node.id));
    ::kill(node.process, SIGKILL);
    (void)::waitpid(node.process, nullptr, 0);
  }
}

/// The folder of a cluster whose data nobody wants to keep.
class TemporaryFolder {
 public:
  TemporaryFolder() {
    std::string name = std::filesystem::temp_directory_path() / "klamm-cluster-XXXXXX";
    if (::mkdtemp(name.data()) == nullptr) throw ToolError("cannot make a temporary folder " + name);
    path_ = name;
  }
  ~TemporaryFolder() {
    std::error_code ignored;
    std::filesystem::remove_all(path_, ignored);
  }
  TemporaryFolder(const TemporaryFolder&) = delete;
  TemporaryFolder& operator=(const TemporaryFolder&) = delete;
  [[nodiscard]] const std::string& path() const noexcept { return path_; }

 private:
  std::string path_;
};

int run(std::vector<Node> nodes) {
  struct sigaction action{};
  action.sa_handler = onSignal;
  ::sigaction(SIGINT, &action, nullptr);
  ::sigaction(SIGTERM, &action, nullptr);
  ::sigaction(SIGHUP, &action, nullptr);  // the terminal was closed
  const auto formatted = clusterIdOf(nodes);
  const std::string clusterId = formatted ? *formatted : formatCluster(nodes);
  try {
    for (Node& node : nodes) start(node, clusterId);
  } catch (...) {
    stop(nodes);
    throw;
  }
  const bool isWell = watch(nodes);
  stop(nodes);
  return isWell ? 0 : 1;
}

}  // namespace

const Command& clusterStartCommand() noexcept { return kCommand; }

int startCluster(const std::vector<std::string>& words, const std::string& calledAs) {
  const auto arguments = readCall(kCommand, {calledAs + " start", words});
  if (!arguments) return 0;
  if (arguments->has("config")) {
    std::vector<std::string> files = arguments->all("config");
    files.insert(files.end(), arguments->words().begin(), arguments->words().end());
    arguments->refuse("config", std::array<std::string_view, 2>{"nodes", "data"});
    return run(givenFiles(files));
  }
  if (!arguments->words().empty()) throw UsageError("unknown word: " + arguments->words().front());
  const auto asked = arguments->int32("nodes");
  const int count = asked.value_or(3);
  if (count < 1 || count > kMostNodes) throw UsageError(fmt::format("--nodes takes 1 to {}", kMostNodes));
  if (const auto data = arguments->text("data")) {
    if (data->find_first_of(",\\") != std::string::npos)
      throw UsageError("--data: the name of a data folder may hold neither a comma nor a backslash");
    std::filesystem::create_directories(*data);
    const int there = nodesIn(*data);
    if (there != 0 && asked && *asked != there)
      throw ToolError(
          fmt::format("{} holds a cluster of {} nodes: leave out --nodes, or take another folder", *data, there));
    return run(makeFiles(*data, there != 0 ? there : count));
  }
  const TemporaryFolder temporary;
  return run(makeFiles(temporary.path(), count));
}

}  // namespace klamm::tools

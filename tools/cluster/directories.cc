#include "cluster/directories.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <memory>
#include <optional>
#include <set>
#include <utility>

#include "base/format.h"
#include "base/platform/system.h"
#include "base/random.h"
#include "base/uuid.h"
#include "common/server_config.h"
#include "config/file_check.h"
#include "config/local_cluster.h"
#include "net/held_port.h"
#include "net/transport.h"

namespace klamm::tools {
namespace {

/// The port stays bound until this process ends, so that the system does not hand it out again meanwhile.
int portForNode(const ClusterLayout& layout) {
  static std::vector<std::unique_ptr<net::HeldPort>> held;
  auto opened = net::HeldPort::open();
  if (!opened) throw ToolError("there is no free port: " + opened.error().context());
  const int port = held.emplace_back(*std::move(opened))->number();
  const bool isForClients = port >= layout.firstPort && port < layout.firstPort + layout.nodes;
  return isForClients ? portForNode(layout) : port;
}

/// Throws if a requested port is in use. Once it is in the nodes' files, it cannot be changed.
void checkPortsAreFree(const ClusterLayout& layout) {
  if (layout.firstPort == 0) return;
  const auto loop = net::makeLoop();
  const auto transport = net::makeTransport(*loop);
  const auto refuse = [](const auto&) { return std::shared_ptr<net::ConnectionHandler>(); };
  for (int port = layout.firstPort; port < layout.firstPort + layout.nodes; ++port)
    orThrow(transport->listen({"127.0.0.1", static_cast<std::uint16_t>(port)}, {}, refuse));
}

/// With an advertised host, brokers get a listener of their own, because that host may be unreachable from here.
std::string listenerLines(const ClusterLayout& layout, std::string_view protocol, int id, int controllerPort) {
  const int port = layout.firstPort == 0 ? portForNode(layout) : layout.firstPort + id - 1;
  if (layout.advertised.empty())
    return formatted("listeners={}://127.0.0.1:{},CONTROLLER://127.0.0.1:{}\n", protocol, port, controllerPort);
  const bool isIpv6 = layout.advertised.find(':') != std::string::npos;
  return formatted(
      "listeners={0}://{1}:{2},BROKER://127.0.0.1:{3},CONTROLLER://127.0.0.1:{4}\n"
      "advertised.listeners={0}://{5},BROKER://127.0.0.1:{3}\n"
      "listener.security.protocol.map={0}:{0},BROKER:{0},CONTROLLER:{0}\ninter.broker.listener.name=BROKER\n",
      protocol, isIpv6 ? "[::]" : "0.0.0.0", port, portForNode(layout), controllerPort,
      net::Endpoint{layout.advertised, static_cast<std::uint16_t>(port)}.toString());
}

/// Gives the internal topics one partition per node. Some disks take seconds to delete the default of 50.
std::string smallInternalTopics(const ClusterLayout& layout) {
  std::string lines;
  for (const char* topic : {"offsets.topic", "transaction.state.log", "share.coordinator.state.topic"})
    lines += formatted("{}.num.partitions={}\n", topic, layout.nodes);
  return lines;
}

/// Reads a node's file, and rejects it if klamm-broker would.
config::BrokerConfig readClusterFile(const ClusterNode& node, std::vector<std::string>& warnings) {
  PropertyMap properties = readPropertiesFile(node.file);
  for (const auto& [key, value] : node.overrides) properties[key] = value;
  auto checked = config::makeChecked(config::BrokerConfig::Entries(properties.begin(), properties.end()), warnings);
  if (!checked)
    throw ToolError(node.file + (node.overrides.empty() ? ": " : " with --override: ") + checked.error().context());
  return *std::move(checked);
}

config::BrokerConfig readClusterFile(const ClusterNode& node) {
  std::vector<std::string> warnings;  // the node logs them
  return readClusterFile(node, warnings);
}

/// Returns the directory of the node's metadata log.
std::filesystem::path homeOf(const ClusterNode& node, const config::BrokerConfig& settings) {
  if (!node.data.empty()) return node.data;
  if (!config::namesDirectory(settings)) throw ToolError(config::missingDirectory(node.file).error().context());
  return config::metadataDirectoryOf(settings);
}

/// Returns true if a broker holds the lock of a log directory. Does not take the lock.
bool isInUse(const std::filesystem::path& directory) {
  const int descriptor = ::open((directory / ".lock").c_str(), O_RDONLY | O_CLOEXEC);
  if (descriptor < 0) return false;
  struct flock whole{};
  whole.l_type = F_WRLCK;
  whole.l_whence = SEEK_SET;
  const bool isLocked = ::fcntl(descriptor, F_OFD_GETLK, &whole) == 0 && whole.l_type != F_UNLCK;
  ::close(descriptor);
  return isLocked;
}

ToolError unformatted(const ClusterNode& node, const std::string& clusterId) {
  std::error_code ignored;
  const auto named = std::filesystem::weakly_canonical(config::metadataDirectoryOf(readClusterFile(node)), ignored);
  const auto used = node.data.empty() ? named : std::filesystem::weakly_canonical(node.data, ignored);
  return ToolError(formatted(
      "the directory of controller {} is not formatted, but those of other nodes are. If the cluster has never run, "
      "empty all of them. Otherwise {}run 'klamm storage format --cluster-id={} --config {} --no-initial-controllers "
      "--ignore-formatted'",
      node.id, used == named ? std::string() : formatted("set log.dirs={} in its file and ", used.string()), clusterId,
      node.file));
}

/// Returns the cluster id that the nodes were formatted with. Throws if a node is running. Also throws if a controller
/// is unformatted while other nodes are formatted, because that controller may have lost its votes.
std::optional<std::string> clusterIdOf(const std::vector<ClusterNode>& nodes) {
  std::optional<std::string> id;
  const ClusterNode* empty = nullptr;
  for (const ClusterNode& node : nodes) {
    const config::BrokerConfig settings = readClusterFile(node);
    const auto home = homeOf(node, settings);
    if (isInUse(home))
      throw ToolError(formatted("node {} is already running in {}: stop it first", node.id, home.string()));
    if (std::filesystem::exists(home / "meta.properties"))
      id = valueOf(readPropertiesFile((home / "meta.properties").string()), "cluster.id");
    else if (config::isController(settings))
      empty = &node;
  }
  if (id && empty != nullptr) throw unformatted(*empty, *id);
  return id;
}

/// Runs another command of this program, with its output on stderr.
void runOwnProgram(std::vector<std::string> words) {
  std::vector<char*> pointers;
  for (std::string& word : words) pointers.push_back(word.data());
  pointers.push_back(nullptr);
  const std::string program = platform::programPath();
  const pid_t process = ::fork();
  if (process == 0) {
    ::dup2(2, 1);
    ::execv(program.c_str(), pointers.data());
    ::_exit(127);
  }
  int status = 0;
  if (process < 0 || ::waitpid(process, &status, 0) != process || status != 0)
    throw ToolError(formatted("'{}' has failed", joinedWith(words, " ")));
}

/// Returns the id of a new cluster. If the controllers' files list no voters, they are formatted as the initial voters
/// of a dynamic quorum.
std::string formatCluster(const std::vector<ClusterNode>& nodes) {
  const std::string clusterId = Uuid::random(systemRandom()).toString();
  std::vector<std::string> files;
  std::vector<std::string> voters;
  for (const ClusterNode& node : nodes) {
    const config::BrokerConfig settings = readClusterFile(node);
    const bool hasListener = !orThrow(config::controllerListenersOf(settings)).empty();
    if (!hasListener || !settings.list("controller.quorum.voters").empty()) continue;
    const RaftVoterEndpoint own = controllerEndpoints(settings).front();
    const net::Endpoint address{own.host, static_cast<std::uint16_t>(own.port)};
    voters.push_back(formatted("{}@{}:{}", node.id, address.toString(), Uuid::random(systemRandom()).toString()));
    files.push_back(node.file);
  }
  for (const std::string& file : files)
    runOwnProgram({"klamm", "storage", "format", "--cluster-id=" + clusterId, "--config=" + file,
                   formatted("--initial-controllers={}", joinedWith(voters, ","))});
  return clusterId;
}

}  // namespace

ClusterLock::ClusterLock(const std::string& directory) : descriptor_(::open(directory.c_str(), O_RDONLY | O_CLOEXEC)) {
  // Other failures leave the protection to the nodes' own locks.
  if (::flock(descriptor_, LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK) return;
  ::close(descriptor_);
  throw ToolError(formatted("a cluster is already running in {}: stop it first, or use another directory", directory));
}

ClusterLock::~ClusterLock() { ::close(descriptor_); }

ClusterLog::ClusterLog(const std::filesystem::path& directory) : path_(directory / "cluster.log") {
  writePrivateFile(path_, {});
  descriptor_ = ::open(path_.c_str(), O_RDWR | O_APPEND | O_CLOEXEC);
  if (descriptor_ < 0) throw ToolError("cannot write " + path_);
}

ClusterLog::~ClusterLog() { ::close(descriptor_); }

std::string ClusterLog::lastLines() const {
  constexpr off_t kMaxBytes = 8192;
  const off_t start = std::max<off_t>(::lseek(descriptor_, 0, SEEK_END) - kMaxBytes, 0);
  std::string text(kMaxBytes, '\0');
  text.resize(static_cast<std::size_t>(std::max<ssize_t>(::pread(descriptor_, text.data(), text.size(), start), 0)));
  return start == 0 ? text : text.substr(text.find('\n') + 1);
}

int nodesIn(const std::filesystem::path& directory) {
  int count = 0;
  while (std::filesystem::exists(directory / formatted("node-{}.properties", count + 1))) ++count;
  return count;
}

void writePrivateFile(const std::filesystem::path& path, std::string_view text) {
  ::unlink(path.c_str());
  const int descriptor = ::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, S_IRUSR | S_IWUSR);
  const bool isWritten = descriptor >= 0 && ::write(descriptor, text.data(), text.size()) == std::ssize(text);
  if (descriptor < 0 || ::close(descriptor) != 0 || !isWritten) throw ToolError("cannot write " + path.string());
}

std::vector<ClusterNode> makeFiles(const std::filesystem::path& directory, const ClusterLayout& layout,
                                   std::string_view protocol, std::string_view more) {
  std::vector<ClusterNode> nodes;
  for (int id = 1; id <= layout.nodes; ++id)
    nodes.push_back({.id = id,
                     .file = (directory / formatted("node-{}.properties", id)).string(),
                     .data = (directory / formatted("node-{}", id)).string()});
  const auto exists = [](const ClusterNode& node) { return std::filesystem::exists(node.file); };
  if (std::all_of(nodes.begin(), nodes.end(), exists)) {
    const net::Endpoint kept = advertisedAddress(nodes.front());
    if ((layout.firstPort == 0 || layout.firstPort == kept.port) &&
        (layout.advertised.empty() || layout.advertised == kept.host))
      return nodes;
    throw ToolError(formatted("{} holds a cluster at {}: omit --port and --advertise, or use another directory",
                              directory.string(), kept.toString()));
  }
  if (const auto missing = std::find_if_not(nodes.begin(), nodes.end(), exists);
      std::any_of(nodes.begin(), nodes.end(), exists))
    throw ToolError(missing->file + " is missing, but the directory contains a cluster");
  checkPortsAreFree(layout);
  std::vector<int> controllerPorts;
  std::vector<std::string> voters;
  for (const ClusterNode& node : nodes)
    voters.push_back(formatted("{}@127.0.0.1:{}", node.id, controllerPorts.emplace_back(portForNode(layout))));
  for (const ClusterNode& node : nodes) {
    std::string text =
        formatted("process.roles=broker,controller\ncontroller.quorum.voters={}\n", joinedWith(voters, ","));
    const std::string data = std::filesystem::absolute(node.data).string();
    for (const auto& [key, value] : config::localClusterSettings(node.id, layout.nodes, data))
      text += formatted("{}={}\n", key, value);
    if (layout.isTemporary) text += smallInternalTopics(layout);
    const int controllerPort = controllerPorts[static_cast<std::size_t>(node.id - 1)];
    writePrivateFile(node.file, text.append(more) + listenerLines(layout, protocol, node.id, controllerPort));
  }
  return nodes;
}

net::Endpoint advertisedAddress(const ClusterNode& node) {
  const config::Listener first = orThrow(config::brokerListenersOf(readClusterFile(node))).front();
  const config::Address address = first.advertised.value_or(first.bound);
  return {address.host, address.port};
}

std::vector<ClusterNode> givenFiles(const std::vector<std::string>& files) {
  std::vector<ClusterNode> nodes;
  std::set<int> ids;
  for (const std::string& file : files) {
    const config::BrokerConfig settings = readClusterFile({.file = file});
    const int id = orThrow(config::nodeIdOf(settings));
    if (!ids.insert(id).second) throw ToolError(formatted("{}: another file has node.id {} too", file, id));
    nodes.push_back({.id = id, .file = file, .isBroker = config::isBroker(settings)});
  }
  return nodes;
}

std::set<std::string> warningsAbout(const std::vector<ClusterNode>& nodes) {
  std::vector<std::string> warnings;
  for (const ClusterNode& node : nodes) (void)readClusterFile(node, warnings);
  return {warnings.begin(), warnings.end()};
}

std::string prepareDirectories(const std::vector<ClusterNode>& nodes) {
  const auto formatted = clusterIdOf(nodes);
  return formatted ? *formatted : formatCluster(nodes);
}

}  // namespace klamm::tools

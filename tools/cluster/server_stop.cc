// klamm server-stop: stops the brokers that server-start -daemon started.

#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstdlib>
#include <set>
#include <system_error>
#include <thread>
#include <utility>

#include "base/format.h"
#include "base/text.h"
#include "cluster/daemons.h"
#include "common/lists.h"
#include "common/terminal.h"
#include "common/tools.h"

namespace klamm::tools {
namespace {

constexpr Option kServerStopOptions[] = {
    {.name = "node-id",
     .takes = Takes::Value,
     .value = "ID",
     .help = "Stop only this node. Takes precedence over --process-role."},
    {.name = "process-role",
     .takes = Takes::Value,
     .value = "ROLES",
     .help = "Stop only the nodes with exactly these roles: broker, controller or broker,controller."},
};

constexpr std::chrono::seconds kServerStopTimeout{60};

/// Returns the signal in the variable SIGNAL, which Kafka's script also reads.
int signalToSend() {
  constexpr std::pair<std::string_view, int> kSignals[] = {
      {"term", SIGTERM}, {"int", SIGINT}, {"hup", SIGHUP}, {"kill", SIGKILL}};
  const char* const variable = std::getenv("SIGNAL");
  if (variable == nullptr || *variable == '\0') return SIGTERM;
  const std::string text = lowerCase(variable);
  for (const auto& [name, number] : kSignals)
    if (text == name || text == formatted("sig{}", name) || text == std::to_string(number)) return number;
  throw UsageError(formatted("SIGNAL must be TERM, INT, HUP or KILL, but is {}", variable));
}

/// Returns the node that the options select. An empty field matches every node.
DaemonNode selectionOf(const Arguments& arguments) {
  if (!arguments.words().empty()) throw UsageError("'" + arguments.words().front() + "' does not belong to an option");
  if (const auto id = arguments.int32("node-id")) {
    if (arguments.has("process-role")) say("Warning: --node-id takes precedence over --process-role.");
    return {.id = std::to_string(*id)};
  }
  if (!arguments.has("process-role")) return {};
  const auto listed = splitList(arguments.required("process-role"));
  const std::string roles = joinList(std::set(listed.begin(), listed.end()));
  if (roles != "broker" && roles != "controller" && roles != "broker,controller")
    throw UsageError("--process-role must be broker, controller or broker,controller");
  return {.roles = roles};
}

void sendSignal(const Daemon& broker, int number) {
  const pid_t pid = broker.pid().value_or(0);
  if (pid <= 0 || ::kill(pid, number) == 0 || errno == ESRCH) return;
  const int error = errno;
  throw std::system_error(error, std::generic_category(),
                          formatted("cannot stop node {} (pid {})", broker.node.id, pid));
}

void awaitExit(const Daemon& broker, std::chrono::steady_clock::time_point deadline) {
  while (const auto pid = broker.pid()) {
    if (std::chrono::steady_clock::now() > deadline)
      throw ToolError(formatted("Node {} (pid {}) is still running after {} s. SIGNAL=KILL ends it immediately",
                                broker.node.id, *pid, kServerStopTimeout.count()));
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
  std::filesystem::remove(broker.pidFile);
}

int runServerStop(const Arguments& arguments) {
  const DaemonNode wanted = selectionOf(arguments);
  const int number = signalToSend();
  std::vector<Daemon> brokers = findDaemons();
  std::erase_if(brokers, [&](const Daemon& broker) {
    return (!wanted.id.empty() && broker.node.id != wanted.id) ||
           (!wanted.roles.empty() && broker.node.roles != wanted.roles);
  });
  if (brokers.empty()) {
    print("No kafka server to stop\n");
    say(formatted("Looked for pid files in {}", daemonDirectory().string()));
    return 1;
  }
  for (const Daemon& broker : brokers) sendSignal(broker, number);
  const auto deadline = std::chrono::steady_clock::now() + kServerStopTimeout;
  for (const Daemon& broker : brokers) awaitExit(broker, deadline);
  return 0;
}

}  // namespace

extern const Command kServerStopCommand = {
    .summary = "Stops the brokers that you started with server-start -daemon, and waits until they have ended.",
    .usage = "[options]",
    .examples =
        "  klamm server-stop\n"
        "  klamm server-stop --process-role=broker\n"
        "  SIGNAL=KILL klamm server-stop --node-id=2\n",
    .options = kServerStopOptions,
    .takesWords = true,
    .run = runServerStop};

}  // namespace klamm::tools

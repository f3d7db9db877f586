// klamm broker and klamm server-start: execute the klamm-broker in the same directory as this program.

#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <iterator>
#include <stdexcept>

#include "base/format.h"
#include "base/platform/system.h"
#include "cluster/daemons.h"
#include "common/arguments.h"
#include "common/server_config.h"
#include "common/terminal.h"

namespace klamm::tools {
namespace {

constexpr Option kBrokerOptions[] = {
    {"override", Takes::Value, "KEY=VALUE", "Override a setting from the file. May be repeated."},
    {"port", Takes::Value, "N", "Listen on 127.0.0.1 and ::1 at this port instead of listeners; 0 picks a free one."},
    {"data", Takes::Value, "DIRECTORY", "Data directory, instead of log.dirs."},
    {"cluster-id", Takes::Value, "ID",
     "Format empty data directories for this cluster; all its nodes need the same id."},
    {"from-env", Takes::Nothing, "", "Read KAFKA_* variables and CLUSTER_ID, as the apache/kafka image does."},
    {"no-shortcuts", Takes::Nothing, "", "Make clients wait and retry where they would on Apache Kafka."},
    {"log-requests", Takes::Nothing, "", "Log each request to standard error."},
    {"metrics-port", Takes::Value, "N", "Serve /metrics for Prometheus; 0 picks a free port."},
    {"metrics-listen", Takes::Value, "HOST", "Address for --metrics-port, instead of 127.0.0.1."},
    {"metrics-allow-host", Takes::Value, "NAME", "A host name that scrapes may use. May be repeated."},
};

constexpr auto kServerStartOptions = [] {
  std::array<Option, std::size(kBrokerOptions) + 1> options{};
  std::copy(std::begin(kBrokerOptions), std::end(kBrokerOptions), options.begin());
  options.back() = {
      .name = "daemon",
      .takes = Takes::Nothing,
      .value = "",
      .help =
          "Run in the background until server-stop. The log is kafkaServer.out in the directory LOG_DIR, by "
          "default ~/.local/state/klamm."};
  return options;
}();

/// Replaces this process with the broker, or throws.
[[noreturn]] void executeBroker(const std::vector<std::string>& arguments) {
  std::filesystem::path directory = std::filesystem::path(platform::programPath()).parent_path();
  const std::string program = (directory / "klamm-broker").string();
  std::vector<char*> words{const_cast<char*>(program.c_str())};
  for (const std::string& word : arguments)
    words.push_back(const_cast<char*>(word.c_str()));  // execv does not modify them
  words.push_back(nullptr);
  ::execv(program.c_str(), words.data());
  const std::string reason =
      errno == ENOENT ? "it was not found; install it in the same folder as klamm" : std::strerror(errno);
  throw std::runtime_error("cannot start " + program + ": " + reason);
}

std::string processRolesOf(const config::BrokerConfig& node) {
  if (!config::isController(node)) return "broker";
  return config::isBroker(node) ? "broker,controller" : "controller";
}

/// Reads the node's settings. A missing file or an invalid value thus fails here, and not only in the broker's log.
DaemonNode daemonNodeOf(const Arguments& arguments) {
  if (arguments.words().size() > 1) throw UsageError("Specify only one server.properties");
  if (arguments.has("from-env")) throw UsageError("-daemon needs its settings in a file: remove --from-env");
  // The broker reads the file again. It would find a pipe empty, and run without any settings.
  for (const std::string& path : arguments.words())
    if (std::filesystem::is_other(path) || path == "/dev/stdin")
      throw UsageError(formatted("-daemon needs its settings in a regular file, but {} is not one", path));
  PropertyMap properties = arguments.words().empty() ? PropertyMap() : readPropertiesFile(arguments.words().front());
  for (const auto& [key, value] : parsePairs(arguments.all("override"))) properties[key] = value;
  const config::BrokerConfig node = serverConfigOf(properties);
  const bool hasDirectory = arguments.has("data") || config::namesDirectory(node) || config::namesOtherNodes(node);
  if (!hasDirectory && !arguments.words().empty())
    throw ToolError(config::missingDirectory(arguments.words().front()).error().context());
  return {.id = std::to_string(orThrow(config::nodeIdOf(node))), .roles = processRolesOf(node)};
}

std::filesystem::path daemonLog() {
  const char* const directory = std::getenv("LOG_DIR");
  return (directory != nullptr && *directory != '\0' ? std::filesystem::path(directory) : daemonDirectory()) /
         "kafkaServer.out";
}

int runBroker(const Command& command, const Call& call) {
  static_cast<void>(parseArguments(command, call.words));  // suggests corrections for mistyped options
  executeBroker(call.words);
}

int runServerStart(const Command& command, const Call& call) {
  const Arguments arguments = parseArguments(command, call.words);
  if (arguments.has("help")) {
    print(helpText(command, call.name, terminalWidth()));
    return 0;
  }
  std::vector<std::string> words = call.words;
  const auto erased =
      std::erase_if(words, [](const std::string& word) { return word == "-daemon" || word == "--daemon"; });
  if (words.empty()) throw UsageError("Specify the node's server.properties");
  if (erased == 0 || arguments.has("version")) executeBroker(words);
  const DaemonNode node = daemonNodeOf(arguments);
  const std::filesystem::path log = daemonLog();
  const pid_t pid = startDaemon(node, log, [&] { executeBroker(words); });
  say(formatted("Node {} is starting with pid {}. Its log is {}", node.id, pid, log.string()));
  return 0;
}

}  // namespace

extern const Command kBrokerCommand = {
    .summary = "Runs a Kafka-compatible broker.",
    .usage = "[server.properties] [options]",
    .examples =
        "  klamm-broker                                      data in a temporary directory, removed at exit\n"
        "  klamm-broker --port 9092 --data ./data            127.0.0.1 and ::1, data kept in ./data\n"
        "  klamm-broker server.properties --override num.partitions=3\n"
        "  klamm-broker --metrics-port 9404                  serves http://127.0.0.1:9404/metrics\n",
    .options = kBrokerOptions,
    .takesWords = true,
    .runUnparsed = runBroker};

extern const Command kServerStartCommand = {
    .summary = "Runs klamm-broker, in the foreground or in the background.",
    .usage = "[-daemon] server.properties [options]",
    .examples = "  klamm server-start -daemon server.properties --override num.partitions=3\n",
    .options = kServerStartOptions,
    .takesWords = true,
    .runUnparsed = runServerStart};

}  // namespace klamm::tools

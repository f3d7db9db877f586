// klamm-broker: a Kafka-compatible broker in one process.

#include <fcntl.h>
#include <poll.h>
#include <sys/resource.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <iostream>
#include <memory>
#include <optional>
#include <string>
#include <system_error>
#include <vector>

#include "async_log.h"
#include "base/clock.h"
#include "base/config_providers.h"
#include "base/format.h"
#include "base/properties.h"
#include "base/time_text.h"
#include "broker.h"
#include "config/file_check.h"
#include "config/node_config.h"
#include "config/provided_values.h"
#include "log/disk.h"
#include "net/wakeup.h"
#include "program/environment.h"
#include "program/metrics_endpoint.h"
#include "program/quorum_check.h"

namespace {

namespace config = klamm::broker::config;
using klamm::broker::Broker;
using klamm::broker::BrokerOptions;
using klamm::broker::config::BrokerConfig;

constexpr const char* kExample = R"(Examples:
  klamm-broker                                      data in a temporary directory, removed at exit
  klamm-broker --port 9092 --data ./data            127.0.0.1 and ::1, data kept in ./data
  klamm-broker server.properties --override num.partitions=3
  klamm-broker --metrics-port 9404                  serves http://127.0.0.1:9404/metrics

Once it is ready for clients, the broker prints exactly one line to stdout: ready HOST:PORT
With --metrics-port, a second line follows: metrics URL
With --from-env, the lines that Testcontainers waits for come last.)";

struct Arguments {
  std::string properties = {};
  std::vector<std::string> overrides = {};
  std::optional<std::uint16_t> port = {};
  std::string data = {};
  std::string clusterId = {};
  bool logRequests = false;
  bool servesMetrics = false;
  klamm::broker::http::ServerOptions metrics = {};
  std::size_t faultSlot = 0;
  std::string logPrefix = {};
  bool isThrowaway = false;
  bool hasShortcuts = true;
  const char* const* variables = nullptr;  ///< the environment, with --from-env
};

/// A signal only wakes the main thread. Nothing else is safe in a signal handler.
klamm::net::Wakeup* stopRequested = nullptr;
void onSignal(int) { stopRequested->signal(); }

/// Raises the descriptor limit to the system's maximum, because each connection and open segment needs one. If this
/// fails, connections beyond the old limit wait.
void allowDescriptors() {
  rlimit limit = {};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) return;
  limit.rlim_cur = limit.rlim_max;
  (void)::setrlimit(RLIMIT_NOFILE, &limit);
  // Once a process has threads, Linux blocks open() for up to 50 ms whenever the descriptor table doubles. Grow it now.
  const int last =
      ::fcntl(STDERR_FILENO, F_DUPFD_CLOEXEC, static_cast<int>(std::min<rlim_t>(limit.rlim_cur, 32'768)) - 1);
  if (last >= 0) ::close(last);
}

/// Blocks while nobody reads stderr, so only the log thread may call it.
void writeToStderr(klamm::LogLevel, std::string_view line) {
  const std::string text = std::string(line) + '\n';
  for (std::size_t at = 0; at < text.size();) {
    const ssize_t written = ::write(STDERR_FILENO, text.data() + at, text.size() - at);
    if (written >= 0) {
      at += static_cast<std::size_t>(written);
      continue;
    }
    if (errno != EAGAIN && errno != EINTR) return;  // nobody will read it
    pollfd room{STDERR_FILENO, POLLOUT, 0};
    if (errno == EAGAIN) (void)::poll(&room, 1, -1);
  }
}

[[nodiscard]] const char* levelName(klamm::LogLevel level) {
  if (level == klamm::LogLevel::Debug) return "debug";
  if (level == klamm::LogLevel::Info) return "info";
  if (level == klamm::LogLevel::Warn) return "warning";
  return "error";
}

/// Returns a log that prefixes each line with the local time: "[2026-01-31 12:00:00.123] info text".
[[nodiscard]] klamm::Log logTo(klamm::broker::AsyncLog& lines, const std::string& prefix) {
  return klamm::Log([&lines, prefix](klamm::LogLevel level, std::string_view line) {
    const std::string time = klamm::localTimeText(klamm::systemClock().wallMillis());
    lines.write(level, klamm::formatted("[{}] {} {}{}", time, levelName(level), prefix, line));
  });
}

/// Replaces the listeners with one on the loopback address, and drops the keys that refer to the old ones.
[[nodiscard]] klamm::Status listenOn(std::uint16_t port, BrokerConfig::Entries& entries,
                                     std::vector<std::string>& warnings) {
  KLAMM_TRY_ASSIGN(const auto before, config::makeExpanded(entries));
  // Reports malformed listeners even though they are replaced.
  if (const auto old = config::allListenersOf(before); !old)
    return klamm::fail(klamm::hideExpanded(before.entries(), old.error()));
  std::vector<std::string_view> dropped;
  for (const std::string_view key :
       {"listeners", "advertised.listeners", "inter.broker.listener.name", "security.inter.broker.protocol"}) {
    const std::size_t erased = std::erase_if(entries, [key](const auto& entry) { return entry.first == key; });
    if (erased > 0) dropped.push_back(key);
  }
  if (!dropped.empty())
    warnings.push_back(klamm::formatted("--port replaces these settings: {}", klamm::joinedWith(dropped, ", ")));
  entries.emplace_back("listeners", klamm::formatted("PLAINTEXT://localhost:{}", port));
  entries.emplace_back("advertised.listeners", klamm::formatted("PLAINTEXT://:{}", port));  // the address, not the name
  if (before.isSet("listener.security.protocol.map"))  // an entry of the user comes later and wins
    entries.emplace_back("listener.security.protocol.map",
                         klamm::formatted("PLAINTEXT:PLAINTEXT,{}", before.text("listener.security.protocol.map")));
  return {};
}

/// Merges the file, then the variables, then --override, then --port and --data. Later entries win.
[[nodiscard]] klamm::Result<BrokerConfig> configOf(const Arguments& arguments, const klamm::Log& log) {
  BrokerConfig::Entries entries;
  if (!arguments.properties.empty()) {
    KLAMM_TRY_ASSIGN(const auto properties, klamm::Properties::load(arguments.properties));
    for (const auto& entry : properties.entries()) entries.emplace_back(entry.key, entry.value);
  }
  std::vector<std::string> warnings;
  BrokerConfig::Entries overrides;
  for (const std::string& text : arguments.overrides) {
    const std::size_t equals = text.find('=');
    if (equals == std::string::npos || equals == 0) {
      return klamm::fail(klamm::ErrorCode::InvalidConfig, "--override must be key=value");  // it may be a password
    }
    overrides.emplace_back(text.substr(0, equals), text.substr(equals + 1));
  }
  if (arguments.variables != nullptr) {
    KLAMM_TRY(klamm::broker::addEnvironment(arguments.variables, overrides, entries, warnings));
  } else {
    entries.insert(entries.end(), overrides.begin(), overrides.end());
  }
  if (arguments.port) KLAMM_TRY(listenOn(*arguments.port, entries, warnings));
  if (!arguments.data.empty()) {
    entries.emplace_back("log.dirs", arguments.data);
    entries.emplace_back("metadata.log.dir", "");
  }
  KLAMM_TRY_ASSIGN(auto checked, config::makeChecked(entries, warnings));
  KLAMM_TRY(klamm::broker::refuseForeignQuorum(checked, /*usesVariables=*/arguments.variables != nullptr));
  for (const std::string& warning : warnings) log.warn("{}", warning);
  return checked;
}

/// Opens /dev/null for each closed standard descriptor. Otherwise a log file could take it and receive our messages.
void secureDescriptors() {
  for (int descriptor = 0; descriptor <= 2; ++descriptor) {
    if (::fcntl(descriptor, F_GETFD) < 0 && errno == EBADF) (void)::open("/dev/null", O_RDWR);
  }
}

/// A directory that is removed at exit.
class TemporaryDirectory {
 public:
  [[nodiscard]] klamm::Status make() {
    std::error_code error;
    const auto base = std::filesystem::temp_directory_path(error);
    std::string name = (error ? std::filesystem::path("/tmp") : base) / "klamm-broker-XXXXXX";
    if (::mkdtemp(name.data()) == nullptr)
      return klamm::fail(klamm::ErrorCode::IoFailed,
                         klamm::formatted("cannot create the temporary directory {}", name));
    path_ = name;
    return {};
  }
  ~TemporaryDirectory() {
    if (!path_.empty()) (void)klamm::broker::log::systemDisk().removeAll(path_);
  }
  [[nodiscard]] const std::string& path() const noexcept { return path_; }

 private:
  std::string path_;
};

/// Suggests commands to try, but only on a terminal: scripts and klamm cluster parse the output, and services log it.
void showNextSteps(const std::string& address, klamm::broker::AsyncLog& lines) {
  if (::isatty(STDERR_FILENO) != 1 || ::isatty(STDOUT_FILENO) != 1) return;
  const auto show = [&lines](std::string_view line) { lines.write(klamm::LogLevel::Info, line); };
  show("");
  show("In another terminal:");
  show(klamm::formatted("  klamm topics --bootstrap-server {} --create --topic orders --partitions 3", address));
  show(klamm::formatted("  klamm console-producer --bootstrap-server {} --topic orders", address));
  show(klamm::formatted("  klamm console-consumer --bootstrap-server {} --topic orders --from-beginning", address));
  show("Ctrl-C stops the broker.");
  show("");
}

/// Prints the words of Apache Kafka's log that Testcontainers waits for. Its Rust module reads only stdout.
void announceAsKafka(bool isBroker) {
  if (isBroker) std::cout << "Transitioning from RECOVERY to RUNNING\n";
  std::cout << "Kafka Server started" << std::endl;
}

/// Binds the listeners. If a port is in use, the error says how to choose another.
[[nodiscard]] klamm::Result<std::unique_ptr<Broker>> bindBroker(BrokerOptions options, const Arguments& arguments) {
  // --port would drop the configured listeners, and with them TLS and the connection to the other nodes.
  const bool hasListeners = options.config.isSet("listeners") && !arguments.port;
  const klamm::ConfigEntries entries = options.config.entries();
  auto bound = Broker::bind(std::move(options)).transform_error([&](const klamm::Error& error) {
    return klamm::hideExpanded(entries, error);
  });
  if (bound || bound.error().context().find(std::strerror(EADDRINUSE)) == std::string::npos) return bound;
  return klamm::fail(
      bound.error().code(),
      klamm::formatted("{}; another broker may be running. {}", bound.error().context(),
                       hasListeners ? "Stop it, or change the port in listeners" : "--port 0 picks a free port"));
}

[[nodiscard]] klamm::Status serve(const Arguments& arguments, klamm::broker::AsyncLog& lines) {
  const klamm::Log log = logTo(lines, arguments.logPrefix);
  KLAMM_TRY_ASSIGN(auto config, configOf(arguments, log));
  TemporaryDirectory temporary;
  // A cluster member cannot format a new directory without the cluster's id, so it uses Kafka's default directory.
  const bool durable =
      config::namesDirectory(config) || (config::namesOtherNodes(config) && arguments.clusterId.empty());
  if (!durable) {
    if (!arguments.properties.empty()) return config::missingDirectory(arguments.properties);
    KLAMM_TRY(temporary.make());
    config.set("log.dirs", temporary.path());
    log.info("no data directory given: using {}, which will be removed at exit", temporary.path());
  }
  stopRequested = new klamm::net::Wakeup;  // never freed: a signal may arrive while the process exits
  klamm::net::Wakeup& stop = *stopRequested;
  std::signal(SIGTERM, onSignal);
  std::signal(SIGINT, onSignal);
  const bool isUnderNohup = std::signal(SIGHUP, SIG_IGN) == SIG_IGN;
  if (!isUnderNohup) std::signal(SIGHUP, onSignal);  // the terminal was closed
  std::signal(SIGPIPE, SIG_IGN);
  std::signal(SIGXFSZ, SIG_IGN);  // exceeding the file size limit only fails the write

  std::optional<klamm::Error> failed;
  const auto onFailed = [&](klamm::Error error) {
    failed = std::move(error);
    stop.signal();
  };
  BrokerOptions options{.config = std::move(config), .log = log, .logRequests = arguments.logRequests};
  options.durable = durable && !arguments.isThrowaway;
  options.hasShortcuts = arguments.hasShortcuts;
  options.clusterId = arguments.clusterId;
  options.failed = onFailed;
  if (arguments.faultSlot != 0) {
    KLAMM_TRY_ASSIGN(options.faults, klamm::broker::faults::attachToInheritedFaultTable(arguments.faultSlot));
  }
  klamm::broker::server::RequestMetrics requests;
  if (arguments.servesMetrics) options.metrics = &requests;
  KLAMM_TRY_ASSIGN(const auto broker, bindBroker(std::move(options), arguments));
  std::unique_ptr<klamm::broker::http::Server> metrics;
  if (arguments.servesMetrics) {
    KLAMM_TRY_ASSIGN(metrics, serveMetrics(arguments.metrics, *broker, requests));
    log.info("serving metrics at {}/metrics", metrics->url());
  }
  KLAMM_TRY(broker->run());
  bool isStopping = false;
  while (!isStopping && !broker->waitUntilLive(std::chrono::milliseconds(100))) isStopping = stop.consume();
  if (!isStopping) {
    const bool isBroker = broker->address().port != 0;
    const std::string address = (isBroker ? broker->address() : broker->controllerAddress()).toString();
    std::cout << "ready " << address << (metrics ? "\nmetrics " + metrics->url() + "/metrics" : "") << std::endl;
    if (arguments.variables != nullptr) announceAsKafka(isBroker);
    showNextSteps(address, lines);
    stop.waitUntil(klamm::TimePoint::max());
  }
  log.info("stopping");
  metrics.reset();
  KLAMM_TRY(broker->stop());
  if (failed) return klamm::fail(*failed);
  return {};
}

/// Names only options among unexpected arguments. Other words may be the rest of a password that the shell has split.
[[nodiscard]] std::string describe(const CLI::ParseError& error, const CLI::App& app) {
  if (dynamic_cast<const CLI::ExtrasError*>(&error) == nullptr) return error.what();
  for (const std::string& word : app.remaining())
    if (word.starts_with('-')) return "unknown option " + word.substr(0, word.find('='));
  return "too many arguments: pass one server.properties, and put a value with spaces in quotes";
}

}  // namespace

int main(int argc, char** argv, char** variables) {
  secureDescriptors();
  Arguments arguments;
  CLI::App app("A Kafka-compatible broker in one process.", "klamm-broker");
  app.footer(kExample);
  app.set_version_flag("--version", std::string("klamm-broker ") + KLAMM_VERSION);
  app.add_option("server.properties", arguments.properties, "Kafka properties file for this node");
  app.add_option("--override", arguments.overrides, "key=value: override a setting from the file; may be repeated")
      ->allow_extra_args(false);
  app.add_option("--port", arguments.port,
                 "listen on 127.0.0.1 and ::1 at this port instead of listeners; 0 picks a free one")
      ->check(CLI::Range(0, 65535));
  app.add_option("--data", arguments.data, "data directory, instead of log.dirs");
  app.add_option("--cluster-id", arguments.clusterId,
                 "format empty data directories for this cluster; all its nodes need the same id");
  app.add_flag("--from-env")->description("read KAFKA_* variables and CLUSTER_ID, as the apache/kafka image does");
  app.add_flag("--no-shortcuts")->description("make clients wait and retry where they would on Apache Kafka");
  app.add_flag("--log-requests", arguments.logRequests, "log each request to stderr");
  auto* metrics =
      app.add_option("--metrics-port", arguments.metrics.port, "serve /metrics for Prometheus; 0 picks a free port")
          ->check(CLI::Range(0, 65535));
  app.add_option("--metrics-listen", arguments.metrics.host, "address for --metrics-port, instead of 127.0.0.1")
      ->needs(metrics);
  app.add_option("--metrics-allow-host", arguments.metrics.allowedHosts,
                 "a host name that scrapes may use; may be repeated")
      ->allow_extra_args(false)
      ->needs(metrics);
  app.add_option("--fault-slot", arguments.faultSlot)->group("");  // hidden: only klamm cluster start passes these
  app.add_option("--log-prefix", arguments.logPrefix)->group("");
  app.add_flag("--throwaway", arguments.isThrowaway)->group("");
  try {
    app.parse(argc, argv);
  } catch (const CLI::ParseError& error) {
    if (error.get_exit_code() == 0) return app.exit(error);  // --help or --version
    std::cerr << "klamm-broker: " << describe(error, app) << " (see --help)" << std::endl;
    return 1;
  }
  if (app.count("--from-env") != 0) {
    arguments.variables = variables;
    if (arguments.clusterId.empty()) arguments.clusterId = klamm::broker::clusterIdOfEnvironment();
  }
  arguments.hasShortcuts = app.count("--no-shortcuts") == 0;
  arguments.servesMetrics = metrics->count() != 0;
  allowDescriptors();
  klamm::broker::AsyncLog lines(writeToStderr, klamm::broker::AsyncLog::AtEnd::LeaveSink);
  if (const klamm::Status served = serve(arguments, lines); !served) {
    const klamm::Error& error = served.error();
    lines.write(klamm::LogLevel::Error,
                klamm::formatted("klamm-broker: {}", error.context().empty() ? error.message() : error.context()));
    return 1;
  }
  return 0;
}

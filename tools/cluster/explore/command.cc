// klamm explore: the driver whose steps are commands. Each run has a process of `klamm cluster start`.

#include <algorithm>
#include <exception>
#include <filesystem>
#include <nlohmann/json.hpp>
#include <utility>

#include "base/format.h"
#include "base/process.h"
#include "base/text.h"
#include "cluster/explore/program.h"
#include "cluster/explore/session.h"
#include "cluster/own_console.h"
#include "cluster/supervisor.h"
#include "common/duration_option.h"
#include "common/lists.h"
#include "common/tools.h"
#include "explore/explorer.h"

namespace klamm::tools {
namespace {

constexpr Option kExploreOptions[] = {
    {"setup", Takes::Value, "CMD", "A shell command that prepares each new cluster. It gets no faults."},
    {"check", Takes::Value, "CMD",
     "A shell command that exits with 0 if the result is right. It gets no faults. With it, the program is also "
     "crashed and gets permanent errors, and it is restarted up to three times."},
    {"until-committed", Takes::Value, "GROUP",
     "For a service that never exits: send it SIGTERM when this group has no lag. May be repeated."},
    {"timeout", Takes::Value, "TIME",
     "Kill a command after this long, and report a hang (default 60s). A long fault adds its 6s."},
    {"all", Takes::Nothing, "",
     "Try every request, not only the first two and the last of each API, client and topic."},
    {"fault", Takes::Value, "NAME,...",
     "Try only these of lose-request, lose-response, kill-node, kill-leader, reject, reject-long, evict, "
     "crash-before, crash-after and crash-in-hang."},
    {"api", Takes::Value, "API,...",
     "Try these requests instead of Produce, OffsetCommit, TxnOffsetCommit, EndTxn and ShareAcknowledge."},
    {"client", Takes::Value, "ID,...", "Try only the requests of these clients."},
    {"replay", Takes::Value, "FAULT", "Try only this fault from a report, or none, and show the commands' output."},
    {"repeat", Takes::Value, "N", "Run each distinct failure N times (default 3), or a replay (default 1)."},
    {"jobs", Takes::Value, "N", "Do N runs at a time (default 1). They must not share a database or a port.", 'j'},
    {"json", Takes::Nothing, "", "Print the report as one line of JSON."},
    // The rest goes to klamm cluster start.
    {"nodes", Takes::Value, "N", "Number of nodes, 1 to 9 (default 3).", 'n'},
    {"port", Takes::Value, "PORT", "Accept clients on this port and the following ones, instead of free ports."},
    {"override", Takes::Value, "KEY=VALUE", "Change a broker setting. May be repeated."},
    {"user", Takes::Value, "NAME:PASSWORD", "Require a login, and add this user. May be repeated."},
    {"user-file", Takes::Value, "FILE", "Like --user, for a properties file of NAME=PASSWORD lines."},
    {"acls", Takes::Nothing, "", "Allow only what an ACL allows, except to the user admin."},
    {"tls", Takes::Nothing, "", "Use TLS, with a generated certificate for localhost."},
    {"registry-port", Takes::Value, "PORT", "Serve a schema registry on this port; 0 picks one."},
};

constexpr int kNothingExplored = 2;
constexpr int kMaxJobs = 64;

/// Returns the given options from `first` up to `last`, as words for another command line.
[[nodiscard]] std::vector<std::string> optionWords(const Arguments& arguments, std::string_view first,
                                                   std::string_view last) {
  std::vector<std::string> words;
  const auto find = [](std::string_view name) { return std::ranges::find(kExploreOptions, name, &Option::name); };
  for (const Option& option : std::span(find(first), find(last) + 1)) {
    const std::string name = formatted("--{}", option.name);
    if (option.takes == Takes::Nothing && arguments.has(option.name)) words.push_back(name);
    for (const std::string& value : arguments.all(option.name))
      if (option.takes == Takes::Value) words.insert(words.end(), {name, value});
  }
  return words;
}

[[nodiscard]] std::string shellWords(const std::vector<std::string>& words) {
  std::string text;
  for (const std::string& word : words) text += " " + explore::shellWord(word);
  return text;
}

/// Returns the line that `klamm cluster start --json` prints among its warnings, or an empty string.
[[nodiscard]] std::string readyLineIn(const ProcessTree::State& state) {
  const std::size_t start = state.output.find("{\"bootstrap\"");
  const std::size_t end = state.output.find('\n', start);
  return end == std::string::npos ? "" : state.output.substr(start, end - start);
}

class ExploreCommand {
 public:
  ExploreCommand(const Arguments& arguments, std::vector<std::string> command, const StopSignal& stop)
      : arguments_(arguments), command_(std::move(command)), stop_(stop) {}

  /// Returns the exit code.
  int run() {
    const int jobs = arguments_.int32("jobs").value_or(1);
    if (jobs < 1 || jobs > kMaxJobs) throw UsageError(formatted("--jobs must be 1 to {}", kMaxJobs));
    if (jobs > 1 && arguments_.port("port").value_or(0) + arguments_.port("registry-port").value_or(0) != 0)
      throw UsageError("--jobs cannot be combined with a fixed port, because each run has its own cluster");
    std::vector<Thread> workers;
    for (int job = 0; job < jobs; ++job) workers.push_back(startThread([this] { work(); }));
    for (Thread& worker : workers) worker.join();
    const MutexLock lock(mutex_);
    show("", /*stays=*/true);
    const explore::Report report = explorer_.report();
    print(arguments_.has("json") ? report.json() + "\n" : report.text());
    if (stop_.stopped() != 0) return stop_.exitCode();
    return lostOutput() != 0 && report.findings.empty() ? kNothingExplored : report.exitCode();
  }

 private:
  [[nodiscard]] std::vector<std::string> listOf(std::string_view option) const {
    return splitDistinct(joinList(arguments_.all(option)));
  }

  [[nodiscard]] explore::Settings settings() const {
    return {.selection = {.all = arguments_.has("all"),
                          .faults = listOf("fault"),
                          .apis = listOf("api"),
                          .clients = listOf("client")},
            .replay = arguments_.text("replay"),
            .repeat = arguments_.int32("repeat"),
            .separation = separation_,
            .howToSeparate = "move the assertions from the program to --check",
            .beforeFault = "klamm explore --replay ",
            .afterFault = shellWords(optionWords(arguments_, "setup", "timeout")) + shellWords(clusterOptions_) +
                          " --" + shellWords(command_)};
  }

  /// On a terminal, the next line replaces one that does not stay.
  void show(const std::string& line, bool stays) const {
    if (!rewritesLine_) {
      say(line);
      return;
    }
    Output(2).write("\r\x1b[K" + (stays ? line + "\n" : line.substr(0, terminalWidth() - 1)));
  }

  [[nodiscard]] std::optional<explore::Fault> nextFault() {
    const MutexLock lock(mutex_);
    while (!explorer_.isDone()) {
      if (auto fault = explorer_.next()) {
        if (rewritesLine_)
          show(counter_ + (fault->kind == explore::FaultKind::None ? "without a fault" : fault->text()) + ": running",
               /*stays=*/false);
        return fault;
      }
      finished_.wait(mutex_);
    }
    return std::nullopt;
  }

  void work() {
    while (const auto fault = nextFault()) {
      explore::Outcome outcome;
      try {
        outcome = runOnNewCluster(*fault);
      } catch (const std::exception& error) {
        outcome.error = {error.what()};
      }
      const MutexLock lock(mutex_);
      const std::string line = explorer_.finish(*fault, outcome);
      counter_ = line.substr(0, line.find(' ') + 1);
      show(line, static_cast<bool>(outcome.failure));
      finished_.notifyAll();
    }
  }

  [[nodiscard]] explore::Outcome runOnNewCluster(const explore::Fault& fault) const {
    LaunchOptions start{{platform::programPath(), "cluster", "start", "--json", "--fault-port=0"}, ownEnvironment()};
    for (const char* key : explore::kInternalPartitionKeys) start.command.push_back(formatted("--override={}=1", key));
    start.command.insert(start.command.end(), clusterOptions_.begin(), clusterOptions_.end());
    start.lastSignal = SIGTERM;  // it removes its directory
    ProcessTree cluster(start);
    (void)awaitCommand("cluster", cluster, {std::chrono::seconds(60), limits_.isCancelled},
                       [&] { return !readyLineIn(cluster.state()).empty(); });
    const std::string line = readyLineIn(cluster.state());
    if (line.empty()) return {.error = {"the cluster did not start", cluster.state().output}};
    return runSteps(fault, nlohmann::json::parse(line));
  }

  [[nodiscard]] explore::Outcome runSteps(const explore::Fault& fault, const nlohmann::json& cluster) const {
    const std::string servers = cluster.at("bootstrap");
    const std::string url = cluster.at("faults");
    PropertyMap variables = clusterVariables(servers, url, cluster.at("directory"), cluster.value("registry", ""));
    variables["KLAMM_FAULT"] = fault.text();
    const std::string runDirectory = variables["KLAMM_CLUSTER_DIR"] + "/run";
    std::filesystem::create_directory(runDirectory);
    variables["KLAMM_RUN_DIR"] = runDirectory;
    variables.merge(ownEnvironment());
    const auto launch = [&](const std::vector<std::string>& command) {
      return LaunchOptions{.command = command, .environment = variables, .showsOutput = arguments_.has("replay")};
    };
    std::optional<ProcessTree> setup;  // it may leave a database running for the other steps
    if (setup_) {
      setup.emplace(launch({"/bin/sh", "-c", *setup_}));
      if (auto failure = awaitCommand("setup", *setup, limits_)) return {.error = failure};
    }
    broker::RemoteFaults faults(url);
    const PropertyMap login = consoleClient(arguments_, servers, cluster.value("clients", std::vector<std::string>()));
    explore::Trial trial(faults, explore::ownClient({login.begin(), login.end()}), fault);
    const Program program{.launch = launch(command_),
                          .limits = limits_,
                          .separation = separation_,
                          .untilCommitted = arguments_.all("until-committed")};
    const explore::Failure failure = program.run(trial);
    if (failure || !check_) return trial.outcome(failure);
    ProcessTree check(launch({"/bin/sh", "-c", *check_}));
    return trial.outcome(awaitCommand("check", check, limits_));
  }

  const Arguments& arguments_;
  const std::vector<std::string> command_;
  const StopSignal& stop_;
  const std::optional<std::string> setup_ = arguments_.text("setup");
  const std::optional<std::string> check_ = arguments_.text("check");
  const explore::Separation separation_ = check_ ? explore::Separation::Process : explore::Separation::None;
  const std::vector<std::string> clusterOptions_ = optionWords(arguments_, "nodes", "registry-port");
  const CommandLimits limits_{durationOption(arguments_, "timeout", std::chrono::seconds(60)),
                              [this] { return stop_.stopped() != 0; }};
  const bool rewritesLine_ = isTerminal(2) && !arguments_.has("replay");
  Mutex mutex_;
  std::string counter_ KLAMM_GUARDED_BY(mutex_);  ///< such as "[3/30] "
  CondVar finished_;
  explore::Explorer explorer_ KLAMM_GUARDED_BY(mutex_){settings()};
};

/// Exit code 1 is for findings, so this function reports all errors itself.
int runExplorer(const Command& command, const Call& call) {
  try {
    const StopSignal stop;
    if (call.words == std::vector<std::string>{"--session"}) {
      serveExploreSession(stop);
      return 0;
    }
    auto wrapped = readWrappingCall(command, call);
    return wrapped ? ExploreCommand(wrapped->arguments, std::move(wrapped->command), stop).run() : 0;
  } catch (const std::exception& error) {
    say(formatted("{}\nSee {} --help", error.what(), call.name));
    if (std::count(call.words.begin(), std::ranges::find(call.words, "--"), "--json") != 0)
      print(explore::Report{.error = {error.what()}}.json() + "\n");
    return kNothingExplored;
  }
}

}  // namespace

extern const Command kExploreCommand = {
    .summary =
        "Finds bugs in a program that uses Kafka: runs it once for each fault at each write or commit.\n"
        "Each run has a new cluster at KAFKA_BOOTSTRAP_SERVERS and an empty directory, KLAMM_RUN_DIR.\n"
        "KLAMM_FAULT names its fault. The exit code is 0 if nothing failed, 1 for findings, and 2 if\n"
        "nothing could be explored.",
    .usage = "[--setup CMD] [--check CMD] [options] -- COMMAND [ARGUMENT...]",
    .examples =
        "  klamm explore --setup ./fill.sh --check ./verify.sh -- ./billing\n"
        "  klamm explore --setup ./fill.sh --check ./verify.sh --until-committed billing -- ./service\n"
        "  klamm explore -- go test -count=1 -run TestOrders\n"
        "  klamm explore --replay 'lose-response Produce#2' -- node --test\n",
    .options = kExploreOptions,
    .runUnparsed = runExplorer};

}  // namespace klamm::tools

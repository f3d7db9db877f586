#include "cluster/explore/session.h"

#include <poll.h>
#include <unistd.h>

#include <exception>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>

#include "cluster/explore/program.h"
#include "explore/explorer.h"
#include "json/json.h"

namespace klamm::tools {
namespace {

/// The calls are "explore", and then for each run "next", "open", any number of "run", "close" and "finish".
/// Outside an exploration, they are "open" and "run".
class ExploreSession {
 public:
  explicit ExploreSession(const StopSignal& stop) : stop_(stop) {}

  void serve() {
    std::string line;
    char bytes[4096];
    while (!isAbandoned()) {
      if (!hasInput(100)) continue;
      const ssize_t count = ::read(STDIN_FILENO, bytes, sizeof(bytes));
      if (count <= 0) return;
      line.append(bytes, static_cast<std::size_t>(count));
      if (!line.ends_with('\n')) continue;
      Json response;
      try {
        response = handle(Json::parse(std::exchange(line, {})));
      } catch (const std::exception& error) {
        response = {{"error", error.what()}};
      }
      print(response.dump(-1, ' ', true, Json::error_handler_t::replace) + "\n");
    }
  }

 private:
  using Json = nlohmann::json;
  using Texts = std::vector<std::string>;

  [[nodiscard]] static bool hasInput(int timeoutMs) {
    pollfd input{STDIN_FILENO, POLLIN, 0};
    return ::poll(&input, 1, timeoutMs) > 0;
  }
  /// A forked child of the caller can keep the input open.
  [[nodiscard]] bool isAbandoned() const { return stop_.stopped() != 0 || ::getppid() != parent_; }
  /// Arguments and variables need not be UTF-8, so they come with one character for each byte.
  [[nodiscard]] static std::string bytesOf(const std::string& text) { return bytesOfJson(text).value(); }

  [[nodiscard]] Json handle(const Json& call) {
    const std::string name = call.at("call");
    if (name == "next") return next();
    if (name == "run") return run(call);
    if (name == "finish") return finish(call);
    if (name == "explore") start(call);
    if (name == "open") open(call);
    if (name == "close") trial_.value().close();
    return Json::object();
  }

  void start(const Json& call) {
    explore::Settings settings{.selection = {.all = call.value("all", false),
                                             .faults = call.value("faults", Texts()),
                                             .apis = call.value("apis", Texts()),
                                             .clients = call.value("clients", Texts())},
                               .howToSeparate = "start the program with kafka.run()",
                               .beforeFault = call.at("command")};
    if (call.contains("replay")) settings.replay = call.at("replay").get<std::string>();
    if (call.contains("repeat")) settings.repeat = call.at("repeat").get<int>();
    explorer_.emplace(settings);
  }

  [[nodiscard]] Json next() {
    trial_.reset();
    if (const auto fault = explorer_.value().next()) {
      fault_ = *fault;
      return {{"fault", fault_.text()}};
    }
    const explore::Report report = explorer_->report();
    return {{"passed", report.exitCode() == 0}, {"text", report.text()}};
  }

  void open(const Json& call) {
    client_ = explore::ownClient(call.at("client").get<std::map<std::string, std::string>>());
    cluster_.emplace(call.at("url").get<std::string>());
    trial_.emplace(*cluster_, client_, fault_);
    if (!hasProgram_) trial_->open(/*ownsMembers=*/true);
  }

  [[nodiscard]] Json run(const Json& call) {
    if (!std::exchange(hasProgram_, true)) {  // so the test's own requests are setup and check
      trial_.value().close();
      trial_.emplace(cluster_.value(), client_, fault_);
    }
    Program program{.launch = {.directory = bytesOf(call.at("directory"))},
                    .limits = {Millis(call.at("timeout").get<std::int64_t>()), [this] { return isAbandoned(); }},
                    .untilCommitted = call.at("groups").get<Texts>()};
    for (const Json& word : call.at("command")) program.launch.command.push_back(bytesOf(word));
    for (const auto& [name, value] : call.at("environment").get<PropertyMap>())
      program.launch.environment[bytesOf(name)] = bytesOf(value);
    const explore::Failure failure = program.run(trial_.value());
    return {{"failure", failure.description}, {"output", failure.output}};
  }

  [[nodiscard]] Json finish(const Json& call) {
    const explore::Failure failure{call.at("failure"), call.at("output")};
    explore::Outcome outcome;  // a run that the test has skipped counts as not reached
    if (!call.at("skipped").get<bool>())
      outcome = trial_ ? trial_->outcome(failure) : explore::Outcome{.error = failure};
    const std::string progress = explorer_.value().finish(fault_, outcome);
    const explore::Report report = explorer_->report();
    return {{"progress", progress}, {"findings", report.findings.empty() ? "" : report.text()}};
  }

  const StopSignal& stop_;
  const pid_t parent_ = ::getppid();
  std::optional<explore::Explorer> explorer_;
  explore::Fault fault_;
  Config client_;
  bool hasProgram_ = false;
  std::optional<broker::RemoteFaults> cluster_;
  std::optional<explore::Trial> trial_;
};

}  // namespace

void serveExploreSession(const StopSignal& stop) { ExploreSession(stop).serve(); }

}  // namespace klamm::tools

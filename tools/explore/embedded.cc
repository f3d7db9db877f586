// The driver for C++ tests: the steps are functions, and the cluster is embedded.

#include <klamm/broker/explore.h>

#include <cstdlib>
#include <exception>
#include <future>

#include "base/format.h"
#include "base/process.h"
#include "explore/explorer.h"
#include "explore/trial.h"

namespace klamm::explore {
namespace {

using broker::ExploreOptions;
using Step = std::function<void(const broker::TestRun&)>;

[[nodiscard]] Separation separationOf(const ExploreOptions& options) {
  return options.check ? Separation::Function : Separation::None;
}

void showProgress(const ExploreOptions& options, const std::string& line) {
  if (options.progress == nullptr) return;
  std::fputs((line + "\n").c_str(), options.progress);
  std::fflush(options.progress);
}

[[nodiscard]] broker::Embedded startCluster(broker::EmbeddedOptions options) {
  options.faultPort = options.faultPort.value_or(0);
  for (const char* key : kInternalPartitionKeys) options.config.emplace(key, "1");
  return broker::Embedded::start(options);
}

[[nodiscard]] std::string explorerUser(const broker::EmbeddedOptions& options) {
  if (options.acls) return "admin";
  return options.users.empty() ? "" : options.users.begin()->first;
}

class EmbeddedRun {
 public:
  EmbeddedRun(const ExploreOptions& options, const Fault& fault) : options_(options), fault_(fault) {}

  [[nodiscard]] Outcome run() {
    if (const Failure failure = call("setup", options_.setup, options_.timeout)) return {.error = failure};
    Trial trial(kafka_, ownClient(kafka_.clientProperties(explorerUser(options_.cluster))), fault_);
    const Failure failure = trial.supervise(separationOf(options_), options_.timeout,
                                            [this](Millis limit) { return call("program", options_.program, limit); });
    return trial.outcome(failure ? failure : call("check", options_.check, options_.timeout));
  }

 private:
  [[nodiscard]] Failure call(std::string_view name, const Step& step, Millis timeout) {
    if (!step) return {};
    const Failure hang{.description = hangOf(name, timeout), .isFinal = true};
    std::stop_source stop;
    std::promise<void> done;
    const std::future<void> ended = done.get_future();
    Thread watchdog = startThread([&] {
      if (ended.wait_for(timeout) == std::future_status::ready) return;
      showProgress(options_,
                   formatted("{}: {}; waiting for it to obey TestRun::stop", fault_.text(), hang.description));
      stop.request_stop();
    });
    Failure failure{formatted("the {} threw an exception", name)};
    try {
      step({kafka_, fault_.text(), stop.get_token()});
      failure = {};
    } catch (const std::exception& error) {
      failure.output = error.what();
    } catch (...) {  // some test frameworks throw their own types
    }
    done.set_value();
    watchdog.join();
    return stop.stop_requested() ? hang : failure;
  }

  const ExploreOptions& options_;
  const Fault& fault_;
  broker::Embedded kafka_ = startCluster(options_.cluster);
};

[[nodiscard]] Settings settingsOf(const ExploreOptions& options) {
  if (!options.program) rejectOption("explore() needs a program");
  if (!options.cluster.dataDirectory.empty())
    rejectOption("each run needs a new cluster, so dataDirectory must be empty");
  if (options.timeout <= Millis(0) || options.timeout > std::chrono::hours(24))
    rejectOption("timeout must be 1 ms to 1 day");
  const char* replay = std::getenv("KLAMM_REPLAY");
  return {.selection = {.all = options.all, .faults = options.faults, .apis = options.apis, .clients = options.clients},
          .replay = options.replay || replay == nullptr || *replay == '\0' ? options.replay : replay,
          .repeat = options.repeat,
          .separation = separationOf(options),
          .howToSeparate = options.check ? "run the program with klamm explore"
                                         : "add a check for rejections, and use klamm explore for crashes",
          .beforeFault = "KLAMM_REPLAY=",
          .afterFault = " " + shellWord(platform::programPath())};
}

[[nodiscard]] Report exploreEmbedded(const ExploreOptions& options) {
  Explorer explorer(settingsOf(options));
  while (const auto fault = explorer.next()) {
    const Outcome outcome = EmbeddedRun(options, *fault).run();
    const std::string progress = explorer.finish(*fault, outcome);
    showProgress(options, progress);
  }
  return explorer.report();
}

}  // namespace
}  // namespace klamm::explore

klamm::broker::ExploreReport klamm::broker::explore(const ExploreOptions& options) {
  const auto report = klamm::explore::exploreEmbedded(options);
  ExploreReport result{.passed = report.exitCode() == 0,
                       .findings = {},
                       .text = report.text(),
                       .json = report.json(),
                       .untried = report.untried};
  for (const auto& finding : report.findings) result.findings.push_back(finding.fault.text());
  return result;
}

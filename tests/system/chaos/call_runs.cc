#include "system/chaos/call_runs.h"

#include <klamm/admin.h>
#include <klamm/producer.h>

#include <algorithm>
#include <atomic>
#include <filesystem>
#include <set>
#include <thread>
#include <vector>

#include "base/format.h"
#include "base/mutex.h"
#include "support/net/fault_proxy/fault_proxy.h"
#include "support/process/broker_process.h"
#include "system/chaos/slow_names.h"
#include "system/chaos/watchdog.h"

namespace klamm::chaos {
namespace {

using test::FaultProxy;

/// A broker behind a proxy. Its topic "calls" has two partitions and contains records. Threading: see CallEnvironment.
class ProxiedBroker final : public CallEnvironment {
 public:
  ProxiedBroker(const std::string& program, const std::string& directory)
      : proxy_({}),
        broker_({.program = program,
                 .directory = directory,
                 .advertised = proxy_.address(),
                 .config = {{"group.min.session.timeout.ms", "1000"}, {"offsets.topic.num.partitions", "1"}}}) {
    proxy_.setUpstreamPort(broker_.port());
    std::filesystem::remove_all(directory);  // left over from a failed run
    std::filesystem::create_directories(directory);
    broker_.start();
    Admin admin({{"bootstrap.servers", proxy_.address()}});
    admin.createTopics({{.name = "calls", .partitions = 2, .replicationFactor = 1}}).all.get();
    Producer<std::string, std::string> producer({{"bootstrap.servers", proxy_.address()}});
    for (std::int32_t n = 0; n < 40; ++n) producer.send({.topic = "calls", .partition = n % 2, .value = "v"}, nullptr);
    producer.flush();
  }

  std::string bootstrap(BrokerCondition condition) const override {
    return condition == BrokerCondition::SlowName ? formatted("10000{}:{}", kSlowNames, proxy_.port())
                                                  : proxy_.address();
  }
  void setCondition(BrokerCondition condition, bool changed) override {
    using enum BrokerCondition;
    const bool down = condition == Down || (condition == GoesDown && changed);
    const bool silent =
        condition == Silent || (condition == GoesSilent && changed) || (condition == ComesBack && !changed);
    proxy_.setProfile(condition == Slow ? test::FaultProfile{.delay = Millis(20), .jitter = Millis(20)}
                                        : test::FaultProfile{});
    if (down)
      proxy_.setMode(FaultProxy::Mode::Refusing);
    else
      proxy_.setMode(silent ? FaultProxy::Mode::Silent : FaultProxy::Mode::Passing);
  }

 private:
  FaultProxy proxy_;
  test::BrokerProcess broker_;
};

/// Returns the command that repeats the case.
std::string commandFor(const CallCase& callCase) {
  return formatted("./dev stress system.chaos.calls --runs 1 --seed {}{}", callCase.seed,
                   callCase.mutant == Mutant::Nothing ? "" : " --mutants");
}

/// State shared by the workers. Threading: any thread.
class SharedResults {
 public:
  explicit SharedResults(const CallRunsOptions& options) : options_(options) {}

  [[nodiscard]] std::uint64_t nextCase() { return next_.fetch_add(1); }
  void add(const CallCase& callCase, const CaseReport& report) {
    const MutexLock lock(mutex_);
    late_.push_back(report.late);
    pairs_.insert(pairOf(callCase));
    if (callCase.mutant != Mutant::Nothing)
      addMutant(callCase, report);
    else if (!report.failures.empty()) {
      ++report_.bad;
      for (const std::string& failure : report.failures)
        options_.say(formatted("BAD seed {}: {}: {}", callCase.seed, callCase.toString(), failure));
      options_.say("    again: " + commandFor(callCase));
    }
    if (late_.size() % 50 == 0) options_.say(formatted("[{}/{}] {} bad", late_.size(), options_.runs, report_.bad));
  }
  void failure(const std::string& what) {
    const MutexLock lock(mutex_);
    ++report_.bad;
    options_.say("BAD: " + what);
  }
  [[nodiscard]] CallRunsReport report() {
    const MutexLock lock(mutex_);
    report_.pairs = pairs_.size();
    std::sort(late_.begin(), late_.end());
    if (!late_.empty()) {
      report_.latest = late_.back();
      report_.late99 = late_[late_.size() * 99 / 100];
    }
    return report_;
  }

 private:
  void addMutant(const CallCase& callCase, const CaseReport& report) KLAMM_REQUIRES(mutex_) {
    const auto kind = static_cast<std::size_t>(callCase.client);
    ++report_.mutantsIn[kind];
    if (!report.failures.empty()) ++report_.foundIn[kind];
    // A producer with nothing to send closes immediately, regardless of the timeout.
    else if (callCase.client != ClientKind::Producer) {
      ++report_.bad;
      options_.say(
          formatted("MISSED seed {}: {}\n    again: {}", callCase.seed, callCase.toString(), commandFor(callCase)));
    }
  }

  const CallRunsOptions& options_;
  std::atomic<std::uint64_t> next_ = 0;
  Mutex mutex_;
  std::set<std::size_t> pairs_ KLAMM_GUARDED_BY(mutex_);
  std::vector<Millis> late_ KLAMM_GUARDED_BY(mutex_);
  CallRunsReport report_ KLAMM_GUARDED_BY(mutex_);
};

/// Breaks wakeup() or close(), and shortens the timeouts so that the defect shows within seconds.
void mutate(CallCase& callCase) {
  callCase.interrupted = true;
  callCase.mutant = callCase.client == ClientKind::Consumer ? Mutant::LostWakeup : Mutant::LateClose;
  if (callCase.client == ClientKind::Producer) {  // a slow close() shows only while it waits for a response
    callCase.condition = BrokerCondition::Silent;
    callCase.prepared = true;
  }
  callCase.longTimeout = Millis(4000);
  callCase.slack = Millis(1500);
}

void work(const CallRunsOptions& options, int number, SharedResults& results) {
  try {
    ProxiedBroker environment(options.brokerProgram, formatted("{}/calls-{}", options.directory, number));
    for (std::uint64_t n = results.nextCase(); n < options.runs; n = results.nextCase()) {
      CallCase callCase = caseOf(options.seed + n);
      if (options.mutants) mutate(callCase);
      const Watchdog watchdog(std::chrono::minutes(3), formatted("seed {} hangs: {}; again: {}", callCase.seed,
                                                                 callCase.toString(), commandFor(callCase)));
      results.add(callCase, runCase(callCase, environment));
    }
  } catch (const std::exception& error) {
    results.failure(error.what());
  }
}

}  // namespace

CallRunsReport runCalls(const CallRunsOptions& options) {
  SharedResults results(options);
  std::vector<std::thread> workers;
  const auto count = static_cast<int>(std::min<std::uint64_t>(options.runs, static_cast<std::uint64_t>(options.jobs)));
  for (int number = 0; number < count; ++number) workers.emplace_back([&, number] { work(options, number, results); });
  for (std::thread& worker : workers) worker.join();
  const CallRunsReport report = results.report();
  if (report.bad > 0) return report;
  for (int number = 0; number < count; ++number) {
    std::filesystem::remove_all(formatted("{}/calls-{}", options.directory, number));
    std::filesystem::remove(formatted("{}/calls-{}.log", options.directory, number));
  }
  return report;
}

}  // namespace klamm::chaos

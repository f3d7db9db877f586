#include "system/chaos/record_run.h"

#include <exception>
#include <filesystem>
#include <memory>
#include <thread>

#include "base/format.h"
#include "support/process/broker_process.h"
#include "system/chaos/workload.h"

namespace klamm::chaos {
namespace {

using test::FaultProxy;

/// Threading: the thread that runs it.
class Run {
 public:
  Run(const RunPlan& plan, const std::string& program, const std::string& directory)
      : plan_(plan),
        log_(plan, directory + "-clients.log"),
        proxy_({.seed = plan.seed}),
        broker_({.program = program,
                 .directory = directory,
                 .advertised = proxy_.address(),
                 .config = {{"offsets.topic.num.partitions", "3"}, {"group.min.session.timeout.ms", "1000"}}}) {
    proxy_.setUpstreamPort(broker_.port());
  }

  RunReport run() {
    broker_.start();
    createTopic(plan_, proxy_.address(), 1);
    proxy_.setProfile(plan_.profile);
    workload_ = std::make_unique<Workload>(log_, proxy_.address());
    injectFaults();
    healAndCheck();
    return std::move(report_);
  }

 private:
  void injectFaults() {
    const TimePoint start = systemClock().now();
    bool churned = !plan_.groupChurn;
    for (const ScheduledFault& fault : plan_.faults) {
      std::this_thread::sleep_until(start + fault.at);
      inject(fault);
      if (!std::exchange(churned, true)) workload_->churn();
    }
    std::this_thread::sleep_until(start + plan_.duration);
    if (!churned) workload_->churn();
  }

  void inject(const ScheduledFault& fault) {
    using enum ScheduledFault::Kind;
    switch (fault.kind) {
      case Kill:
      case Outage:
        broker_.kill();
        ++report_.kills;
        break;
      case Restart:
        if (const int code = broker_.stop(); code != 0)
          log_.failure(formatted("the broker exited with code {} after SIGTERM", code));
        break;
      case ResetAll:
        proxy_.resetAll();
        return;
      case Silence:
        proxy_.setMode(FaultProxy::Mode::Silent);
        break;
    }
    if (fault.kind == Outage) proxy_.setMode(FaultProxy::Mode::Refusing);
    std::this_thread::sleep_for(fault.length);
    if (fault.kind != Silence) broker_.start();
    proxy_.setMode(FaultProxy::Mode::Passing);
  }

  void healAndCheck() {
    report_.faults = proxy_.counts();
    proxy_.setProfile({});
    proxy_.resetAll();  // ends the remaining black holes
    workload_->finish(report_);
    if (const int code = broker_.stop(); code != 0)
      report_.failures.push_back(formatted("the broker exited with code {} after SIGTERM", code));
  }

  const RunPlan& plan_;
  RunLog log_;
  FaultProxy proxy_;
  test::BrokerProcess broker_;
  RunReport report_;
  std::unique_ptr<Workload> workload_;
};

}  // namespace

RunReport runRecords(const RunPlan& plan, const std::string& brokerProgram, const std::string& directory) {
  const std::string data = directory + "/data";
  std::filesystem::create_directories(data);
  RunReport report;
  try {
    report = Run(plan, brokerProgram, data).run();
  } catch (const std::exception& error) {
    report.failures.push_back(error.what());
  }
  if (report.isGood()) std::filesystem::remove_all(directory);
  return report;
}

}  // namespace klamm::chaos

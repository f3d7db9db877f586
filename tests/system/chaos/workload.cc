#include "system/chaos/workload.h"

#include <klamm/admin.h>

#include <algorithm>
#include <chrono>
#include <exception>
#include <limits>
#include <thread>
#include <utility>

#include "base/format.h"

namespace klamm::chaos {
namespace {

using namespace std::chrono_literals;

/// How long the readers and the group may take to catch up after the last fault.
constexpr auto kCatchUp = 60s;

}  // namespace

void createTopic(const RunPlan& plan, const std::string& bootstrap, std::int16_t replicationFactor) {
  Admin admin({{"bootstrap.servers", bootstrap}});
  admin
      .createTopics({{.name = kTopic,
                      .partitions = plan.partitions,
                      .replicationFactor = replicationFactor,
                      .configs = {{"max.message.bytes", std::to_string(plan.maxMessageBytes)}}}})
      .all.get();
}

Workload::Workload(RunLog& log, std::string bootstrap) : log_(log), bootstrap_(std::move(bootstrap)) {
  for (std::size_t n = 0; n < log_.plan.producers.size(); ++n)
    producers_.push_back(std::make_unique<ProducerThread>(log_, static_cast<std::int32_t>(n), bootstrap_));
  reader_ = std::make_unique<ReaderThread>(log_, "reader", false, bootstrap_);
  for (std::int32_t n = 0; n < log_.plan.groupMembers; ++n) addMember();
}

void Workload::addMember() {
  members_.push_back(std::make_unique<ReaderThread>(log_, formatted("member {}", nextMember_++), true, bootstrap_));
}

void Workload::churn() {
  members_.front()->stop();
  members_.erase(members_.begin());
  addMember();
}

void Workload::finish(RunReport& report) {
  for (const auto& producer : producers_) producer->stop();
  std::vector<PartitionRead> log;
  try {
    log = readBack(log_.plan, bootstrap_);
  } catch (const std::exception& error) {
    log_.failure(formatted("cannot read the topic back: {}", error.what()));
  }
  awaitReaders(log);
  reader_->stop();
  for (const auto& member : members_) member->stop();
  for (std::string& failure : log_.takeFailures()) report.failures.push_back(std::move(failure));
  RecordHistory history = log_.takeHistory();
  for (PartitionRead& partition : log) history.addLog(std::move(partition));
  report.anomalies = history.check(std::numeric_limits<std::size_t>::max());
  report.sent = history.sentCount();
  report.acked = history.ackedCount();
  report.inLog = history.logSize();
}

void Workload::awaitReaders(const std::vector<PartitionRead>& log) {
  std::size_t total = 0;
  for (const PartitionRead& partition : log) total += partition.records.size();
  const auto hasReader = [&] {
    return std::all_of(log.begin(), log.end(), [&](const PartitionRead& partition) {
      return partition.records.empty() || reader_->position(partition.partition) > partition.records.back().first;
    });
  };
  const TimePoint deadline = systemClock().now() + kCatchUp;
  while (!hasReader() || log_.groupReadCount() < total) {
    if (systemClock().now() > deadline) {
      log_.failure(formatted("a minute after the last fault, the reader {} and the group had {} of {} records",
                             hasReader() ? "was at the end" : "was not at the end", log_.groupReadCount(), total));
      return;
    }
    std::this_thread::sleep_for(10ms);
  }
}

}  // namespace klamm::chaos

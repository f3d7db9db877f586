#include "sim/disk/simulated_broker.h"

#include "base/format.h"
#include "log/log_manager.h"

namespace klamm::disk_sim {

using broker::config::BrokerConfig;

/// Runs posted tasks before the timers that are due.
class SimulatedBroker::BrokerLoop final : public sim::ProcessLoop {
 public:
  using ProcessLoop::ProcessLoop;
  bool post(net::Task task) override {
    scheduler_.at(TimePoint::min(), std::move(task), process);
    return true;
  }
};

SimulatedBroker::SimulatedBroker(test::FaultyDisk& disk, const Options& options)
    : disk_(disk), options_(options), random_(seededRandom(options.seed)) {}

SimulatedBroker::~SimulatedBroker() {
  kill();
  dropTasks();
}

void SimulatedBroker::dropTasks() {
  if (loop_ != nullptr) scheduler_.endProcess(*loop_->process);
}

Status SimulatedBroker::start(int boot) {
  BrokerConfig::Entries entries{{"node.id", "1"},
                                {"log.dirs", joinedWith(options_.directories, ",")},
                                {"offsets.topic.num.partitions", "1"},
                                {"offsets.topic.replication.factor", "1"},
                                {"metadata.log.segment.ms", "20000"}};
  if (writesSnapshots_) {
    entries.emplace_back("metadata.log.max.record.bytes.between.snapshots", "500");
    entries.emplace_back("metadata.max.retention.bytes", "1");
  }
  if (!options_.metadataDirectory.empty()) entries.emplace_back("metadata.log.dir", options_.metadataDirectory);
  entries.insert(entries.end(), options_.config.begin(), options_.config.end());
  KLAMM_TRY_ASSIGN(config_, BrokerConfig::make(entries));
  failure_.reset();
  dropTasks();
  loop_ = std::make_unique<BrokerLoop>(scheduler_);
  workers_.clear();
  const auto workerAt = [this](std::size_t index) -> broker::Executor& {
    return workers_.try_emplace(index, *loop_, *random_).first->second;
  };
  cleaner_ = std::make_unique<SeededExecutor>(*loop_, *random_);
  Log log;
  if (trace().hasListener())
    log = Log([this](LogLevel, std::string_view line) { trace().logEvent("  broker: {}", line); });
  auto node = broker::Node::start({.config = *config_,
                                   .disk = disk_,
                                   .worker = workerAt(0),
                                   .loop = *loop_,
                                   .random = *random_,
                                   .diskWorkerAt = workerAt,
                                   .cleanerAt = [this](std::size_t) -> broker::Executor& { return *cleaner_; },
                                   .log = log,
                                   .bootId = formatted("boot {}", boot),
                                   .failed = [this](const Error& error) { failure_ = error; }});
  if (!node) return fail(node.error());
  node_ = *std::move(node);
  return {};
}

Status SimulatedBroker::stop() {
  node_->close();
  cleaner_->finish();
  for (auto& [index, worker] : workers_) worker.finish();
  const Status closed = node_->closeLogs();
  node_.reset();
  return closed;
}

void SimulatedBroker::kill() {
  if (node_ != nullptr) disk_.endProcessAfter(0);
  node_.reset();
}

void SimulatedBroker::pass(Millis time) {
  if (node_ == nullptr) dropTasks();
  scheduler_.pass(time);
}

SimulatedBroker::Appended SimulatedBroker::append(const TopicPartition& partition, const Buffer& batch,
                                                  const broker::AppendParams& params) {
  Appended outcome{.error = Error(ErrorCode::RequestTimedOut)};
  context().replicas.append(partition, batch, params, [&outcome](const broker::log::AppendResult& result) {
    outcome = {result.error, result.baseOffset, result.duplicate};
  });
  return outcome;
}

Result<ReadLog> SimulatedBroker::readAll(const TopicPartition& partition) {
  using broker::IsolationLevel;
  constexpr std::int64_t kLatest = -1;
  constexpr std::int64_t kEarliest = -2;
  broker::ReplicaManager& replicas = context().replicas;
  ReadLog log;
  KLAMM_TRY_ASSIGN(const auto first, replicas.listOffset(partition, kEarliest, IsolationLevel::ReadUncommitted, {}));
  KLAMM_TRY_ASSIGN(const auto last, replicas.listOffset(partition, kLatest, IsolationLevel::ReadUncommitted, {}));
  log.start = first.offset;
  log.end = last.offset;
  for (std::int64_t offset = log.start; offset < log.end;) {
    broker::FetchedPartition fetched;
    constexpr std::int32_t kBytes = 20'000;
    replicas.fetch({.maxWait = Millis(0)}, {{.partition = partition, .fetchOffset = offset, .maxBytes = kBytes}},
                   [&fetched](std::vector<broker::FetchedPartition> all) { fetched = std::move(all.front()); });
    if (fetched.error != ErrorCode::None) return fail(fetched.error, formatted("fetch at offset {}", offset));
    record::BatchReader batches(fetched.records.buffer());
    const std::int64_t before = offset;
    for (;;) {
      KLAMM_TRY_ASSIGN(const auto batch, batches.next());
      if (!batch) break;
      offset = batch->header().nextOffset();
      log.batches.push_back(*batch);
    }
    if (offset == before)
      return fail(ErrorCode::CorruptMessage, formatted("a fetch at offset {} of {} finds nothing", offset, log.end));
  }
  return log;
}

void SimulatedBroker::makeSegmentsTiny(const std::string& topic) {
  const broker::Partition* partition = context().replicas.find(TopicPartition{topic, 0});
  if (partition == nullptr) return;
  broker::log::LogConfig config = partition->log().config();
  config.segmentBytes = config.compact && config.segmentMs < 1000 ? 600 : 6000;  // a busy cleaner needs many segments
  config.indexIntervalBytes = 200;
  context().replicas.setConfig(topic, config);
}

}  // namespace klamm::disk_sim

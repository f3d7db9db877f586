#include "sim/cluster/run.h"

#include "sim/cluster/applications.h"
#include "sim/cluster/compacted_topic.h"
#include "sim/cluster/faults.h"
#include "sim/cluster/job_queue.h"
#include "sim/cluster/requests.h"
#include "sim/cluster/share_group.h"
#include "sim/cluster/transactions.h"

namespace klamm::cluster_sim {
namespace {

using namespace std::chrono_literals;

constexpr auto kFaultDuration = 10s;
constexpr auto kRecoveryTimeout = 20s;
/// Throttled replicas need up to a minute to copy the longer logs of a run with transactions.
constexpr auto kLongerCopy = 60s;

enum class ClientKind : std::uint8_t { ConsumerGroup, Transactions, ShareGroup, JobQueue };
using Protocol = Applications::Protocol;

struct WorkloadSpec {
  std::string_view name = {};
  std::uint64_t weight = 0;
  ClientKind clients = ClientKind::ConsumerGroup;
  Protocol protocol = Protocol::Eager;  ///< of a consumer group
  bool cleans = false;  ///< the cleaner is always busy, also with the internal topics, and some records expire
};

/// A run with transactions costs about three times as much as the others.
constexpr WorkloadSpec kWorkloads[] = {
    {.name = "eager", .weight = 15, .protocol = Protocol::Eager},
    {.name = "eager-cleaner", .weight = 3, .protocol = Protocol::Eager, .cleans = true},
    {.name = "kip848", .weight = 15, .protocol = Protocol::Consumer},
    {.name = "kip848-cleaner", .weight = 3, .protocol = Protocol::Consumer, .cleans = true},
    {.name = "cooperative", .weight = 15, .protocol = Protocol::Cooperative},
    {.name = "cooperative-cleaner", .weight = 3, .protocol = Protocol::Cooperative, .cleans = true},
    {.name = "mixed", .weight = 20, .protocol = Protocol::Mixed},
    {.name = "mixed-cleaner", .weight = 3, .protocol = Protocol::Mixed, .cleans = true},
    {.name = "transactions", .weight = 10, .clients = ClientKind::Transactions},
    {.name = "transactions-cleaner", .weight = 2, .clients = ClientKind::Transactions, .cleans = true},
    {.name = "share", .weight = 8, .clients = ClientKind::ShareGroup},
    {.name = "share-cleaner", .weight = 1, .clients = ClientKind::ShareGroup, .cleans = true},
    {.name = "job-queue", .weight = 2, .clients = ClientKind::JobQueue},
};

[[nodiscard]] Cluster::Options optionsFor(const WorkloadSpec& spec, std::uint64_t seed, sim::Trace::Listener listener) {
  const auto random = seededRandom(~seed);
  const auto oneOf = [&](const char* first, const char* second) { return random->below(2) == 0 ? first : second; };
  Cluster::Options options{
      .seed = seed,
      .brokers = 3 + static_cast<std::int32_t>(random->below(2)),
      .hasSeparateControllers = random->below(3) == 0,
      .hasSecondDirectory = random->below(2) == 0,
      .config = {{"min.insync.replicas", "2"},
                 {"offsets.topic.num.partitions", "1"},
                 {"group.consumer.min.session.timeout.ms", "3000"},
                 {"group.consumer.session.timeout.ms", "3000"},
                 {"transaction.state.log.num.partitions", "1"},
                 {"transaction.abort.timed.out.transaction.cleanup.interval.ms", "100"},
                 {"broker.heartbeat.interval.ms", "500"},
                 {"broker.session.timeout.ms", oneOf("1500", "9000")},
                 {"replica.lag.time.max.ms", oneOf("700", "3000")},
                 {"replica.fetch.max.bytes", oneOf("1", "1048576")},
                 {"replica.selector.class", oneOf("", "org.apache.kafka.common.replica.RackAwareReplicaSelector")},
                 {"max.incremental.fetch.session.cache.slots", oneOf("2", "1000")},
                 {"leader.imbalance.check.interval.seconds", oneOf("1", "300")},
                 {"log.roll.ms", oneOf("2000", "3600000")},
                 {"metadata.log.max.record.bytes.between.snapshots", oneOf("800", "5000")},
                 {"metadata.max.retention.bytes", "1"}},
      .listener = std::move(listener)};
  if (spec.cleans)
    for (auto& entry : sim::busyCleanerConfig(*random)) options.config.push_back(std::move(entry));
  if (spec.clients == ClientKind::ShareGroup || spec.clients == ClientKind::JobQueue)
    for (auto& entry : ShareGroup::brokerConfig(*random)) options.config.push_back(std::move(entry));
  return options;
}

/// Threading: one thread.
class Run {
 public:
  Run(const WorkloadSpec& spec, std::uint64_t seed, sim::Trace::Listener listener)
      : cluster_(optionsFor(spec, seed, std::move(listener))) {
    switch (spec.clients) {
      case ClientKind::ConsumerGroup:
        workload_ = std::make_unique<Applications>(cluster_, invariants_, machine_, spec.protocol);
        break;
      case ClientKind::Transactions:
        copyTime_ = kLongerCopy;
        workload_ = std::make_unique<Transactions>(cluster_, invariants_, machine_);
        faults_.includeTransactions();
        break;
      case ClientKind::ShareGroup:
        copyTime_ = kLongerCopy;
        workload_ = std::make_unique<ShareGroup>(cluster_, invariants_, machine_);
        faults_.includeShareGroups();
        break;
      case ClientKind::JobQueue:
        hasFaults_ = false;
        workload_ = std::make_unique<JobQueue>(cluster_, invariants_, machine_);
        break;
    }
    if (!spec.cleans) return;
    copyTime_ = kLongerCopy;
    compactedTopic_.emplace(cluster_, invariants_);
    faults_.includeCompaction();
  }

  sim::Report run() {
    if (!start()) return std::move(trace_.report);
    if (hasFaults_) {
      injectFaults();
      if (trace_.isGood()) recover();
    } else {
      workload_->start();
      if (!cluster_.await([this] { return !machine_.hasThreads(); })) trace_.reportViolation("the jobs do not end");
    }
    return std::move(trace_.report);
  }
  /// A failed run may leave clients in the middle of a call, still referring to this object.
  [[nodiscard]] bool canBeDestroyed() const { return !machine_.hasThreads(); }

 private:
  bool expect(const char* otherwise, const std::function<bool()>& holds) {
    if (!cluster_.await(holds, kRecoveryTimeout)) trace_.reportViolation(otherwise);
    return trace_.isGood();
  }

  bool start() {
    if (!expect("the cluster does not start", [this] { return invariants_.isStable(); })) return false;
    Requests::createTopic(cluster_.node(1)->context(), Workload::kTopic, Workload::kPartitions);
    Requests::Configs configs;
    if (compactedTopic_) configs = {{"retention.ms", "1500"}};
    Requests::createTopic(cluster_.node(1)->context(), Requests::kTopic, 1, configs);
    if (compactedTopic_) compactedTopic_->create();
    return expect("the topics are not created", [this] {
      return cluster_.image()->topics().size() == (compactedTopic_ ? 3U : 2U) && invariants_.isStable();
    });
  }

  void injectFaults() {
    workload_->start();
    requests_.start();
    if (compactedTopic_) compactedTopic_->start();
    const TimePoint until = cluster_.scheduler.now() + kFaultDuration;
    while (cluster_.scheduler.now() < until && trace_.isGood()) {
      faults_.step();
      if (cluster_.onceIn(8)) invariants_.checkImages();
    }
  }

  void recover() {
    requests_.stop();
    if (compactedTopic_) compactedTopic_->stop();
    faults_.end();
    workload_->finish();
    expect("the clients do not finish after the faults", [this] { return !machine_.hasThreads(); });
    (void)cluster_.await([this] { return invariants_.isStable(); }, copyTime_);
    if (!expect("the cluster does not settle after the faults", [this] { return invariants_.isStable(); })) return;
    if (compactedTopic_) compactedTopic_->finish();
    invariants_.checkImages();
    for (const auto& topic : cluster_.image()->topics())
      for (const auto& partition : topic->partitions)
        trace_.report[sim::Count::Elections] += static_cast<std::uint64_t>(partition.leaderEpoch);
  }

  Cluster cluster_;
  sim::Trace& trace_ = cluster_.trace;
  Invariants invariants_{cluster_};
  ClientMachine machine_{cluster_.scheduler, cluster_.network, *cluster_.random};
  std::unique_ptr<Workload> workload_;
  std::optional<CompactedTopic> compactedTopic_;
  Duration copyTime_ = {};
  bool hasFaults_ = true;
  /// As in Apache Kafka, cancelling a reassignment may leave one complete copy. So such runs lose no disk contents.
  bool cancelsReassignments_ = cluster_.onceIn(4);
  Requests requests_{cluster_, invariants_, cancelsReassignments_};
  Faults faults_{cluster_, !cancelsReassignments_};
};

sim::Report runWorkload(const WorkloadSpec& spec, std::uint64_t seed, sim::Trace::Listener listener) {
  auto run = std::make_unique<Run>(spec, seed, std::move(listener));
  sim::Report report = run->run();
  if (!run->canBeDestroyed()) static_cast<void>(run.release());
  return report;
}

}  // namespace

sim::Workloads workloads() { return sim::workloadsOf(kWorkloads, runWorkload); }

}  // namespace klamm::cluster_sim

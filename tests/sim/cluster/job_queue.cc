#include "sim/cluster/job_queue.h"

#include <klamm/producer.h>
#include <klamm/share_consumer.h>

#include <algorithm>

#include "sim/cluster/requests.h"

namespace klamm::cluster_sim {
namespace {

constexpr const char* kJobTopic = "jobs";
constexpr const char* kJobGroup = "queue";
constexpr int kJobsPerPartition = 200;
constexpr int kJobsPerPoll = 10;
constexpr Millis kJobTime{10};
constexpr Millis kJobLock{1000};
/// A worker needs less than 2 s to serve each of its partitions once, and about as long to finish one of them.
constexpr Millis kLongestWait{3000};

}  // namespace

void JobQueue::start() {
  const std::int32_t partitions = cluster_.brokers() * (2 + cluster_.below(2));
  broker::BrokerContext& node = cluster_.node(1)->context();
  Requests::createTopic(node, kJobTopic, partitions);
  const GroupSettings settings = {{"share.auto.offset.reset", "earliest"},
                                  {"share.record.lock.duration.ms", std::to_string(kJobLock.count())}};
  if (!prepareShareGroup(kJobGroup, settings)) return;
  invariants_.history(kShareState).allowDeletionBelow(INT64_MAX);  // the runs with faults check the pruning
  for (std::int32_t partition = 0; partition < partitions; ++partition)
    partitions_[partition] = {.hasRun = std::vector<bool>(kJobsPerPartition), .remaining = kJobsPerPartition};
  startThread([this] {
    produce();
    for (int worker = 1 + cluster_.below(3); worker > 0; --worker)
      startThread([this, worker] { work(formatted("worker{}", worker)); });
  });
}

/// Gives each partition one batch.
void JobQueue::produce() {
  Producer<std::string, std::string> producer(configOf("producer").set("linger.ms", "1000"));
  for (const auto& [partition, progress] : partitions_) {
    for (int job = 0; job < kJobsPerPartition; ++job)
      producer.send({.topic = kJobTopic, .partition = partition, .value = std::to_string(job)}, nullptr);
  }
  producer.close();
}

void JobQueue::work(const std::string& name) {
  Config config = configOf(name).set("group.id", kJobGroup).set("max.poll.records", kJobsPerPoll);
  if (cluster_.onceIn(4)) config.set("share.acquire.mode", "record_limit").set("fetch.max.wait.ms", "50");
  const int pollsPerCommit = cluster_.anyOf<int>({1, 1, 2, 3, INT32_MAX});
  const bool waitsForCommits = cluster_.onceIn(2);
  ShareConsumer<std::string, std::string> consumer(config);
  consumer.setAcknowledgementCommitCallback([this](const AcknowledgedOffsets&, const Error& error) {
    if (error) cluster_.reportViolation("an acknowledgement fails without a fault", "{}", error.message());
  });
  consumer.subscribe({kJobTopic});
  for (int polls = 1; !isDone() && cluster_.trace.isGood(); ++polls) {
    const auto jobs = consumer.poll(Millis(300));
    for (const auto& job : jobs) onPolled(job.partition, job.offset);
    checkStarvation();
    machine_.sleep(kJobTime * jobs.count());
    if (polls % pollsPerCommit != 0) continue;
    if (waitsForCommits)
      (void)consumer.commitSync();
    else
      consumer.commitAsync();
  }
  (void)consumer.commitSync();
}

void JobQueue::onPolled(std::int32_t partition, std::int64_t offset) {
  Progress& progress = partitions_.at(partition);
  const auto index = static_cast<std::size_t>(offset);
  if (progress.hasRun.at(index)) {
    cluster_.reportViolation("a job runs twice without a fault", "job {}:{}", partition, offset);
    return;
  }
  progress.hasRun[index] = true;
  --progress.remaining;
  progress.servedAt = cluster_.scheduler.now();
  if (!firstJobAt_) firstJobAt_ = progress.servedAt;
}

void JobQueue::checkStarvation() {
  if (!firstJobAt_) return;
  for (const auto& [partition, progress] : partitions_) {
    const Duration waited = cluster_.scheduler.now() - progress.servedAt.value_or(*firstJobAt_);
    if (progress.remaining > 0 && waited > kLongestWait)
      cluster_.reportViolation("a partition starves", "partition {} has {} jobs left", partition, progress.remaining);
  }
}

bool JobQueue::isDone() const {
  return std::ranges::all_of(partitions_, [](const auto& partition) { return partition.second.remaining == 0; });
}

}  // namespace klamm::cluster_sim

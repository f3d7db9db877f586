#include "sim/cluster/compacted_topic.h"

#include <algorithm>

#include "sim/cluster/requests.h"

namespace klamm::cluster_sim {

using broker::log::PartitionLog;

void CompactedTopic::create() {
  // The smallest segment.bytes is 1 MiB, so only a small index keeps the cleaner from merging all segments into one.
  Requests::Configs configs{{"cleanup.policy", "compact"}};
  if (cluster_.onceIn(4)) configs = {{"cleanup.policy", "compact,delete"}, {"retention.ms", "3000"}};
  configs.push_back({"index.interval.bytes", "150"});
  if (cluster_.onceIn(2)) configs.push_back({"segment.index.bytes", "120"});
  Requests::createTopic(cluster_.node(1)->context(), sim::CompactedTopicWriter::kTopic, 1, configs);
}

void CompactedTopic::start() {
  write([this](PartitionLog& log, std::int64_t now) { return writer_.next(log, *cluster_.random, now); });
  next_ = cluster_.scheduler.schedule(cluster_.scheduler.now() + Millis(cluster_.below(150)), [this] { start(); });
}

void CompactedTopic::write(const std::function<sim::CompactedTopicWriter::Write(PartitionLog&, std::int64_t)>& make) {
  for (std::int32_t id = 1; id <= cluster_.brokers(); ++id) {
    if (!cluster_.serves(id)) continue;
    broker::BrokerContext& broker = cluster_.node(id)->context();
    broker.loop.post([&broker, make = make] {
      broker::Partition* replica = broker.replicas.find(kCompacted);
      if (replica == nullptr || !replica->isLeader()) return;
      const auto made = make(replica->log(), broker.loop.clock().wallMillis());
      broker.replicas.append(kCompacted, made.batch, made.params, [](const auto&) {});
    });
  }
}

void CompactedTopic::expectOnAll(const char* invariant, const std::function<bool(broker::Partition&)>& holds) {
  const auto holdsOnAll = [&] {
    cluster_.pass(Millis(100));
    const auto& replicas = cluster_.image()->partition(kCompacted.topic, 0)->replicas;
    return std::all_of(replicas.begin(), replicas.end(), [&](std::int32_t id) {
      broker::Partition* replica = cluster_.replica(id, kCompacted);
      return replica != nullptr && holds(*replica);
    });
  };
  if (!cluster_.await(holdsOnAll, std::chrono::seconds(30))) cluster_.trace.reportViolation(invariant);
}

void CompactedTopic::finish() {
  const sim::LogHistory& history = invariants_.history(kCompacted).committed();
  start();
  expectOnAll("expired tombstones are not removed", [end = history.end()](broker::Partition& replica) {
    const std::vector<Record> records = Cluster::read(replica, replica.logStartOffset());
    return replica.log().firstDirtyOffset() > end && std::none_of(records.begin(), records.end(), [end](auto& record) {
             return record.isTombstone && record.offset < end;
           });
  });
  stop();
  expectOnAll("the last stable offset does not advance", [&](broker::Partition& replica) {
    for (const auto& [id, offsets] : history.openTransactions())
      write([id = id](PartitionLog&, std::int64_t now) {
        return sim::CompactedTopicWriter::endTransaction(id, /*isCommit=*/false, now);
      });
    return replica.log().lastStableOffset() == replica.logEndOffset() && replica.logEndOffset() == history.end();
  });
}

}  // namespace klamm::cluster_sim

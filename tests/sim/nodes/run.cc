#include "sim/nodes/run.h"

#include <fmt/ranges.h>

#include <optional>

#include "sim/nodes/rules.h"

namespace klamm::nodes {
namespace {

using namespace std::chrono_literals;
using broker::BrokerContext;

enum class Trouble : std::uint8_t { Crash, Stop, Freeze, CutLink, CutNode, HoldProposals, SlowNetwork };
constexpr std::size_t kTroubleKinds = 7;
constexpr int kSteps = 80;

[[nodiscard]] Cluster::Options optionsFor(std::uint64_t seed, std::size_t events) {
  const auto random = seededRandom(~seed);
  const auto oneOf = [&](const char* one, const char* other) { return random->below(2) == 0 ? one : other; };
  return {.seed = seed,
          .brokers = 3 + static_cast<std::int32_t>(random->below(2)),
          .hasSeparateControllers = random->below(3) == 0,
          .config = {{"min.insync.replicas", "2"},
                     {"broker.heartbeat.interval.ms", "500"},
                     {"broker.session.timeout.ms", oneOf("1500", "9000")},
                     {"replica.lag.time.max.ms", oneOf("700", "3000")},
                     {"replica.fetch.max.bytes", oneOf("1", "1048576")},
                     {"leader.imbalance.check.interval.seconds", oneOf("1", "300")},
                     {"log.roll.ms", oneOf("2000", "3600000")},
                     {"metadata.log.max.record.bytes.between.snapshots", oneOf("800", "5000")},
                     {"metadata.max.retention.bytes", "1"}},
          .keptEvents = events};
}

/// Threading: one thread.
class Run {
 public:
  Run(std::uint64_t seed, std::size_t events) : cluster_(optionsFor(seed, events)) {
    for (std::size_t kind = 0; kind < kTroubleKinds; ++kind)
      if (below(2) == 0) troubles_.push_back(static_cast<Trouble>(kind));
    // With min.insync.replicas=2, records outlive one replica that loses data, if the others never stop uncleanly.
    if (below(2) == 0) losesPower_ = anyNode();
  }

  quorum::Report run() {
    settle("the cluster does not start");
    if (journal_.isGood()) createTopic(cluster_.node(1)->context(), "steady");
    const std::int32_t pace = below(3) == 0 ? 40 : 400;
    for (int step = 0; step < kSteps && journal_.isGood(); ++step) {
      cluster_.pass(Millis(below(pace)));
      for (std::int32_t id = 1; id <= cluster_.brokers(); ++id)
        if (cluster_.serves(id)) work(cluster_.node(id)->context());
      cluster_.pass(std::chrono::microseconds(below(3000)));
      if (below(4) == 0) trouble();
      if (below(2) == 0) cluster_.start(anyNode());
      if (below(15) == 0) heal();
      rules_.look();
    }
    recover();
    return std::move(journal_.report);
  }

 private:
  std::int32_t below(std::int64_t limit) {
    return static_cast<std::int32_t>(cluster_.random->below(static_cast<std::uint64_t>(limit)));
  }
  std::int32_t anyNode() { return 1 + below(cluster_.size()); }

  /// Every broker takes requests, also one that has lost its partitions and does not know it yet.
  void work(BrokerContext& broker) {
    for (auto* one = broker.replicas.after({}); one != nullptr; one = broker.replicas.after(one->topicPartition())) {
      if (one->isLeader() && below(2) == 0) produce(broker.nodeId, *one);
      if (one->isLeader() && below(60) == 0) (void)broker.replicas.deleteRecords(one->topicPartition(), -1);
    }
    if (below(60) == 0) createTopic(broker, "passing");
    if (below(60) == 0) deleteTopic(broker, "passing");
    if (below(30) != 0) return;
    broker.controller.allocateProducerIds({broker.nodeId, broker.image->broker(broker.nodeId)->epoch},
                                          [this](const auto& block) {
                                            if (block.errorCode == ErrorCode::None)
                                              rules_.producerIdsGiven(block.producerIdStart);
                                          });
  }
  void produce(std::int32_t id, const broker::Partition& leader) {
    const std::string value = fmt::format("v{}", ++lastValue_);
    if (journal_.isKept())
      journal_.say(fmt::format("node {} takes {} for {}: offset {}, high watermark {}, epoch {}, ISR {}", id, value,
                               leader.log().name(), leader.logEndOffset(), leader.highWatermark(), leader.leaderEpoch(),
                               fmt::join(leader.assignment().isr, ",")));
    cluster_.produce(
        id, leader.topicPartition(), value,
        [this, value = std::string(value), was = std::make_unique<broker::PartitionAssignment>(leader.assignment())](
            const broker::log::AppendResult& result) {
          if (!result.error)
            rules_.acknowledged(was->topicId, was->partition.partition, was->leaderEpoch, result.baseOffset, value);
        });
  }
  void createTopic(BrokerContext& broker, const char* name) {
    protocol::CreateTopicsRequest request;
    request.topics.push_back({name, 2, 3});
    request.timeoutMs = 3000;
    broker.controller.createTopics(std::move(request), [](const auto&) {});
  }
  void deleteTopic(BrokerContext& broker, const char* name) {
    protocol::DeleteTopicsRequest request;
    request.topics.emplace_back().name = name;
    request.timeoutMs = 3000;
    broker.controller.deleteTopics(std::move(request), [](const auto&) {});
  }

  void trouble() {
    if (troubles_.empty()) return;
    const std::int32_t id = anyNode();
    const std::int32_t other = anyNode();
    switch (troubles_[static_cast<std::size_t>(below(std::ssize(troubles_)))]) {
      case Trouble::Crash:
        cluster_.kill(losesPower_.value_or(id), losesPower_.has_value());
        if (below(2) == 0) cluster_.start(losesPower_.value_or(id));
        return;
      case Trouble::Stop:
        if (id > cluster_.brokers() || cluster_.serves(id)) cluster_.stop(id);
        return;
      case Trouble::Freeze:
        return cluster_.freeze(id, Millis(below(4000)));
      case Trouble::CutLink:
        journal_.say(fmt::format("the link from {} to {} is cut", id, other));
        return cluster_.network.cut(id, other);
      case Trouble::CutNode:
        journal_.say(fmt::format("node {} is cut off", id));
        return cluster_.network.isolate(id);
      case Trouble::HoldProposals:
        journal_.say("AlterPartition is held up");
        return cluster_.network.hold([isResponse = below(2) == 0](const Network::Message& message) {
          return message.api == protocol::ApiKey::AlterPartition && message.isResponse == isResponse;
        });
      case Trouble::SlowNetwork:
        return cluster_.network.setLongestDelay(Millis(1 + below(300)));
    }
  }
  void heal() {
    journal_.say("the network heals");
    cluster_.network.setLongestDelay(1ms);
    cluster_.network.heal();
  }

  void settle(const char* otherwise) {
    if (!cluster_.await([this] { return rules_.isSettled(); }, 15s)) journal_.wrong(otherwise);
    rules_.look();
  }
  void recover() {
    heal();
    for (int second = 0; second < 7 && journal_.isGood(); ++second) {  // nodes that are frozen or stopping come last
      for (std::int32_t id = 1; id <= cluster_.size(); ++id) cluster_.start(id);
      cluster_.pass(1s);
    }
    settle("the cluster does not settle after the troubles");
    if (journal_.isGood()) journal_.report.elections = static_cast<std::uint64_t>(cluster_.node(1)->leadership().epoch);
  }

  Cluster cluster_;
  quorum::Journal& journal_ = cluster_.journal;
  Rules rules_{cluster_};
  std::vector<Trouble> troubles_;
  std::optional<std::int32_t> losesPower_;  ///< the only node that crashes; nullopt: any may be killed
  int lastValue_ = 0;
};

}  // namespace

quorum::Report run(std::uint64_t seed, std::size_t events) { return Run(seed, events).run(); }

}  // namespace klamm::nodes

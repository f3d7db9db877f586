#include "sim/cluster/share_group.h"

#include <klamm/producer.h>
#include <klamm/share_consumer.h>

#include <algorithm>

#include "sim/cluster/requests.h"

namespace klamm::cluster_sim {
namespace {

using namespace std::chrono_literals;
using Position = ShareLedger::Position;

constexpr const char* kShareGroup = "workers";
constexpr const char* kDeadLetterTopic = "dlq.orders";

[[nodiscard]] std::string valueAt(const Position& position) {
  return formatted("{}:{}", position.first, position.second);
}

}  // namespace

/// One consumer, from joining the group to closing or crashing.
class ShareGroup::Member {
 public:
  Member(ShareGroup& owner, std::string name)
      : owner_(owner),
        cluster_(owner.cluster_),
        ledger_(owner.ledger_.value()),
        name_(std::move(name)),
        consumer_(config()) {}

  void run() {
    consumer_.setAcknowledgementCommitCallback([this](const auto& offsets, const Error& error) {
      for (const auto& [partition, numbers] : offsets)
        for (const std::int64_t offset : numbers) onResult({partition.partition, offset}, error);
    });
    consumer_.subscribe({kTopic});
    while (!owner_.isDone_ && !misbehaves(40) && handle(consumer_.poll(300ms))) {
      if (cluster_.onceIn(3))
        (void)consumer_.commitSync(1s);
      else if (cluster_.onceIn(2))
        consumer_.commitAsync();
    }
    const bool crashes = misbehaves(2);
    cluster_.trace.logEvent("{} {}", name_, crashes ? "crashes" : "closes");
    consumer_.close(crashes ? 0s : 1s);
  }

 private:
  [[nodiscard]] Config config() {
    Config config = owner_.configOf(name_);
    config.set("group.id", kShareGroup).set("share.acknowledgement.mode", isExplicit_ ? "explicit" : "implicit");
    if (!cluster_.onceIn(3)) config.set("share.acquire.mode", cluster_.onceIn(2) ? "record_limit" : "batch_optimized");
    return config.set("max.poll.records", cluster_.onceIn(2) ? "4" : "500").set("fetch.max.wait.ms", "100");
  }

  [[nodiscard]] bool misbehaves(int onceIn) { return !owner_.isFinishing_ && cluster_.onceIn(onceIn); }

  /// Returns false if the member gives up in the middle.
  [[nodiscard]] bool handle(const ConsumerRecords<std::string, std::string>& records) {
    std::vector<Position> reached;
    for (const auto& record : records) {
      const Position position{record.partition, record.offset};
      reached.push_back(position);
      ledger_.onPolled(position);
      owner_.invariants_.history({kTopic, record.partition})
          .expectCommitted(record.offset, record.value.value(), "a consumer reads past the high watermark");
      if (misbehaves(60)) return false;
      if (misbehaves(40)) owner_.machine_.sleep(Millis(cluster_.below(1500)));  // the locks may expire
      if (isExplicit_) consumer_.acknowledge(record, note(position, chooseType(record.offset)));
      if (!isExplicit_ && misbehaves(10)) break;  // the others must not be accepted
    }
    if (!isExplicit_)
      for (const Position& position : reached) note(position, AcknowledgeType::Accept);
    return true;
  }

  [[nodiscard]] AcknowledgeType chooseType(std::int64_t offset) {
    using enum AcknowledgeType;
    if (offset % 13 == 5) return Release;  // reaches the delivery limit
    return cluster_.onceIn(2) ? Accept : cluster_.anyOf<AcknowledgeType>({Accept, Release, Release, Reject, Renew});
  }

  AcknowledgeType note(const Position& position, AcknowledgeType type) {
    cluster_.trace.logEvent("job {}: {} acknowledges with type {}", valueAt(position), name_, static_cast<int>(type));
    if (type == AcknowledgeType::Accept) ledger_.onAccepting(position);
    if (type == AcknowledgeType::Reject) ledger_.onRejecting(position);
    if (type == AcknowledgeType::Renew) ledger_.onRenewing(position);
    Pending& pending = pending_[position];
    ++pending.count;
    pending.areAllAccepts &= type == AcknowledgeType::Accept;
    return type;
  }

  void onResult(const Position& position, const Error& error) {
    cluster_.trace.logEvent("job {}: {} gets the result {}", valueAt(position), name_, errorName(error.code()));
    const auto found = pending_.find(position);
    if (found == pending_.end()) {
      cluster_.reportViolation("a result has no acknowledgement", "job {}", valueAt(position));
      return;
    }
    if (!error && found->second.areAllAccepts) ledger_.onAcceptConfirmed(position);
    --found->second.count;
    if (found->second.count == 0) pending_.erase(found);
  }

  /// A record's acknowledgements without a result. The callback does not say which of them it means.
  struct Pending {
    int count = 0;
    bool areAllAccepts = true;
  };

  ShareGroup& owner_;
  Cluster& cluster_;
  ShareLedger& ledger_;
  std::string name_;
  bool isExplicit_ = !cluster_.onceIn(4);
  std::map<Position, Pending> pending_;
  ShareConsumer<std::string, std::string> consumer_;
};

broker::config::BrokerConfig::Entries ShareGroup::brokerConfig(Random& random) {
  return {{"group.share.min.heartbeat.interval.ms", "300"},
          {"group.share.heartbeat.interval.ms", "300"},
          {"group.share.min.session.timeout.ms", "3000"},
          {"group.share.session.timeout.ms", "3000"},
          {"group.share.min.record.lock.duration.ms", "1000"},
          {"group.share.record.lock.duration.ms", random.below(2) == 0 ? "1000" : "3000"},
          {"share.coordinator.state.topic.num.partitions", "1"},
          {"share.coordinator.write.timeout.ms", random.below(2) == 0 ? "300" : "5000"},
          {"share.coordinator.snapshot.update.records.per.snapshot", std::to_string(random.below(3))}};
}

void ShareGroup::start() {
  const int deliveryLimit = 2 + cluster_.below(4);
  const std::string deadLetters = cluster_.onceIn(3) ? "" : kDeadLetterTopic;
  cluster_.trace.logEvent("the delivery limit is {}, and the dead-letter topic '{}'", deliveryLimit, deadLetters);
  broker::BrokerContext& node = cluster_.node(1)->context();
  Requests::createTopic(node, kDeadLetterTopic, 1, {{"errors.deadletterqueue.group.enable", "true"}});
  const GroupSettings settings = {{"share.auto.offset.reset", "earliest"},
                                  {"share.delivery.count.limit", std::to_string(deliveryLimit)},
                                  {"errors.deadletterqueue.topic.name", deadLetters},
                                  {"errors.deadletterqueue.copy.record.enable", "true"}};
  if (!prepareShareGroup(kShareGroup, settings)) return;
  ledger_.emplace(cluster_, invariants_, deliveryLimit);
  startThread([this] { produce(); });
  for (int member = 2 + cluster_.below(2); member > 0; --member) {
    startThread([this, member] {
      while (!isDone_) Member(*this, formatted("worker{}", member)).run();
    });
  }
}

void ShareGroup::produce() {
  Producer<std::string, std::string> producer(configOf("producer"));
  std::map<std::int32_t, std::int64_t> sent;
  const int rarity = cluster_.onceIn(3) ? 20 : 2;  // an idle partition holds back the pruning
  while (!isFinishing_) {
    const std::int32_t partition = cluster_.onceIn(rarity) ? 1 : 0;
    for (int left = 1 + cluster_.below(5); left > 0; --left) {
      const auto offset = sent[partition]++;
      producer.send({.topic = kTopic, .partition = partition, .value = valueAt({partition, offset})}, nullptr);
    }
    machine_.sleep(Millis(cluster_.below(600)));
  }
  for (const auto& [partition, end] : sent) {
    while (ledger_.value().startOffset(partition) < end) machine_.sleep(100ms);
  }
  isDone_ = true;
  producer.close();
  checkDeadLetters();
}

/// A dead letter has no value if the leader could not read the record.
void ShareGroup::checkDeadLetters() {
  for (const Record& letter : invariants_.history({kDeadLetterTopic, 0}).committed().records()) {
    if (!letter.isTombstone)
      ledger_.value().onDeadLetter({std::stoi(letter.value), std::stoll(letter.value.substr(2))});
  }
}

}  // namespace klamm::cluster_sim

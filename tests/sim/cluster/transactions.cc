#include "sim/cluster/transactions.h"

#include <klamm/consumer.h>
#include <klamm/exceptions.h>
#include <klamm/producer.h>

#include "image/features.h"

namespace klamm::cluster_sim {
namespace {

using namespace std::chrono_literals;
using Outcome = TransactionLedger::Outcome;
using TextProducer = Producer<std::string, std::string>;

constexpr const char* kGroup = "copiers";
/// Longer than any transaction.timeout.ms in these runs.
constexpr auto kEndsWithin = 10s;

/// Retries a call that times out, as the API requires. The run limits the total time.
template <class Call>
void repeat(Call call) {
  for (;;) {
    try {
      return call();
    } catch (const TimeoutException&) {
      continue;
    }
  }
}

/// Ends a producer as a crash would, without aborting its transaction.
void abandon(std::unique_ptr<TextProducer>& producer) {
  if (producer) producer->close(0ms);
  producer.reset();
}

}  // namespace

/// The successive producers of one transactional id.
class Transactions::Writer {
 public:
  Writer(Transactions& owner, std::int32_t index)
      : owner_(owner),
        cluster_(owner.cluster_),
        ledger_(owner.ledger_),
        index_(index),
        name_(formatted("writer{}", index)) {}

  void run() {
    while (!owner_.isFinishing_) {
      if (!producer_) startProducer();
      Error error = attempt([this] { transact(); });
      if (error.code() == ErrorCode::TransactionAbortable) error = attempt([this] { abort(); });
      if (error) abandon(producer_);
      pause();
    }
    abandon(zombie_);
    abandon(producer_);
  }

 private:
  /// Any producer may be fenced, by a timeout or by a late InitProducerId. Any other error fails the run.
  template <class Call>
  Error attempt(Call call) {
    try {
      call();
      return {};
    } catch (const KafkaException& failure) {
      cluster_.trace.logEvent("{}: {}", name_, failure.what());
      const ErrorCode code = failure.error().code();
      if (code != ErrorCode::TransactionAbortable && code != ErrorCode::ProducerFenced)
        cluster_.trace.reportViolation(formatted("a transactional producer fails with {}", errorName(code)));
      return failure.error();
    }
  }

  void pause() { owner_.machine_.sleep(Millis(cluster_.below(cluster_.onceIn(2) ? 3 : 300))); }

  void startProducer() {
    Config config = owner_.configOf(name_);
    config.set("transactional.id", name_).set("max.block.ms", "1000");
    config.set("transaction.timeout.ms", cluster_.onceIn(2) ? "1000" : "5000");
    if (cluster_.onceIn(4)) config.set("request.timeout.ms", "400").set("delivery.timeout.ms", "800");
    producer_ = std::make_unique<TextProducer>(config);
    repeat([this] { producer_->initTransactions(); });
    cluster_.trace.logEvent("{}: a new producer is ready", name_);
  }

  void transact() {
    producer_->beginTransaction();
    number_ = ledger_.begin(index_);
    for (int left = 1 + cluster_.below(3); left > 0; --left) {
      send(*producer_, number_);
      pause();
    }
    if (zombie_) wakeZombie();
    if (cluster_.onceIn(2)) sendOffset();
    if (cluster_.onceIn(15)) owner_.machine_.sleep(1200ms);  // may time out
    if (cluster_.onceIn(owner_.isFinishing_ ? 4 : 10)) {
      cluster_.trace.logEvent("{}: leaves transaction {} to a zombie", name_, number_);
      zombie_ = std::move(producer_);
      zombieNumber_ = number_;
      return;
    }
    if (cluster_.onceIn(3))
      abort();
    else
      commit();
  }

  void send(TextProducer& producer, std::int64_t number) {
    TextProducer::Record record{.topic = kTopic, .value = ledger_.addRecord(number)};
    record.partition = cluster_.below(kPartitions);
    cluster_.trace.logEvent("{}: sends {} to partition {}", name_, *record.value, *record.partition);
    producer.send(record, [](const RecordMetadata&, const Error&) {});
  }

  void sendOffset() {
    cluster_.trace.logEvent("{}: sends offset {}", name_, number_);
    ledger_.addOffset(number_);
    const OffsetMap offsets{{{kTopic, index_}, {.offset = number_}}};
    repeat([&] { producer_->sendOffsetsToTransaction(offsets, {.groupId = kGroup}); });
  }

  void commit() {
    cluster_.trace.logEvent("{}: commits {}", name_, number_);
    ledger_.setOutcome(number_, Outcome::Unknown);
    repeat([this] { producer_->commitTransaction(); });
    ledger_.setOutcome(number_, Outcome::Committed);
    cluster_.trace.logEvent("{}: has committed {}", name_, number_);
  }

  void abort() {
    cluster_.trace.logEvent("{}: aborts {}", name_, number_);
    ledger_.setOutcome(number_, Outcome::Uncommitted);
    repeat([this] { producer_->abortTransaction(); });
  }

  /// The replaced producer continues in the middle of its successor's transaction.
  void wakeZombie() {
    const Error error = attempt([this] {
      if (cluster_.onceIn(2)) send(*zombie_, zombieNumber_);
      repeat([this] { zombie_->commitTransaction(); });
    });
    if (!error) cluster_.reportViolation("a replaced producer commits", "transaction {}", zombieNumber_);
    abandon(zombie_);
  }

  Transactions& owner_;
  Cluster& cluster_;
  TransactionLedger& ledger_;
  std::int32_t index_;
  std::string name_;
  std::unique_ptr<TextProducer> producer_;
  std::int64_t number_ = -1;  ///< the number of its transaction
  std::unique_ptr<TextProducer> zombie_;
  std::int64_t zombieNumber_ = -1;
};

/// Reads both partitions and the group's offsets. It sometimes seeks back, to start in the middle of a transaction.
class Transactions::Reader {
 public:
  explicit Reader(Transactions& owner)
      : owner_(owner), cluster_(owner.cluster_), ledger_(owner.ledger_), consumer_(config()) {}

  void run() {
    consumer_.assign({{kTopic, 0}, {kTopic, 1}});
    while (owner_.writers_ > 0) {
      poll();
      const std::int32_t index = cluster_.below(kPartitions);
      if (cluster_.onceIn(8))
        consumer_.seek({kTopic, index}, std::max<std::int64_t>(0, lastRead_[index] - cluster_.below(8)));
      try {
        if (cluster_.onceIn(2)) checkOffset(index);
      } catch (const TimeoutException&) {
        continue;
      }
    }
    readRest();
    for (std::int32_t index = 0; index < kPartitions; ++index) repeat([&] { checkOffset(index); });
    ledger_.checkComplete();
    consumer_.close(1s);
  }

 private:
  [[nodiscard]] Config config() {
    Config config = owner_.configOf("reader");
    config.set("auto.offset.reset", "earliest");  // read_committed is the default
    config.set("group.id", kGroup).set("enable.auto.commit", "false");
    config.set("max.partition.fetch.bytes", cluster_.onceIn(2) ? "200" : "1048576");
    return config.set("client.rack", formatted("rack{}", 1 + cluster_.below(cluster_.brokers())));
  }

  void poll() {
    for (const auto& record : consumer_.poll(300ms)) {
      owner_.invariants_.history({kTopic, record.partition})
          .expectCommitted(record.offset, *record.value, "a consumer reads past the high watermark");
      ledger_.onRead(record.offset, *record.value);
      lastRead_[record.partition] = record.offset;
    }
  }

  void checkOffset(std::int32_t writer) {
    const std::int64_t least = owner_.mayReachReplacedCoordinator() ? -1 : ledger_.committedOffset(writer);
    const OffsetMap found = consumer_.committed({{kTopic, writer}}, 300ms);
    ledger_.onOffsetFetched(found.empty() ? -1 : found.begin()->second.offset, least);
  }

  void readRest() {
    const TimePoint deadline = cluster_.scheduler.now() + kEndsWithin;
    for (const TopicPartition& partition : {TopicPartition{kTopic, 0}, TopicPartition{kTopic, 1}, kOffsets}) {
      const PartitionHistory& history = owner_.invariants_.history(partition);
      while (history.hasOpenTransaction() || (partition != kOffsets && consumer_.position(partition) < history.end())) {
        if (history.hasOpenTransaction() && cluster_.scheduler.now() > deadline) {
          cluster_.reportViolation("a transaction hangs", "in {}", partition.toString());
          return;
        }
        poll();
      }
    }
  }

  Transactions& owner_;
  Cluster& cluster_;
  TransactionLedger& ledger_;
  std::map<std::int32_t, std::int64_t> lastRead_;  ///< by partition
  Consumer<std::string, std::string> consumer_;
};

void Transactions::start() {
  using broker::image::kTransactionVersion;
  constexpr std::int8_t kSafeDowngrade = 2;
  const auto version = cluster_.anyOf<std::int16_t>({0, 1, 2, 2});
  cluster_.trace.logEvent("transaction.version is {}", version);
  broker::BrokerContext& node = cluster_.node(1)->context();
  node.controller.updateFeatures({3000,
                                  {{.feature = std::string(kTransactionVersion),
                                    .maxVersionLevel = version,
                                    .allowDowngrade = false,
                                    .upgradeType = kSafeDowngrade}}},
                                 [](const auto&) {});
  node.topicCreator.create({kOffsets.topic, kTransactionLog.topic}, {});
  const auto isReady = [&] {
    return node.image->featureLevel(kTransactionVersion) == version && node.image->topic(kOffsets.topic) != nullptr &&
           node.image->topic(kTransactionLog.topic) != nullptr && invariants_.isStable();
  };
  if (!cluster_.await(isReady)) {
    cluster_.trace.reportViolation("the cluster is not ready for transactions");
    return;
  }
  for (std::int32_t index = 0; index < kPartitions; ++index) {
    startThread([this, index] {
      Writer(*this, index).run();
      --writers_;
    });
  }
  startThread([this] { Reader(*this).run(); });
}

}  // namespace klamm::cluster_sim

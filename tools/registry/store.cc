#include "registry/store.h"

#include <fmt/format.h>

#include <algorithm>
#include <future>
#include <thread>

#include "base/random.h"

namespace klamm::registry {
namespace {

constexpr Millis kStopCheckInterval{50};
/// A read that makes no progress for this long probably waits for the transaction of a dead writer.
constexpr Millis kStallLimit{1000};
constexpr Millis kReplicaTimeout{300};
/// Lets a client's own timeout come first, because it names the cause.
constexpr Millis kTimeoutGrace{500};

using Setting = std::pair<const char*, const char*>;
constexpr Setting kTopicSettings[] = {{"cleanup.policy", "delete"},
                                      {"retention.ms", "-1"},
                                      {"retention.bytes", "-1"},
                                      {"unclean.leader.election.enable", "false"}};
constexpr Setting kClientSettings[] = {{"acks", "all"},
                                       {"enable.idempotence", "true"},
                                       {"isolation.level", "read_committed"},
                                       {"auto.offset.reset", "none"},
                                       {"enable.auto.commit", "false"},
                                       {"allow.auto.create.topics", "false"}};

Config withDefaults(const Config& config) {
  return Config{{"client.id", "klamm-registry"},
                {"request.timeout.ms", 3000},  // moves on from a paused node
                {"socket.connection.setup.timeout.ms", 3000},
                {"retry.backoff.ms", 10},
                {"retry.backoff.max.ms", 200}}
      .merge(config);
}

bool isFenced(const Error& error) {
  using enum ErrorCode;
  constexpr ErrorCode kFenced[] = {ProducerFenced, InvalidProducerEpoch, InvalidTxnState, InvalidProducerIdMapping};
  return std::ranges::count(kFenced, error.code()) != 0;
}

/// Being fenced is transient here, because a new producer takes the transactional.id back.
bool isTransient(const Error& error) { return error.retriable() || error.abortable() || isFenced(error); }

Millis timeSince(TimePoint start) { return std::chrono::ceil<Millis>(systemClock().now() - start); }

}  // namespace

Store::Store(const Config& config, std::string topic, Apply apply)
    : topic_(std::move(topic)), apply_(std::move(apply)), config_(withDefaults(config)) {
  if (topic_ == "_schemas") refuse("belongs to Confluent's registry: use another topic");
  for (const auto& [key, value] : kClientSettings) config_.set(key, value);
  config_.set("transactional.id", topic_).set("linger.ms", 0).set("fetch.max.wait.ms", 100);
  if (!config.hasLogger()) config_.setLogger(nullptr);  // fencing is routine, and responses report the failures
}

Store::~Store() {
  dropProducer();
  dropConsumer();
  admin_.close(Millis(0));
}

void Store::refuse(std::string_view problem) const {
  throwError({ErrorCode::IllegalState, fmt::format("the topic {} {}", topic_, problem)});
}

// ---- Waiting ----

void Store::checkTime(Millis grace) const {
  if (isStopped_) throwError({ErrorCode::Closed, "the registry is stopping"});
  if (systemClock().now() >= deadline_ + grace)
    throwError({ErrorCode::RequestTimedOut, "the topic " + topic_ + " or its transaction coordinator is unavailable"});
}

Millis Store::timeLeft() const {
  return std::max(std::chrono::ceil<Millis>(deadline_ - systemClock().now()), kTimeoutGrace / 2);
}

template <class Future>
auto Store::await(Future future) const {
  while (future.wait_for(kStopCheckInterval) != std::future_status::ready) checkTime(kTimeoutGrace);
  return future.get();
}

void Store::awaitDone(const std::function<void(DoneCallback)>& start) const {
  const auto result = std::make_shared<std::promise<Error>>();
  auto future = result->get_future();
  start([result](const Error& error) { result->set_value(error); });
  throwIfError(await(std::move(future)));
}

/// The delay is random, so that two writers stop fencing each other. It follows the time that this writer has lost to
/// the other one, because on a slow cluster each needs longer to finish a transaction.
void Store::backOff(int failures, Millis lostTime) const {
  const TimePoint now = systemClock().now();
  const Millis limit = std::max(Millis(4 << std::min(failures, 7)),
                                std::min(2 * lostTime, std::chrono::ceil<Millis>(deadline_ - now) / 8));
  Millis left(systemRandom().below(static_cast<std::uint64_t>(limit.count())));
  for (; left > Millis(0) && !isStopped_; left -= kStopCheckInterval)
    std::this_thread::sleep_for(std::min(left, kStopCheckInterval));
}

void Store::retry(const std::function<void()>& step) {
  const TimePoint began = systemClock().now();
  for (int failures = 0;; ++failures) {
    try {
      return step();
    } catch (const KafkaException& failure) {
      if (!isTransient(failure.error()) || isStopped_ || systemClock().now() >= deadline_) throw;
      backOff(failures, isFenced(failure.error()) ? timeSince(began) : Millis(0));
    }
  }
}

// ---- The topic ----

void Store::open() {
  retry([this] {
    try {
      describe();
    } catch (const UnknownTopicOrPartitionException&) {
      if (create()) return;
      throw;
    }
    checkSettings();
    catchUp();
  });
}

/// Returns false if the topic exists. Tries each replication factor, because only the controller knows all brokers.
bool Store::create() {
  NewTopic topic{topic_, 1, 3, {std::begin(kTopicSettings), std::end(kTopicSettings)}};
  for (;; --topic.replicationFactor) {
    topic.configs["min.insync.replicas"] = std::to_string(topic.replicationFactor == 3 ? 2 : 1);
    try {
      topicId_ = await(admin_.createTopics({topic}, {.timeout = timeLeft()}).values.at(topic_)).topicId;
      return true;
    } catch (const TopicExistsException&) {
      return false;
    } catch (const InvalidReplicationFactorException&) {
      if (topic.replicationFactor == 1) throw;
    }
  }
}

void Store::checkSettings() {
  const ConfigResource resource{.name = topic_};
  for (const ConfigEntry& entry :
       await(admin_.describeConfigs({resource}, {.timeout = timeLeft()}).values.at(resource))) {
    for (const auto& [key, value] : kTopicSettings)
      if (entry.name == key && entry.value != value)
        refuse(fmt::format("could lose schemas with {}={}: set it to {}", key, entry.value.value_or(""), value));
  }
}

void Store::describe() {
  const TopicDescription topic = await(admin_.describeTopics({topic_}, {.timeout = timeLeft()}).values.at(topic_));
  if (topicId_.empty()) topicId_ = topic.topicId;
  if (topic.topicId != topicId_) refuse("was deleted and created again: restart the registry and its clients");
  if (topic.partitions.size() != 1)
    refuse(fmt::format("has {} partitions, but must have one", topic.partitions.size()));
  replicas_ = topic.partitions[0].replicas;
}

// ---- Reading ----

void Store::catchUp() {
  std::int64_t end = 0;
  try {
    retry([&] {
      // This is the high watermark. The last stable offset can be below a record that is being committed.
      end =
          await(admin_.listOffsets({{partition_, OffsetSpec::latest()}}, {.timeout = timeLeft()}).values.at(partition_))
              .offset;
      describe();
    });
  } catch (const UnknownTopicOrPartitionException&) {  // until the deadline, a broker's metadata may just be old
    refuse("was deleted: restart the registry and its clients");
  }
  readTo(end);
}

void Store::confirmEnd() {
  const auto hasNoMore = [this](const Node& replica) {
    try {
      const ListOffsetsOptions options{.timeout = kReplicaTimeout, .nodeId = replica.id};
      return !replica.isEmpty() &&
             await(admin_.listOffsets({{partition_, {}}}, options).values.at(partition_)).offset <= position_;
    } catch (const KafkaException&) {
      return false;
    }
  };
  if (replicas_.size() == 1 || std::ranges::all_of(replicas_, hasNoMore)) return;
  const std::int64_t end = send("");  // only the real leader can acknowledge a record
  endTransaction(false);
  readTo(end);
}

void Store::readTo(std::int64_t end) {
  Millis limit = kStallLimit;
  retry([&] {
    for (; position_ < end && !readUntilStall(end, limit); limit *= 2) {
      dropConsumer();  // it may be reading from a replaced leader
      if (!isInTransaction_) takeOver();
    }
  });
}

/// Applies no record at or after `end`. Returns false if the position stands still for `limit`.
bool Store::readUntilStall(std::int64_t end, Millis limit) try {
  if (!consumer_) consumer_.emplace(config_).assign({partition_});
  consumer_->seek(partition_, position_);
  consumer_->resume({partition_});
  for (TimePoint progress = systemClock().now(); position_ < end;) {
    checkTime();
    if (systemClock().now() > progress + limit) return false;
    const std::int64_t before = position_;
    const auto records = consumer_->poll(kStopCheckInterval);
    for (const auto& record : records) {
      if (record.offset >= end) break;
      if (const Status applied = apply_(record.value.value_or("")); !applied)
        refuse(
            fmt::format("has a record at offset {} that the registry cannot use: {}. Use another topic, or delete this "
                        "one with klamm topics --delete (start a local cluster without --registry-port for that). Then "
                        "register the schemas again; their ids start at 1",
                        record.offset, applied.error().context()));
      lastApplied_ = record.offset;
      position_ = record.offset + 1;
    }
    for (const auto& [partition, next] : records.nextOffsets()) position_ = std::min(next.offset, end);
    if (position_ != before) progress = systemClock().now();
  }
  consumer_->pause({partition_});
  return true;
} catch (const KafkaException& failure) {
  dropConsumer();
  if (failure.error().code() != ErrorCode::OffsetOutOfRange) throw;
  refuse(fmt::format("has lost its records at offset {}", position_));
}

void Store::dropConsumer() {
  if (consumer_) consumer_->close(Millis(0));
  consumer_.reset();
}

// ---- Writing ----

void Store::dropProducer() {
  if (producer_) producer_->close(Millis(0));
  producer_.reset();
  isInTransaction_ = false;
}

/// Fences all other writers, and ends their transactions.
void Store::takeOver() try {
  dropProducer();
  awaitDone([this](DoneCallback done) { producer_.emplace(config_).initTransactionsAsync(std::move(done)); });
} catch (const KafkaException&) {
  dropProducer();
  throw;
}

/// Sends a record in a new transaction, which stays open. Returns its offset.
std::int64_t Store::send(std::string_view record) {
  std::int64_t offset = -1;
  retry([&] {
    if (!producer_) takeOver();
    try {
      producer_->beginTransaction();
      awaitDone([&](const DoneCallback& done) {
        producer_->sendOrQueue({.topic = topic_, .partition = 0, .value = record},
                               [&offset, done](const RecordMetadata& sent, const Error& error) {
                                 offset = sent.offset;
                                 done(error);
                               });
      });
      if (offset < 0) throwError({ErrorCode::RequestTimedOut, "the broker did not report the record's offset"});
      if (offset < position_) refuse("has lost records: restart the registry and its clients");
    } catch (...) {
      dropProducer();  // also runs the callback
      throw;
    }
  });
  isInTransaction_ = true;
  return offset;
}

void Store::endTransaction(bool commits) try {
  isInTransaction_ = false;
  awaitDone([&](const DoneCallback& done) {
    commits ? producer_->commitTransactionAsync(done) : producer_->abortTransactionAsync(done);
  });
} catch (const KafkaException&) {
  dropProducer();  // the next read finds the outcome, or forces one
}

bool Store::append(std::string_view record) {
  const std::int64_t predecessor = lastApplied_;
  const TimePoint began = systemClock().now();
  for (int failures = 0; lastApplied_ == predecessor; backOff(failures++, timeSince(began))) {
    checkTime();
    const std::int64_t offset = send(record);
    try {
      readTo(offset);
    } catch (...) {
      dropProducer();
      throw;
    }
    endTransaction(lastApplied_ == predecessor);
    readTo(offset + 1);
    if (lastApplied_ == offset) return true;
  }
  return false;
}

}  // namespace klamm::registry

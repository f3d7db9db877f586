#include "registry/store.h"

#include <algorithm>
#include <cstdlib>
#include <future>
#include <memory>
#include <thread>
#include <utility>

#include "base/check.h"
#include "base/format.h"
#include "base/random.h"

namespace klamm::registry {
namespace {

constexpr Millis kStopCheckInterval{50};
/// A read that makes no progress for this long probably waits for the transaction of a dead writer.
constexpr Millis kStallLimit{1000};
/// Writing a whole history back takes longer than one change.
constexpr Millis kRestoreStallLimit{4000};
constexpr Millis kTopicCheckInterval{200};
constexpr Millis kReplicaTimeout{300};
/// Lets a client's own timeout come first, because it names the cause.
constexpr Millis kTimeoutGrace{500};

// store.h explains these.
constexpr Millis kOldRegistryWait{2000};
constexpr Millis kNewRegistryWait{5000};
constexpr Millis kPauseAfterReservation{3000};
constexpr Millis kMaxRecentReservationAge{60'000};
constexpr std::uint64_t kReservedIds = 1000;
constexpr std::uint64_t kMinRandomId = 1'000'000;
constexpr std::uint64_t kRandomIds = 1'000'000'000;
/// Fits in the producer's queue.
constexpr std::size_t kMaxUnacknowledgedBytes = 2'000'000;

constexpr std::string_view kAdvice =
    "Use another topic, or delete this one with klamm topics --delete (start a local cluster without --registry-port "
    "for that). Unless a running registry has the schemas, register them again";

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

std::future<Error> futureOf(const std::function<void(DoneCallback)>& start) {
  const auto result = std::make_shared<std::promise<Error>>();
  auto future = result->get_future();
  start([result](const Error& error) { result->set_value(error); });
  return future;
}

Millis timeSince(TimePoint start) { return std::chrono::ceil<Millis>(systemClock().now() - start); }

}  // namespace

Store::Store(const Config& config, std::string topic, History::Apply apply)
    : topic_(std::move(topic)), history_(std::move(apply)), config_(withDefaults(config)) {
  if (topic_ == "_schemas") refuse("belongs to Confluent's registry: use another topic");
  for (const auto& [key, value] : kClientSettings) config_.set(key, value);
  config_.set("transactional.id", topic_).set("linger.ms", 0).set("fetch.max.wait.ms", 100);
  // Fencing is routine, and responses report the failures.
  if (!config.hasLogger() && std::getenv("KLAMM_LOG") == nullptr) config_.setLogger(nullptr);
}

Store::~Store() {
  dropProducer();
  dropConsumer();
  admin_.close(Millis(0));
}

void Store::refuse(std::string_view problem) const {
  throwError({ErrorCode::IllegalState, formatted("the topic {} {}", topic_, problem)});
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

/// Like await(), but throws TopicChanged if the topic is deleted. The clients would wait for it until the deadline.
template <class Future>
auto Store::awaitWhileSameTopic(Future future) {
  TimePoint nextCheck = systemClock().now() + kTopicCheckInterval;
  while (future.wait_for(kStopCheckInterval) != std::future_status::ready) {
    checkTime(kTimeoutGrace);
    if (systemClock().now() < nextCheck) continue;
    requireSameTopic();
    nextCheck = systemClock().now() + kTopicCheckInterval;
  }
  return future.get();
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
      step();
      return;
    } catch (const KafkaException& failure) {
      if (!isTransient(failure.error()) || isStopped_ || systemClock().now() >= deadline_) throw;
      backOff(failures, isFenced(failure.error()) ? timeSince(began) : Millis(0));
    }
  }
}

// ---- The topic ----

void Store::open() {
  refresh(/*stopsAtOpenTransaction=*/false);
  if (history_.lacksChanges()) catchUp();  // otherwise the start does not wait for other registries
}

/// Tries each replication factor, because only the controller knows all brokers.
void Store::create() {
  NewTopic topic{.name = topic_,
                 .partitions = 1,
                 .replicationFactor = 3,
                 .configs = {std::begin(kTopicSettings), std::end(kTopicSettings)}};
  for (;; --topic.replicationFactor) {
    topic.configs["min.insync.replicas"] = std::to_string(topic.replicationFactor == 3 ? 2 : 1);
    try {
      await(admin_.createTopics({topic}, {.timeout = timeLeft()}).values.at(topic_));
      return;
    } catch (const TopicExistsException&) {
      return;
    } catch (const InvalidReplicationFactorException&) {
      if (topic.replicationFactor == 1) throw;
    }
  }
}

TopicDescription Store::describe() {
  return await(admin_.describeTopics({topic_}, {.timeout = timeLeft()}).values.at(topic_));
}

void Store::requireSameTopic() {
  retry([this] {
    try {
      if (describe().topicId == topicId_) return;
    } catch (const UnknownTopicOrPartitionException&) {
    }
    throw TopicChanged();
  });
}

void Store::rewind(std::int64_t start) {
  dropConsumer();
  history_.rewind();
  start_ = start;
  position_ = start;
  lastRead_ = -1;
  isInspected_ = false;
}

/// Runs after the first read of a topic. A client may have auto-created it after a deletion, with the broker's
/// defaults. The registry then corrects the settings, and ignores the other partitions.
void Store::inspect() {
  const bool isEmpty = lastRead_ < 0;
  hadEarlierTopic_ = isEmpty && (!history_.isEmpty() || wasEverWritten());
  if (isEmpty && !hadEarlierTopic_ && partitionCount_ != 1)
    refuse(formatted("has {} partitions, but must have one", partitionCount_));
  checkSettings(hadEarlierTopic_);
  isInspected_ = true;
}

/// Returns true if a registry has used a topic of this name before. Its transactional.id outlives a deleted topic.
bool Store::wasEverWritten() {
  const std::string stateTopic = "__transaction_state";
  try {  // asking for the coordinator would create this topic, and slow down the start in a new cluster
    await(admin_.describeTopics({stateTopic}, {.timeout = timeLeft()}).values.at(stateTopic));
  } catch (const UnknownTopicOrPartitionException&) {
    return false;
  } catch (const TopicAuthorizationException&) {
  }
  try {
    await(admin_.describeTransactions({topic_}, {.timeout = timeLeft()}).values.at(topic_));
    return true;
  } catch (const KafkaException& failure) {
    if (failure.error().retriable() || isStopped_) throw;
    return false;  // it does not exist, or the broker does not say
  }
}

void Store::checkSettings(bool mayCorrect) {
  const ConfigResource resource{.name = topic_};
  std::vector<AlterConfigOp> corrections;
  for (const ConfigEntry& entry :
       await(admin_.describeConfigs({resource}, {.timeout = timeLeft()}).values.at(resource))) {
    for (const auto& [key, value] : kTopicSettings) {
      if (entry.name != key || entry.value == value) continue;
      if (!mayCorrect)
        refuse(formatted("could lose schemas with {}={}: set it to {}", key, entry.value.value_or(""), value));
      corrections.push_back({key, value});
    }
  }
  if (!corrections.empty())
    await(admin_.incrementalAlterConfigs({{resource, corrections}}, {.timeout = timeLeft()}).values.at(resource));
}

// ---- Restoring ----

bool Store::needsRestoring() const { return !history_.isStored() || (hadEarlierTopic_ && lastRead_ < 0); }

/// Takes one step. The caller reads the topic again to see the result.
void Store::restore() {
  const TimePoint now = systemClock().now();
  if (!lossSeenAt_) lossSeenAt_ = now;
  const Millis wait = history_.isEmpty() ? kNewRegistryWait : kOldRegistryWait;
  if (isLastWriter_ && !history_.isEmpty() && !history_.lacksChanges()) {
    try {
      const SentOffsets offsets = sendOnce(history_.unstored(0));  // taking over would fence the real last writer
      commitUnlessOvertaken(offsets);
    } catch (const KafkaException& failure) {
      if (!isTransient(failure.error())) throw;
    }
  } else if (!history_.hasStoredBeginning() && now < *lossSeenAt_ + wait) {
    std::this_thread::sleep_for(kStopCheckInterval);
  } else if (history_.lacksChanges()) {
    refuse(formatted("has lost its records before offset {}, and no running registry has them. {}", start_, kAdvice));
  } else {
    const auto id = history_.isEmpty() ? kMinRandomId + systemRandom().below(kRandomIds)
                                       : static_cast<std::uint64_t>(history_.highestId()) + kReservedIds;
    const auto records = history_.unstored(static_cast<std::int32_t>(std::min<std::uint64_t>(id, INT32_MAX)));
    const SentOffsets offsets = send(records);
    if (!commitUnlessOvertaken(offsets)) backOff(0, timeSince(now));
  }
}

// ---- Reading ----

/// Reads the topic to its current end. Creates it if it is missing, and starts over if it was replaced or truncated.
void Store::refresh(bool stopsAtOpenTransaction) {
  KLAMM_CHECK(producer_ || (!isInTransaction_ && !isLastWriter_));  // both end with the producer
  const auto offsetOf = [this](OffsetSpec spec, bool readCommitted) {
    const ListOffsetsOptions options{.timeout = timeLeft(), .readCommitted = readCommitted};
    return awaitWhileSameTopic(admin_.listOffsets({{partition_, spec}}, options).values.at(partition_)).offset;
  };
  const TimePoint began = systemClock().now();
  retry([&] {
    TopicDescription topic;
    try {
      topic = describe();
    } catch (const UnknownTopicOrPartitionException&) {
      create();  // changes nothing if only the broker's metadata is old
      throw;
    }
    if (topicId_ != topic.topicId) {
      topicId_ = topic.topicId;
      rewind(0);
    }
    partitionCount_ = topic.partitions.size();
    if (partitionCount_ == 0) refuse("has no partitions");
    replicas_ = topic.partitions[0].replicas;
    try {
      if (const std::int64_t start = offsetOf(OffsetSpec::earliest(), false); start > start_) rewind(start);
      // Requests need the high watermark. The last stable offset can be below a record that is being committed.
      const std::int64_t end = offsetOf(OffsetSpec::latest(), stopsAtOpenTransaction);
      if (!stopsAtOpenTransaction)
        readTo(end);
      else if (position_ < end && !readUntilStall(end, kStallLimit))
        dropConsumer();
      requireSameTopic();
    } catch (const TopicChanged&) {
      throwError({ErrorCode::UnknownTopicOrPartition, "the topic " + topic_ + " was deleted or has lost records"});
    }
    if (!isInspected_) inspect();
  });
  if (needsRestoring()) return;
  lossSeenAt_.reset();
  if (pausedUntil_ && began >= *pausedUntil_ && !stopsAtOpenTransaction) pausedUntil_.reset();
}

void Store::catchUp() {
  refresh(/*stopsAtOpenTransaction=*/false);
  while (needsRestoring() || pausedUntil_) {
    checkTime();
    try {
      if (needsRestoring())
        restore();
      else
        std::this_thread::sleep_for(kStopCheckInterval);
    } catch (const TopicChanged&) {
    }
    refresh(/*stopsAtOpenTransaction=*/false);
  }
}

void Store::watch() {
  refresh(/*stopsAtOpenTransaction=*/true);
  if (needsRestoring() || pausedUntil_) catchUp();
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
  while (replicas_.size() > 1 && !std::ranges::all_of(replicas_, hasNoMore)) {
    try {
      const std::string probe;
      const std::int64_t end = send({&probe, 1}).first;  // only the real leader can acknowledge a record
      endTransaction(/*commits=*/false);
      readTo(end);
      requireSameTopic();
      return;
    } catch (const TopicChanged&) {
      catchUp();
    }
  }
}

/// Reads up to `end`. The open transaction of a dead writer would block this, so after a stall it fences that writer.
void Store::readTo(std::int64_t end) {
  Millis limit = needsRestoring() || pausedUntil_ ? kRestoreStallLimit : kStallLimit;
  retry([&] {
    for (; position_ < end && !readUntilStall(end, limit); limit *= 2) {
      dropConsumer();  // it may be reading from a replaced leader
      requireSameTopic();
      if (!isInTransaction_) takeOver();
    }
  });
}

/// Applies no record at or after `end`. Returns false if the position stands still for `limit`.
bool Store::readUntilStall(std::int64_t end, Millis limit) try {
  if (!consumer_) {
    consumer_.emplace(config_);
    consumer_->assign({partition_});
  }
  consumer_->seek(partition_, position_);
  consumer_->resume({partition_});
  for (TimePoint progress = systemClock().now(), checked = progress; position_ < end;) {
    checkTime();
    if (systemClock().now() > progress + limit) return false;
    if (systemClock().now() > std::max(progress, checked) + kTopicCheckInterval) {
      requireSameTopic();
      checked = systemClock().now();
    }
    const std::int64_t before = position_;
    const auto records = consumer_->poll(kStopCheckInterval);
    for (const auto& record : records) {
      if (record.offset >= end) break;
      readRecord(record);
      position_ = record.offset + 1;
    }
    for (const auto& [partition, next] : records.nextOffsets()) position_ = std::min(next.offset, end);
    if (position_ != before) progress = systemClock().now();
  }
  consumer_->pause({partition_});
  return true;
} catch (const KafkaException& failure) {
  dropConsumer();
  const ErrorCode code = failure.error().code();
  if (code != ErrorCode::OffsetOutOfRange && code != ErrorCode::NoOffsetForPartition) throw;
  rewind(0);
  throw TopicChanged();
}

void Store::readRecord(const ConsumerRecord<std::string_view, std::string_view>& record) {
  const std::int32_t highestId = history_.highestId();
  const std::int32_t reservation = history_.storedReservation();
  if (const Status read = history_.read(record.value.value_or("")); !read) {
    if (read.error().code() == ErrorCode::InconsistentTopicId)
      refuse("was replaced, and has other changes than this registry knows: restart the registry and its clients");
    refuse(formatted("has a record at offset {} that the registry cannot use: {}. {}", record.offset,
                     read.error().context(), kAdvice));
  }
  lastRead_ = record.offset;
  if (history_.storedReservation() == reservation) return;
  // A registry that starts long afterwards need not wait.
  const bool isRecent = record.timestamp > systemClock().wallMillis() - kMaxRecentReservationAge.count();
  if (history_.highestId() > highestId && isRecent) pausedUntil_ = systemClock().now() + kPauseAfterReservation;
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
  isLastWriter_ = false;
}

/// Fences all other writers, and ends their transactions.
void Store::takeOver() try {
  dropProducer();
  const auto start = [this](DoneCallback done) {
    producer_.emplace(config_);
    producer_->initTransactionsAsync(std::move(done));
  };
  throwIfError(await(futureOf(start)));
} catch (const KafkaException&) {
  dropProducer();
  throw;
}

/// Sends records in a new transaction, which stays open.
Store::SentOffsets Store::send(std::span<const std::string> records) {
  SentOffsets offsets;
  retry([&] {
    if (!producer_) takeOver();
    offsets = sendOnce(records);
  });
  return offsets;
}

Store::SentOffsets Store::sendOnce(std::span<const std::string> records) {
  std::int64_t first = -1;
  const auto last = std::make_shared<std::atomic<std::int64_t>>(-1);
  try {
    producer_->beginTransaction();
    std::size_t unacknowledgedBytes = 0;
    for (const std::string& record : records) {
      auto result = futureOf([&](const DoneCallback& done) {
        producer_->sendOrQueue({.topic = topic_, .partition = 0, .value = record},
                               [last, done](const RecordMetadata& sent, const Error& error) {
                                 *last = sent.offset;
                                 done(error);
                               });
      });
      unacknowledgedBytes += record.size();
      if (first >= 0 && &record != &records.back() && unacknowledgedBytes < kMaxUnacknowledgedBytes) continue;
      throwIfError(awaitWhileSameTopic(std::move(result)));  // if an earlier record has failed, the commit fails
      if (*last < 0) throwError({ErrorCode::RequestTimedOut, "the broker did not report the record's offset"});
      if (first < 0) first = *last;
      unacknowledgedBytes = 0;
    }
    if (first < position_) {
      rewind(0);
      throw TopicChanged();
    }
  } catch (const TopicChanged&) {
    abandonTransaction();
    throw;
  } catch (const KafkaException& failure) {
    if (failure.error().abortable() && !isFenced(failure.error()))
      abandonTransaction();
    else
      dropProducer();
    throw;
  } catch (...) {
    dropProducer();
    throw;
  }
  isInTransaction_ = true;
  return {first, last->load()};
}

void Store::endTransaction(bool commits) try {
  isInTransaction_ = false;
  throwIfError(await(futureOf([&](const DoneCallback& done) {
    if (commits)
      producer_->commitTransactionAsync(done);
    else
      producer_->abortTransactionAsync(done);
  })));
} catch (const KafkaException&) {
  dropProducer();  // the next read finds the outcome, or forces one
}

/// Gives up the open transaction. The last writer aborts it and tries to keep its producer: as long as that producer is
/// not fenced, no other registry can have written.
void Store::abandonTransaction() try {
  if (!isLastWriter_) {
    dropProducer();
    return;
  }
  isInTransaction_ = false;
  auto aborted = futureOf([this](const DoneCallback& done) { producer_->abortTransactionAsync(done); });
  const TimePoint end = systemClock().now() + kRestoreStallLimit;
  while (aborted.wait_for(kStopCheckInterval) != std::future_status::ready) {
    checkTime();
    if (systemClock().now() > end) {
      dropProducer();
      return;
    }
    create();  // the abort waits for records that wait for the topic
  }
  throwIfError(aborted.get());
} catch (const KafkaException&) {
  dropProducer();
}

/// Commits the open transaction if no other writer's record has come before it, and otherwise aborts it. Then reads
/// past it, and returns true if it was committed. `change` is its record, or null if it restores the topic.
bool Store::commitUnlessOvertaken(SentOffsets offsets, const std::string* change) {
  const std::int64_t predecessor = lastRead_;
  const bool wasLastWriter = isLastWriter_;
  KLAMM_CHECK(isInTransaction_);
  bool commits = false;
  try {
    readTo(offsets.first);
    requireSameTopic();
    isLastWriter_ = true;  // until this producer is dropped
    commits = lastRead_ == predecessor;
    endTransaction(commits);
    readTo(offsets.last + 1);
  } catch (const TopicChanged&) {
    if (isInTransaction_)
      abandonTransaction();
    else if (change == nullptr)
      isLastWriter_ = isLastWriter_ && wasLastWriter;
    else if (isLastWriter_ && commits)  // another registry may have read it, so the last writer must know it too
      isLastWriter_ = history_.read(*change).has_value();
    else
      isLastWriter_ = false;
    rewind(0);
    throw;
  } catch (...) {
    dropProducer();
    throw;
  }
  if (needsRestoring()) isLastWriter_ = false;
  return lastRead_ == offsets.last;
}

bool Store::append(const std::string& record) {
  const std::int64_t predecessor = lastRead_;
  const std::size_t place = history_.changeCount();
  const TimePoint began = systemClock().now();
  try {
    for (int failures = 0; lastRead_ == predecessor; ++failures) {
      checkTime();
      const SentOffsets offsets = send({&record, 1});
      if (commitUnlessOvertaken(offsets, &record)) return history_.hasChangeAt(place, record);
      backOff(failures, timeSince(began));
    }
    if (pausedUntil_) catchUp();
    return false;
  } catch (const TopicChanged&) {
    catchUp();  // another registry may have read the record, and writes it back
    return history_.hasChangeAt(place, record);
  }
}

}  // namespace klamm::registry

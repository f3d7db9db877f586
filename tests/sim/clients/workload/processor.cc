#include "sim/clients/workload/processor.h"

#include <algorithm>
#include <stdexcept>
#include <vector>

#include "processing/error_headers.h"
#include "record/batch.h"
#include "sim/clients/workload/clients.h"

namespace klamm::sim {

ProcessingHistory::ProcessingHistory(Context& context) : context_(context) {
  if (!context.plan.hasProcessors) return;
  context.cluster.createTopic(kDeadLetterTopic, 1);
  context.cluster.onCommit = [this](const ObservedCommit& commit) { checkCommit(commit); };
}

Ordering ProcessingHistory::ordering() const {
  return Draw(context_.plan.seed).oneOf({Ordering::Key, Ordering::Key, Ordering::Partition, Ordering::None});
}

bool ProcessingHistory::isStrict() const { return Draw(context_.plan.seed + 1).onceIn(2); }

bool ProcessingHistory::isOutage() const {
  Draw draw(context_.plan.seed + 2);
  const Millis from = draw.time(0, 5000);
  const Millis length = draw.onceIn(3) ? Millis(0) : draw.time(0, kLongestOutage.count());
  return context_.world.sinceStart() >= from && context_.world.sinceStart() < from + length;
}

std::string ProcessingHistory::laneOf(std::int32_t partition, const std::string& key) const {
  const Ordering by = ordering();
  if (by == Ordering::Key) return key;
  if (by == Ordering::Partition) return std::to_string(partition);
  return "";
}

void ProcessingHistory::readBatch(const std::string& topic, std::int32_t partition, const Buffer& batch) {
  std::vector<Stored>& log = logs_[{topic, partition}];
  auto reader = record::RecordBatchView::parse(batch)->records(std::size_t{64} << 20);
  for (record::RecordView record; reader->next(record);) {
    Position origin{partition, std::ssize(log)};
    if (topic != Context::kTopic) {
      const processing::ErrorHeaders headers =
          processing::readDeadLetterHeaders({record.headers.size(), record.headers.encoded()});
      origin = {headers.partition.value_or(-1), headers.offset.value_or(-1)};
      auto& forwarded = topic == kRetryTopic ? retried_ : deadLettered_;
      const bool isGood = !isInvalid(origin.second) && !alwaysFails(origin.second);
      if (forwarded.insert(origin).second && isGood && isStrict()) --allowedGoodDeadLetters_;
      if (allowedGoodDeadLetters_ < 0)
        context_.reportViolation("a good record becomes a dead letter", formatted("offset {}", origin.second));
    }
    log.push_back({origin, laneOf(partition, std::string(asText(record.key.value_or(BytesView()))))});
  }
}

void ProcessingHistory::readLogs() {
  for (const auto& [name, topic] : context_.cluster.image().topics) {
    for (std::int32_t index = 0; index < std::ssize(topic.partitions); ++index) {
      const PartitionLog& log = *topic.partitions[static_cast<std::size_t>(index)].log;
      std::size_t& read = batchesRead_[{name, index}];
      for (; read < log.batches().size() && log.batches()[read].header.nextOffset() <= log.highWatermark(); ++read)
        readBatch(name, index, log.batches()[read].bytes);
    }
  }
}

bool ProcessingHistory::isFinished(Position position) const {
  return handled_.contains(position) || deadLettered_.contains(position);
}

void ProcessingHistory::checkOrder(Position position, const std::set<Position>& before) {
  readLogs();
  const std::vector<Stored>& log = logs_[{Context::kTopic, position.first}];
  auto at = static_cast<std::size_t>(position.second);
  const std::string& lane = log.at(at).lane;
  while (!lane.empty() && at > 0) {
    --at;
    if (log[at].lane != lane) continue;
    if (!isFinished(log[at].origin) && !before.contains(log[at].origin))
      context_.reportViolation("a record passes an earlier one of its key", formatted("offset {}", position.second));
    return;
  }
}

void ProcessingHistory::checkCommit(const ObservedCommit& commit) {
  readLogs();
  const TopicPartition partition{context_.cluster.image().topic(commit.topic)->name, commit.partition};
  for (std::int64_t& checked = committed_[partition]; checked < commit.offset; ++checked) {
    const Position origin = logs_[partition].at(static_cast<std::size_t>(checked)).origin;
    if (!isFinished(origin) && (partition.topic == kRetryTopic || !retried_.contains(origin)))
      context_.reportViolation("a commit passes unfinished work", formatted("{}@{}", partition.toString(), checked));
  }
}

bool ProcessingHistory::isComplete() {
  readLogs();
  return std::all_of(logs_.begin(), logs_.end(), [this](const auto& log) {
    // The group may not know added partitions yet.
    if (log.first.topic == kDeadLetterTopic || log.first.partition >= context_.plan.partitions) return true;
    return committed_[log.first] == std::ssize(log.second);  // checkCommit() has seen each of these records
  });
}

bool Processor::isDone() {
  if (context_.activeWriters > 0) return context_.isOver();
  if (history_.isComplete()) return true;
  if (context_.world.sinceStart() > context_.writtenAt + std::chrono::minutes(5))
    context_.reportViolation("a record is neither handled nor dead-lettered", app_.name);
  return context_.isOver();
}

void Processor::run() {
  context_.world.sleep(app_.begins);
  while (!isDone()) runOnce();
}

ParallelOptions<std::string, std::string> Processor::options() {
  concurrency_ = draw_.oneOf({1, 3, 8});
  ParallelOptions<std::string, std::string> options{.ordering = history_.ordering(), .concurrency = concurrency_};
  options.maxBufferedBytes = draw_.oneOf({5'000, 50'000, 5'000'000});
  options.maxUncommittedRecords = draw_.oneOf({3, 30, 100'000});
  // Only a consumer that keeps up with a long link adds connections.
  if (context_.plan.distance.isLong()) {
    options.maxBufferedBytes = draw_.oneOf({1'000'000, 20'000'000});
    options.maxUncommittedRecords = 100'000;
  }
  options.retry = {.attempts = 5, .backoff = draw_.time(0, 30), .maxBackoff = Millis(100)};
  if (!history_.isStrict()) {
    options.retry.attempts = draw_.between(1, 3);
    options.retry.outagePause = Millis(draw_.oneOf({0, 100, 300'000}));
    if (options.ordering == Ordering::None) options.retryTopics = {Millis(200)};
  }
  options.deadLetterTopic = ProcessingHistory::kDeadLetterTopic;
  options.delay = Millis(draw_.oneOf({0, 0, 50}));
  options.drainTimeout = Millis(draw_.oneOf({0, 50, 10'000}));
  return options;
}

/// Pauses the consumer now and then, and stops it.
void Processor::control(Consumer& consumer, const bool& hasEnded) {
  while (!hasEnded && !isDone() && (context_.activeWriters == 0 || !draw_.onceIn(30))) {
    if (draw_.onceIn(20)) consumer.pause();
    context_.world.sleep(Millis(100));
    consumer.resume();
  }
  consumer.stop();
}

void Processor::runOnce() {
  World& world = context_.world;
  Config config = configOf(context_, app_);
  config.set("group.id", ProcessingHistory::kGroup).set("auto.offset.reset", "earliest");
  Consumer consumer(config, options());
  bool hasEnded = false;
  hasMetOutage_ = false;
  limits_ = {.maxRecords = draw_.oneOf({1, 1, 5, 100}), .maxWait = Millis(draw_.oneOf({0, 20}))};
  const World::ThreadId stopper = world.start("stopper", [&] { control(consumer, hasEnded); });
  try {
    if (limits_.maxRecords == 1)
      consumer.run({Context::kTopic},
                   [this](const auto& record, klamm::Attempt& attempt) { handle({&record, 1}, attempt); });
    else
      consumer.runBatches({Context::kTopic}, limits_,
                          [this](auto records, klamm::Attempt& attempt) { handle(records, attempt); });
  } catch (const std::exception& error) {
    // An injected refusal of a forwarded record must end the run. The next one continues at that record.
    const bool isRefused =
        context_.plan.has(FaultKind::Errors) && dynamic_cast<const RecordProcessingException*>(&error) != nullptr;
    if (!isRefused) context_.reportViolation("a processor fails", error.what());
  }
  hasEnded = true;
  world.join(stopper);
  while (running_ > 0) world.sleep(Millis(100));  // deferred attempts outlive run()
}

std::set<std::string> Processor::check(std::span<const Consumer::Record> records) {
  if (running_ >= concurrency_) context_.reportViolation("too many handlers run", app_.name);
  if (records.empty() || std::ssize(records) > limits_.maxRecords)
    context_.reportViolation("a batch has the wrong size", app_.name);
  std::set<ProcessingHistory::Position> before;
  std::set<std::string> lanes;
  for (const Consumer::Record& record : records) {
    history_.checkOrder({record.partition, record.offset}, before);
    before.emplace(record.partition, record.offset);
    const std::string lane = history_.laneOf(record.partition, record.key.value_or(""));
    if (runningLanes_.contains(lane)) context_.reportViolation("a key runs twice at once", app_.name);
    if (!lane.empty()) lanes.insert(lane);
  }
  return lanes;
}

bool Processor::meetsOutage() {
  if (!history_.isOutage()) return false;
  if (!std::exchange(hasMetOutage_, true)) history_.allowGivingUp();
  return true;
}

void Processor::handle(std::span<const Consumer::Record> records, klamm::Attempt& attempt) {
  const std::set<std::string> lanes = check(records);
  // Many records that always fail would otherwise take hours once the writers have ended.
  const bool hasBad = std::ranges::any_of(records, ProcessingHistory::alwaysFails, &Consumer::Record::offset);
  if (std::ranges::any_of(records, ProcessingHistory::isInvalid, &Consumer::Record::offset) ||
      (hasBad && attempt.number() > 20)) {
    attempt.reject("invalid");
    return;
  }
  if (draw_.onceIn(30)) {
    attempt.postpone(draw_.time(0, 100));
    return;
  }

  std::vector<ProcessingHistory::Position> positions;
  for (const Consumer::Record& record : records) positions.emplace_back(record.partition, record.offset);
  const bool mustFail = hasBad || (!history_.isStrict() && draw_.onceIn(10));
  const Millis time = draw_.time(0, context_.activeWriters > 0 && draw_.onceIn(20) ? 2000 : 5);
  ++running_;
  runningLanes_.insert_range(lanes);
  const auto succeeds = [=, this, stop = attempt.stopToken()] {
    context_.world.sleep(time);
    --running_;
    for (const std::string& lane : lanes) runningLanes_.erase(lane);
    if (meetsOutage() || mustFail) return false;
    for (const ProcessingHistory::Position& position : positions) {
      if (!stop.stop_requested()) history_.handled(position);  // a stopped handler returns without its work
    }
    return true;
  };
  if (draw_.onceIn(5)) {
    context_.world.start("deferred", [succeeds, handle = attempt.defer()] {
      if (succeeds())
        handle.succeed();
      else
        handle.fail("down");
    });
    return;
  }
  if (!succeeds()) throw std::runtime_error("down");
}

}  // namespace klamm::sim

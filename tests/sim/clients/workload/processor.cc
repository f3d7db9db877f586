#include "sim/clients/workload/processor.h"

#include <stdexcept>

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
      forwarded.insert(origin);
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

void ProcessingHistory::checkOrder(Position position) {
  readLogs();
  const std::vector<Stored>& log = logs_[{Context::kTopic, position.first}];
  auto at = static_cast<std::size_t>(position.second);
  const std::string& lane = log.at(at).lane;
  while (!lane.empty() && at > 0) {
    --at;
    if (log[at].lane != lane) continue;
    if (!isFinished(log[at].origin))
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
  options.retry = {.attempts = draw_.between(1, 3), .backoff = draw_.time(0, 30)};
  if (options.ordering == Ordering::None) options.retryTopics = {Millis(200)};
  options.deadLetterTopic = ProcessingHistory::kDeadLetterTopic;
  options.delay = Millis(draw_.oneOf({0, 0, 50}));
  options.drainTimeout = Millis(draw_.oneOf({0, 50, 10'000}));
  return options;
}

void Processor::runOnce() {
  World& world = context_.world;
  Config config = configOf(context_, app_);
  config.set("group.id", ProcessingHistory::kGroup).set("auto.offset.reset", "earliest");
  Consumer consumer(config, options());
  bool hasEnded = false;
  const World::ThreadId stopper = world.start("stopper", [&] {
    while (!hasEnded && !isDone() && (context_.activeWriters == 0 || !draw_.onceIn(30))) world.sleep(Millis(100));
    consumer.stop();
  });
  try {
    consumer.run({Context::kTopic}, [this](const auto& record, klamm::Attempt& attempt) { handle(record, attempt); });
  } catch (const std::exception& error) {
    // An injected refusal of a forwarded record must end the run. The next one continues at that record.
    const bool isRefused =
        context_.plan.has(FaultKind::Errors) && dynamic_cast<const RecordProcessingException*>(&error) != nullptr;
    if (!isRefused) context_.reportViolation("a processor fails", error.what());
  }
  hasEnded = true;
  world.join(stopper);
  while (!running_.empty()) world.sleep(Millis(100));  // deferred attempts outlive run()
}

void Processor::handle(const Consumer::Record& record, klamm::Attempt& attempt) {
  const ProcessingHistory::Position position{record.partition, record.offset};
  const std::string lane = history_.laneOf(record.partition, record.key.value_or(""));
  history_.checkOrder(position);
  if (!lane.empty() && running_.contains(lane)) context_.reportViolation("a key runs twice at once", app_.name);
  if (std::ssize(running_) >= concurrency_) context_.reportViolation("too many handlers run", app_.name);
  if (record.offset % 37 == 5) {
    attempt.reject("invalid");
    return;
  }
  const bool fails = record.offset % 23 == 7 || draw_.onceIn(10);
  const Millis time = draw_.time(0, context_.activeWriters > 0 && draw_.onceIn(20) ? 2000 : 5);
  const auto work = [=, this, entry = running_.insert(lane), stop = attempt.stopToken()] {
    context_.world.sleep(time);
    running_.erase(entry);
    if (!fails && !stop.stop_requested()) history_.handled(position);  // a stopped handler returns without its work
  };
  if (draw_.onceIn(5)) {
    context_.world.start("deferred", [work, fails, handle = attempt.defer()] {
      work();
      if (fails) {
        handle.fail("down");
        return;
      }
      handle.succeed();
    });
    return;
  }
  work();
  if (fails) throw std::runtime_error("down");
}

}  // namespace klamm::sim

#include "sim/clients/workload/reader.h"

#include <utility>

#include "sim/clients/workload/budgets.h"
#include "sim/clients/workload/clients.h"
#include "sim/clients/workload/node_faults.h"

namespace klamm::sim {
namespace {

/// The most that a record takes in a batch besides its value, including the batch's header.
constexpr std::size_t kMaxOverhead = 100;

}  // namespace

void Reader::run() {
  context_.world.sleep(app_.begins);
  Config config = configOf(context_, app_);
  config.set("auto.offset.reset", "earliest").set("enable.auto.commit", "false");
  LoopConsumer loop(context_, app_, config);
  Consumer& consumer = *loop;
  TopicPartitions partitions;
  for (std::int32_t i = 0; i < context_.plan.partitions; ++i) partitions.push_back({Context::kTopic, i});
  consumer.assign(partitions);
  Wakeups wakeups(context_.world, [&consumer] { consumer.wakeup(); });
  const Millis drain = kDrain + context_.plan.backlogTime();  // a late seek may repeat all of it
  while (!context_.isOver() && (context_.activeWriters > 0 || unreadPartition() >= 0)) {
    toleratingRefusals(context_, [&] { pollOnce(loop, wakeups); });
    if (context_.activeWriters > 0) {
      maybeSleepSeekOrPause(consumer);
    } else if (!paused_.empty()) {
      pauseOrResume(consumer, *paused_.begin());
    } else if (context_.world.sinceStart() > std::max(context_.writtenAt, healthyAt_) + drain &&
               unreadPartition() >= 0) {
      reportLag();
      return;
    }
  }
  context_.within(app_.time("request.timeout.ms"), app_.name, "close()", [&] { loop.close(CloseOptions().timeout); });
}

void Reader::pollOnce(LoopConsumer& loop, Wakeups& wakeups) {
  Millis timeout(random_->below(10) == 0 ? 0 : random_->below(500));
  if (context_.activeWriters > 0 && random_->below(50) == 0) wakeups.in(Millis(random_->below(200)));
  if (!loop.awaitPoll(timeout)) return;
  context_.within(timeout, app_.name, "poll()", [&] {
    try {
      for (const auto& record : (*loop).poll(timeout)) take(record);
    } catch (const WakeupException&) {
      context_.world.trace().logEvent("{} is woken", app_.name);
    }
  });
}

void Reader::take(const ConsumerRecord<std::string, std::string>& record) {
  std::int64_t& next = next_[record.partition];
  if (record.offset != next && !context_.plan.has(FaultKind::Recreate))
    context_.reportViolation(
        "a consumer skips or repeats records",
        formatted("{}: offset {} of partition {} instead of {}", app_.name, record.offset, record.partition, next));
  if (paused_.contains(record.partition))
    context_.reportViolation("a consumer returns records of a paused partition",
                             formatted("{}: partition {}", app_.name, record.partition));
  next = record.offset + 1;
  std::int64_t& furthest = context_.history.furthest[app_.name][record.partition];
  furthest = std::max(furthest, next);
  context_.history.takenBytes[app_.name] += record.value->size() + kMaxOverhead;
  context_.history.returned.push_back({.app = &app_,
                                       .partition = record.partition,
                                       .offset = record.offset,
                                       .sent = context_.history.find(*record.value)});
}

// ---- what else applications do --------------------------------------------------------------------------------------

void Reader::maybeSleepSeekOrPause(Consumer& consumer) {
  const auto partition =
      static_cast<std::int32_t>(random_->below(static_cast<std::uint64_t>(context_.plan.partitions)));
  if (!next_.empty() && std::exchange(owesNap_, false)) context_.world.sleep(kNap);
  if (random_->below(30) == 0) context_.world.sleep(Millis(random_->below(300)));
  if (random_->below(40) == 0) seekBack(consumer, partition);
  if (random_->below(40) == 0) pauseOrResume(consumer, partition);
}

void Reader::announceJump() {
  context_.history.takenBytes[app_.name] += kDefaultFetchMaxBytes;
  if (context_.lanes) context_.lanes->onJump(app_.name);
}

void Reader::seekBack(Consumer& consumer, std::int32_t partition) {
  std::int64_t& next = next_[partition];
  next = static_cast<std::int64_t>(random_->below(static_cast<std::uint64_t>(next) + 1));
  context_.world.trace().logEvent("{} seeks to offset {} of partition {}", app_.name, next, partition);
  announceJump();
  consumer.seek({Context::kTopic, partition}, next);
}

void Reader::pauseOrResume(Consumer& consumer, std::int32_t partition) {
  const TopicPartitions selected = {{Context::kTopic, partition}};
  if (!paused_.contains(partition)) {
    paused_.insert(partition);
    announceJump();
    consumer.pause(selected);
    return;
  }
  paused_.erase(partition);
  consumer.resume(selected);
  // Its leader may have died during the pause.
  if (context_.plan.hasSilentDeath())
    healthyAt_ = std::max(healthyAt_, context_.world.sinceStart() + context_.plan.recovery());
}

void Reader::reportLag() {
  const std::int32_t partition = unreadPartition();
  const auto& log =
      *context_.cluster.image().topic(Context::kTopic)->partitions[static_cast<std::size_t>(partition)].log;
  context_.reportViolation("a partition is not read on a healthy cluster",
                           formatted("{}: partition {} from offset {}, its high watermark is {}", app_.name, partition,
                                     next_[partition], log.highWatermark()));
}

std::int32_t Reader::unreadPartition() const {
  const Topic* topic = context_.cluster.image().topic(Context::kTopic);
  for (std::int32_t i = 0; i < context_.plan.partitions; ++i) {
    const auto at = next_.find(i);
    const std::int64_t end = topic->partitions[static_cast<std::size_t>(i)].log->highWatermark();
    // An empty log gives no sign that the topic was recreated.
    if (end != 0 && end != (at == next_.end() ? 0 : at->second)) return i;
  }
  return -1;
}

}  // namespace klamm::sim

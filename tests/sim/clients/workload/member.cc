#include "sim/clients/workload/member.h"

#include <algorithm>
#include <utility>

#include "sim/clients/workload/clients.h"

namespace klamm::sim {
namespace {

std::string listOf(const TopicPartitions& partitions) {
  std::string list;
  for (const TopicPartition& topicPartition : partitions)
    list += formatted("{}{}", list.empty() ? "" : ", ", topicPartition.partition);
  return list.empty() ? "none" : list;
}

}  // namespace

void Member::run() {
  context_.world.sleep(app_.begins);
  while (!context_.isOver() && !isDone()) {
    Config config = configOf(context_, app_);
    config.set("group.id", kGroup).set("auto.offset.reset", "earliest");
    LoopConsumer loop(context_, app_, config);
    Consumer& consumer = *loop;
    loop_ = &loop;
    isClosing_ = false;
    consumer.subscribe({Context::kTopic}, std::shared_ptr<RebalanceListener>(std::shared_ptr<void>(), this));
    lastPolled_ = context_.world.now();
    Wakeups wakeups(context_.world, [&consumer] { consumer.wakeup(); });
    pollLoop(consumer, wakeups);
    isClosing_ = true;
    if (loop.isOnLoop()) mustLose_ = false;  // its last poll did not wait for the verdict on its silence
    if (context_.isOver()) return;
    notePause();
    context_.within(app_.time("request.timeout.ms"), app_.name, "close()",
                    [&] { loop.close(app_.time("request.timeout.ms")); });
    if (!owned_.empty()) {
      context_.reportViolation("close() does not take the partitions away", app_.name);
      return;
    }
    if (pendingCommits_ != 0) {
      context_.reportViolation("a commit's callback does not run once", app_.name);
      return;
    }
  }
}

bool Member::isDone() const { return context_.activeWriters == 0 && unreadPartition() < 0; }

std::int32_t Member::unreadPartition() const {
  for (const std::int32_t partition : owned_) {
    if (group_.hasUnread(partition)) return partition;
  }
  return group_.unreadPartition();
}

bool Member::isFaultFree() const { return context_.world.sinceStart() > context_.faultFreeAt; }

void Member::pollLoop(Consumer& consumer, Wakeups& wakeups) {
  while (!context_.isOver() && !isDone()) {
    if (context_.activeWriters > 0 && random_->below(50) == 0) wakeups.in(Millis(random_->below(200)));
    try {
      if (std::exchange(wasWoken_, false)) commit(consumer);  // like an application that is shutting down
      pollOnce(consumer);
      if (std::exchange(isStopping_, false)) return;
      if (random_->below(4) == 0) {
        if (!isFaultFree() && random_->below(4) == 0)
          wakeups.in(Millis(random_->below(20)));  // in the middle of a commitSync()
        commit(consumer);
      }
    } catch (const WakeupException&) {
      context_.world.trace().logEvent("{} is woken", app_.name);
      notePause();
      lastPolled_ = context_.world.now();
      wasWoken_ = true;
    }
    const bool isLast = context_.activeWriters == 0;
    if (isLast && context_.world.sinceStart() > context_.writtenAt + context_.plan.groupRecovery() &&
        unreadPartition() >= 0) {
      context_.reportViolation("a group does not read a partition on a healthy cluster",
                               formatted("partition {}", unreadPartition()));
      return;
    }
    if (isLast) continue;
    if (random_->below(20) == 0) context_.world.sleep(Millis(random_->below(300)));
    if (random_->below(100) == 0)
      context_.world.sleep(app_.time("max.poll.interval.ms") + Millis(random_->below(1000)));
    if (random_->below(100) == 0) suspend();
    if (random_->below(200) == 0) return;
  }
}

void Member::suspend() {
  const Millis time = app_.time("max.poll.interval.ms") + Context::kSlack + Millis(random_->below(1000));
  if (context_.world.sinceStart() + time > context_.faultFreeAt) return;
  context_.world.trace().logEvent("the clients' computer sleeps for {} ms", time.count());
  context_.world.suspend(time);
}

// ---- records --------------------------------------------------------------------------------------------------------

bool Member::wasSilent() const {
  return context_.world.now() - lastPolled_ > app_.time("max.poll.interval.ms") + Context::kSlack;
}

void Member::notePause() { longestPause_ = std::max(longestPause_, context_.world.now() - lastPolled_); }

void Member::pollOnce(Consumer& consumer) {
  Millis timeout(random_->below(10) == 0 ? 0 : random_->below(500));
  if (!loop_->awaitPoll(timeout)) return;
  mustLose_ = !owned_.empty() && wasSilent();
  notePause();
  context_.within(timeout, app_.name, "poll()", [&] {
    for (const auto& record : consumer.poll(timeout)) {
      // Only a close may follow a break before the work, because the next poll would finish the record in hand.
      isStopping_ = leavesLoop(/*oneIn=*/300);
      if (isStopping_) break;
      take(record);
      if (leavesLoop(/*oneIn=*/30)) break;
    }
  });
  lastPolled_ = context_.world.now();
}

/// With manual commits, a loop that ends early would skip the rest of its poll.
bool Member::leavesLoop(std::uint64_t oneIn) {
  return app_.has("enable.auto.commit", "true") && context_.activeWriters > 0 && random_->below(oneIn) == 0;
}

void Member::take(const ConsumerRecord<std::string, std::string>& record) {
  const auto where = [&] {
    return formatted("{}: offset {} of partition {}", app_.name, record.offset, record.partition);
  };
  if (mustLose_) {
    context_.reportViolation("a member returns records though it was silent for too long", where());
    return;
  }
  if (!owned_.contains(record.partition)) {
    context_.reportViolation("a member returns records that are not its own", where());
    return;
  }
  const auto next = next_.find(record.partition);
  const bool isFirst = next == next_.end();
  if (context_.plan.has(FaultKind::Recreate)) next_[record.partition] = record.offset;  // offsets restart at 0
  if (!isFirst && next->second != record.offset) {
    context_.reportViolation("a member skips or repeats records", where());
    return;
  }
  next_[record.partition] = record.offset + 1;
  group_.read(app_.name, record.partition, record.offset, isFirst);
  context_.history.returned.push_back({.app = &app_,
                                       .partition = record.partition,
                                       .offset = record.offset,
                                       .sent = context_.history.find(*record.value)});
}

// ---- commits --------------------------------------------------------------------------------------------------------

Member::Commit Member::beginCommit(Consumer& consumer) {
  OffsetMap offsets;
  std::map<std::int32_t, std::uint64_t> calls;
  const std::int32_t generation = consumer.groupMetadata().generationId;
  for (const auto& [partition, next] : next_) {
    calls[partition] = group_.beginCommit(partition, next, generation);
    offsets[{Context::kTopic, partition}] = {.offset = next, .metadata = std::to_string(calls[partition])};
  }
  return {std::move(offsets), [this, calls = std::move(calls)] {
            for (const auto& [partition, number] : calls) group_.commitSucceeded(partition, number);
          }};
}

void Member::commit(Consumer& consumer) {
  if (next_.empty()) return;
  if (app_.commitsWithShortTimeout() && !isFaultFree()) {
    commitWithShortTimeout(consumer);
    return;
  }
  if (random_->below(2) == 0) {
    commitAsync(consumer);
    return;
  }
  const Millis timeout(1 + random_->below(2000));
  if (loop_->isOnLoop()) {
    commitWithRetries(consumer, timeout);
    return;
  }
  (void)commitSync(consumer, timeout);
}

/// Gives up within one back-off, so that the next commit is still in the queue when the rebalance begins.
void Member::commitWithShortTimeout(Consumer& consumer) {
  if (commitSync(consumer, Millis(5 + random_->below(20)))) return;
  commitAsync(consumer);
  context_.world.trace().logEvent("{} enforces a rebalance", app_.name);
  consumer.enforceRebalance();
}

void Member::commitAsync(Consumer& consumer) {
  Commit commit = beginCommit(consumer);
  consumer.commitAsync(std::move(commit.offsets),
                       [succeed = std::move(commit.succeed)](const OffsetMap&, const Error& error) {
                         if (!error) succeed();
                       });
}

bool Member::hasTimeToCommit(Millis timeout) const {
  return context_.world.sinceStart() > context_.healthyAt && timeout > Context::kSlack;
}

void Member::commitWithRetries(Consumer& consumer, Millis timeout) {
  Commit commit = beginCommit(consumer);
  auto done = [this, succeed = std::move(commit.succeed), hasTime = hasTimeToCommit(timeout)](const Error& error) {
    --pendingCommits_;
    if (!error) {
      succeed();
      return;
    }
    context_.world.trace().logEvent("{}: commitWithRetries() fails: {}", app_.name, error.message());
    if (hasTime && error.code() == ErrorCode::RequestTimedOut)
      context_.reportViolation("a commit times out after the cluster has recovered", app_.name);
  };
  ++pendingCommits_;
  context_.within(Millis(0), app_.name, "commitWithRetries()",
                  [&] { consumer.commitWithRetries(std::move(commit.offsets), std::move(done), timeout); });
}

bool Member::commitSync(Consumer& consumer, Millis timeout) {
  Commit commit = beginCommit(consumer);
  const bool hasTime = hasTimeToCommit(timeout);
  Error error;
  context_.within(timeout, app_.name, "commitSync()", [&] {
    try {
      consumer.commitSync(std::move(commit.offsets), timeout);
      commit.succeed();
    } catch (const WakeupException&) {
      throw;
    } catch (const KafkaException& failure) {
      context_.world.trace().logEvent("{}: commitSync() fails: {}", app_.name, failure.what());
      error = failure.error();
    }
  });
  if (hasTime && error.code() == ErrorCode::RequestTimedOut)
    context_.reportViolation("a commit times out after the cluster has recovered", app_.name);
  return !error;
}

// ---- rebalances -----------------------------------------------------------------------------------------------------

void Member::onPartitionsAssigned(const TopicPartitions& partitions) {
  context_.world.trace().logEvent("{} gets partitions {}", app_.name, listOf(partitions));
  if (owned_.empty())
    longestPause_ = {};
  else if (!context_.plan.isCooperative)
    context_.reportViolation("partitions are assigned before the old ones were revoked", app_.name);
  for (const TopicPartition& topicPartition : partitions) {
    const bool isNew = owned_.insert(topicPartition.partition).second;
    if (!isNew) context_.reportViolation("a partition is assigned twice", app_.name);
    group_.assigned(topicPartition.partition, (**loop_).groupMetadata().generationId);
  }
}

void Member::onPartitionsRevoked(const TopicPartitions& partitions) {
  if (mustLose_) context_.reportViolation("a member that was silent for too long gets onPartitionsRevoked", app_.name);
  releasePartitions(partitions, "gives back", context_.plan.isCooperative);
}

void Member::onPartitionsLost(const TopicPartitions& partitions) {
  const bool mayBeJoining = isClosing_ && context_.plan.isCooperative;  // then it cannot commit
  if (!std::exchange(mustLose_, false) && !mayBeJoining && mustStayInGroup())
    context_.reportViolation("a member loses its partitions without cause", app_.name);
  releasePartitions(partitions, "loses", /*mayKeepSome=*/false);
}

/// A group survives a coordinator change.
bool Member::mustStayInGroup() const {
  const auto& faults = context_.plan.faults;
  if (context_.world.suspendedFor() != Duration::zero()) return false;  // all clients were silent
  return app_.time("session.timeout.ms") > Millis(2000) && longestPause_ < app_.time("max.poll.interval.ms") / 2 &&
         std::all_of(
             faults.begin(), faults.end(),
             [](const Fault& fault) {
               return fault.kind == FaultKind::MoveCoordinator || fault.kind == FaultKind::MoveLeaders;
             });
}

void Member::releasePartitions(const TopicPartitions& partitions, const char* call, bool mayKeepSome) {
  context_.world.trace().logEvent("{} {} partitions {}", app_.name, call, listOf(partitions));
  bool wasOwned = true;
  for (const TopicPartition& topicPartition : partitions) {
    if (!owned_.contains(topicPartition.partition)) wasOwned = false;
    owned_.erase(topicPartition.partition);
    next_.erase(topicPartition.partition);
  }
  if (!wasOwned || (!mayKeepSome && !owned_.empty()))
    context_.reportViolation("the revoked partitions differ from the assigned ones", app_.name);
}

}  // namespace klamm::sim

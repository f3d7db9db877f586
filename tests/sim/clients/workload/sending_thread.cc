#include "sim/clients/workload/sending_thread.h"

#include <algorithm>
#include <cstring>
#include <new>
#include <optional>
#include <utility>

#include "base/mutex.h"

namespace klamm::sim {
namespace {

/// Approximate number of allocations in a send() that writes a request. One of them fails, most often an early one.
constexpr std::uint64_t kAllocations = 40;
/// Bugs rarely appear long after a fault, so send less during quiet periods.
constexpr Millis kBusyFor{1000};
constexpr int kQuietPauseFactor = 5;
/// Floods end with the faults, or at this time if that is later. Their backlog is then gone before the recovery
/// deadline.
constexpr Millis kFloodsUntil{800};
constexpr int kMaxRandomFloods = 2;
constexpr std::uint64_t kMaxPadding = 3000;
/// The records of a backlog are large, because the checks pay for each one.
constexpr std::uint64_t kMaxBacklogPadding = 30'000;

using detail::SendMode;

/// Starts a call that does not block, and waits for its result.
Error resultOf(const std::function<void(DoneCallback)>& start) {
  struct Shared {
    Mutex mutex;
    CondVar done;
    std::optional<Error> result;
  };
  const auto shared = std::make_shared<Shared>();
  start([shared](const Error& error) {
    const MutexLock lock(shared->mutex);
    shared->result = error;
    shared->done.notifyAll();
  });
  const MutexLock lock(shared->mutex);
  shared->done.wait(shared->mutex, [&] { return shared->result.has_value(); });
  return *shared->result;
}

}  // namespace

void SendingThread::workWhile(const std::function<bool()>& shouldContinue) {
  while (shouldContinue() && !context_.isOver()) {
    if (isFloodDue()) sendFlood();
    sendBurst();
    if (random_->below(20) == 0) flush(deliveryTimeout_);
    const Millis pause(random_->below(10) == 0 ? random_->below(1000) : random_->below(100));
    context_.world.sleep(context_.plan.isQuiet(context_.world.sinceStart(), kBusyFor) ? pause * kQuietPauseFactor
                                                                                      : pause);
  }
}

void SendingThread::sendBurst() {
  const auto count = 1 + (random_->below(10) == 0 ? random_->below(50) : random_->below(3));
  const auto partitions = static_cast<std::uint64_t>(context_.plan.partitions);
  for (std::uint64_t i = 0; i < count && !context_.isOver(); ++i)
    sendOne(random_->below(2) == 0 ? -1 : static_cast<std::int32_t>(random_->below(partitions)));
}

bool SendingThread::isFloodDue() {
  const auto elapsed = context_.world.sinceStart();
  const bool hasLowBandwidth = context_.plan.has(FaultKind::LowBandwidth);
  const bool mayFlood = context_.plan.hasFloods && elapsed <= std::max(context_.faultFreeAt, kFloodsUntil);
  if (!hasLowBandwidth && !mayFlood) return false;
  if (std::exchange(context_.wantsFlood, false)) return true;
  // Batches must have grown before the links slow down.
  const bool isDue = hasLowBandwidth ? elapsed < kFloodsUntil : random_->below(4) == 0;
  if (!isDue) return false;
  ++floods_;
  return floods_ <= kMaxRandomFloods;
}

void SendingThread::sendFlood() {
  const auto partition =
      static_cast<std::int32_t>(random_->below(static_cast<std::uint64_t>(context_.plan.partitions)));
  const bool isNarrow = context_.plan.has(FaultKind::LowBandwidth);
  const std::uint64_t maxCount = app_.growsBatches() && (random_->below(3) == 0 || isNarrow) ? 300 : 60;
  const std::uint64_t pauseOnceIn = random_->below(2) == 0 ? maxCount : 15;
  for (auto count = 10 + random_->below(maxCount); count > 0 && !context_.isOver(); --count) {
    send(partition, incompressiblePadding(kMaxPadding - random_->below(1000)));
    if (random_->below(pauseOnceIn) == 0) context_.world.sleep(std::chrono::microseconds(random_->below(2000)));
  }
}

void SendingThread::sendBacklogs() {
  const Plan& plan = context_.plan;
  const auto writers = static_cast<std::size_t>(std::ranges::count(plan.apps, AppKind::Writer, &App::kind));
  for (const Fault& fault : plan.faults) {
    if (fault.kind != FaultKind::Backlog) continue;
    context_.world.sleep(std::max(fault.at - context_.world.sinceStart(), Millis(0)));
    for (std::size_t bytes = 0; bytes < fault.bytes / writers && !context_.isOver();) {
      const std::string padding = incompressiblePadding(random_->below(kMaxBacklogPadding));
      send(static_cast<std::int32_t>(random_->below(static_cast<std::uint64_t>(plan.partitions))), padding);
      bytes += padding.size();
    }
  }
}

/// Otherwise no compressed batch would reach a limit.
std::string SendingThread::incompressiblePadding(std::size_t size) {
  std::string padding(size, '.');
  for (std::size_t at = 1; app_.compresses() && at + 8 <= padding.size(); at += 10) {
    const std::uint64_t noise = random_->next();
    std::memcpy(&padding[at], &noise, sizeof noise);
  }
  return padding;
}

SentRecord& SendingThread::nextRecord(std::int32_t partition, const std::string& padding) {
  std::string value = std::to_string(context_.history.sent.size()) + padding;
  ++count_;
  open_.insert(count_);
  return context_.history.sent.emplace_back(SentRecord{.app = &app_,
                                                       .writer = name_,
                                                       .number = count_,
                                                       .partition = partition,
                                                       .at = context_.world.now(),
                                                       .value = std::move(value)});
}

void SendingThread::sendOne(std::int32_t partition) {
  send(partition, std::string(random_->below(8) == 0 ? random_->below(kMaxPadding) : random_->below(50), '.'));
}

void SendingThread::send(std::int32_t partition, const std::string& padding) {
  SentRecord& sent = nextRecord(partition, padding);
  SimProducer::Record record{.topic = Context::kTopic, .value = sent.value};
  if (partition >= 0) record.partition = partition;
  if (partition < 0 && random_->below(2) == 0) record.key = std::to_string(random_->below(10));
  constexpr SendMode kNonBlocking[] = {SendMode::Refuse, SendMode::Queue, SendMode::WaitForRoom};
  const SendMode mode = avoidsBlocking() ? kNonBlocking[calls_->below(std::size(kNonBlocking))] : SendMode::Block;
  while (!offer(mode, record, sent)) {
    Error error;
    context_.within(maxBlock_, name_, "whenWritable()",
                    [&] { error = resultOf([&](DoneCallback done) { producer_.whenWritable(std::move(done)); }); });
    if (error || context_.isOver()) {
      onRejected(sent, error, partition);
      return;
    }
    sent.at = context_.world.now();
  }
  if (sent.results == 0) budget_.hold(sent, /*mayLackRoom=*/mode == SendMode::WaitForRoom);
}

bool SendingThread::offer(SendMode mode, const SimProducer::Record& record, SentRecord& sent) {
  SendCallback callback = [this, &sent](const RecordMetadata& where, const Error& error) {
    onResult(sent, where, error);
  };
  bool isRefused = false;
  context_.within(mode == SendMode::Block ? maxBlock_ : Millis(0), name_, "send()", [&] {
    if (context_.isShortOfMemory && random_->below(4) == 0)
      Memory::failAfter(random_->below(1 + random_->below(kAllocations)));
    try {
      if (mode == SendMode::Block)
        producer_.send(record, std::move(callback));
      else if (mode == SendMode::Refuse)
        isRefused = static_cast<bool>(producer_.trySend(record, std::move(callback)));
      else if (mode == SendMode::Queue)
        producer_.sendOrQueue(record, std::move(callback));
      else
        detail::SendAccess::sendWhenRoom(producer_, record, std::move(callback));
    } catch (const WouldBlockException&) {
      isRefused = true;
    } catch (const std::bad_alloc&) {
      Memory::disarm();
      onRejected(sent, Error(ErrorCode::BufferExhausted, "an allocation failed"), -1);
    }
    Memory::disarm();
  });
  return !isRefused;
}

void SendingThread::close() {
  context_.within(limitWithQueued(deliveryTimeout_), name_, "close()", [&] {
    if (!avoidsBlocking()) {
      producer_.close();
      return;
    }
    throwIfError(resultOf([&](DoneCallback done) { producer_.closeAsync(std::move(done)); }));
  });
}

Millis SendingThread::limitWithQueued(Millis limit) const {
  return calls_ != nullptr && limit >= deliveryTimeout_ ? limit + maxBlock_ : limit;
}

void SendingThread::flush(Millis limit) {
  const int last = count_;
  context_.within(limitWithQueued(limit), name_, "flush()", [&] {
    if (!avoidsBlocking()) {
      producer_.flush();
      return;
    }
    throwIfError(resultOf([&](DoneCallback done) { producer_.flushAsync(std::move(done)); }));
  });
  if (!open_.empty() && *open_.begin() <= last)
    context_.reportViolation("flush() returns before a record has its result",
                             formatted("{}:{}", name_, *open_.begin()));
}

// ---- results --------------------------------------------------------------------------------------------------------

void SendingThread::onRejected(SentRecord& sent, const Error& error, std::int32_t partition) {
  sent.isRejected = true;
  onResult(sent, {.partition = partition}, error);
}

void SendingThread::onResult(SentRecord& sent, const RecordMetadata& where, const Error& error) {
  const Memory::NoFailureScope noFailures;  // it may run inside send()
  ++sent.results;
  if (sent.results > 1) {
    context_.reportViolation("a record has two results", sent.name());
    return;
  }
  budget_.release(sent);
  open_.erase(sent.number);
  sent.resultAt = context_.world.now();
  sent.error = error;
  sent.partition = where.partition;
  sent.offset = where.offset;
  if (error) {
    ++failures_;
    context_.world.trace().logEvent("{} has failed: {}", sent.name(), error.message());
  }
  checkResult(sent);
}

/// The first request for metadata may find that its connection died long ago, and the next one comes after a back-off.
/// Until then nobody can send to a partition that was added meanwhile.
bool SendingThread::lacksMetadata(const SentRecord& sent) const {
  const bool isNewPartition = sent.partition >= context_.plan.partitions;
  return isNewPartition && maxBlock_ <= app_.time("retry.backoff.ms") * 6 / 5 &&
         sent.error.code() == ErrorCode::RequestTimedOut;
}

void SendingThread::checkResult(const SentRecord& sent) {
  const auto waited = context_.world.now() - sent.at - context_.world.suspendedFor();
  if (waited > maxBlock_ + deliveryTimeout_ + Context::kSlack)
    context_.reportViolation("a result comes later than delivery.timeout.ms", sent.name());
  TimePoint due = std::max(sent.at, World::kStart + context_.healthyAt) + linger_ + kDelivery;
  if (context_.plan.hidesDeadLeaderFrom(app_)) due += context_.plan.recovery();  // a write must time out first
  if (context_.world.now() > due && !context_.plan.mayRemovePartitions())
    context_.reportViolation("a record waits after the cluster has recovered", sent.name());
  const bool isFaultFree = sent.at - World::kStart > context_.healthyAt;
  if (sent.error && isFaultFree && !lacksMetadata(sent) && !context_.plan.hidesDeadLeaderFrom(app_))
    context_.reportViolation("a record fails after the cluster has recovered",
                             sent.name() + ": " + sent.error.message());
}

}  // namespace klamm::sim

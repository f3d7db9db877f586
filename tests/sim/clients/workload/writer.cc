#include "sim/clients/workload/writer.h"

#include "sim/clients/workload/clients.h"

namespace klamm::sim {

void Writer::run() {
  context_.world.sleep(app_.begins);
  SimProducer producer(configOf(context_, app_));
  SendingThread self(context_, app_, producer, budget_, app_.name, app_.seed);
  work(producer, self);
  if (context_.isOver()) return;
  const bool leavesRecords = app_.closesWithoutFlush() && !context_.plan.mayStrandRecordsOf(app_);
  if (leavesRecords) sendToAll(self);
  const int failures = self.failures();
  self.close();
  if (self.open() != 0) context_.reportViolation("a record has no result after close()", app_.name);
  if (leavesRecords && self.failures() != failures)
    context_.reportViolation("close() does not send what is left", app_.name);
}

void Writer::work(SimProducer& producer, SendingThread& self) {
  SendingThread second(context_, app_, producer, budget_, app_.name + "b", app_.seed + 1);
  bool isFlushed = false;
  World::ThreadId thread = 0;
  if (app_.sendsFromTwoThreads())
    thread = context_.world.start(app_.name + "b", [&] { second.workWhile([&] { return !isFlushed; }); });
  SendingThread third(context_, app_, producer, budget_, app_.name + "c", app_.seed + 2);
  World::ThreadId backlogs = 0;
  if (context_.plan.has(FaultKind::Backlog))
    backlogs = context_.world.start(app_.name + "c", [&] { third.sendBacklogs(); });
  const Millis faultsEnd = std::max(context_.plan.minWriteTime, context_.faultFreeAt);
  self.workWhile([&] { return context_.world.sinceStart() < faultsEnd; });
  if (backlogs != 0) context_.world.join(backlogs);
  awaitRecovery(self);
  if (writesUntilDeadline()) self.workWhile([&] { return context_.world.sinceStart() < context_.healthyAt; });
  if (!context_.isOver()) sendToAll(self);
  self.flush(flushLimit());
  isFlushed = true;
  if (thread != 0) context_.world.join(thread);
  if (!context_.isOver()) self.flush(app_.time("delivery.timeout.ms"));
  for (SendingThread* other : {&second, &third}) {
    if (other->open() != 0) other->flush(app_.time("delivery.timeout.ms"));
  }
  const bool mayRace = context_.plan.yieldOnceIn != 0 && app_.time("linger.ms") > flushLimit();
  for (int i = 0; i < (mayRace ? kRaces : 1) && !context_.isOver(); ++i) flushWhileSending(self, second);
}

/// Threads that pause for random times almost never race, so start these two at the same moment.
void Writer::flushWhileSending(SendingThread& self, SendingThread& second) {
  const World::ThreadId thread = context_.world.start(app_.name + "b", [&] { second.sendOne(0); });
  context_.world.yield();
  self.flush(flushLimit());
  context_.world.join(thread);
  second.flush(flushLimit());
}

/// Without acknowledgements, the writer cannot tell that a new topic is not receiving its records yet.
bool Writer::writesUntilDeadline() const {
  return context_.plan.writesUntilDeadline || (app_.has("acks", "0") && context_.plan.has(FaultKind::Recreate));
}

void Writer::sendToAll(SendingThread& self) {
  const auto partitions = static_cast<std::int32_t>(context_.cluster.image().topic(Context::kTopic)->partitions.size());
  for (std::int32_t partition = 0; partition < partitions; ++partition) self.sendOne(partition);
}

void Writer::awaitRecovery(SendingThread& self) {
  const auto isBefore = [this](Millis end) { return !context_.isOver() && context_.world.sinceStart() < end; };
  // Do not flush() until the records are overdue. Flushing would hide a producer that no longer sends by itself.
  const Millis overdue = context_.healthyAt + app_.time("linger.ms") + 2 * SendingThread::kDelivery;
  for (int failures = -1; failures != self.failures() && isBefore(context_.healthyAt);) {
    failures = self.failures();
    sendToAll(self);
    while (self.open() != 0 && isBefore(overdue)) context_.world.sleep(kPollInterval);
  }
}

/// Without faults, a flush takes one round trip and does not linger.
Millis Writer::flushLimit() const {
  if (context_.plan.mayStrandRecordsOf(app_)) return app_.time("delivery.timeout.ms");
  const Millis recovery = context_.plan.faults.empty() ? Millis(0) : context_.healthyAt - context_.world.sinceStart();
  return std::max(recovery, Millis(0)) + SendingThread::kDelivery;
}

}  // namespace klamm::sim

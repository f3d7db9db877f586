// Blocking consumer calls, with a concurrent wakeup() and a close() afterwards.

#include <klamm/consumer.h>

#include <algorithm>
#include <memory>
#include <stdexcept>
#include <thread>

#include "base/format.h"
#include "system/chaos/call_case.h"
#include "system/chaos/interrupter.h"

namespace klamm::chaos {
namespace {

using TextConsumer = Consumer<std::string_view, std::string_view>;
using namespace std::chrono_literals;

TopicPartition first() { return {"calls", 0}; }
TopicPartitions both() { return {{"calls", 0}, {"calls", 1}}; }

struct ConsumerCall {
  std::string name;
  void (*run)(TextConsumer&, Millis limit);
};

void pollContinuously(TextConsumer& consumer, Millis limit) {
  const TimePoint end = systemClock().now() + limit;
  for (TimePoint now = systemClock().now(); now < end; now = systemClock().now()) {
    (void)consumer.poll(std::chrono::duration_cast<Millis>(end - now));
  }
}

void positionAtTheEnd(TextConsumer& consumer, Millis limit) {
  consumer.seekToEnd({first()});
  (void)consumer.position(first(), limit);
}

void seekAndPoll(TextConsumer& consumer, Millis limit) {
  consumer.seek(first(), 7);
  (void)consumer.poll(limit);
}

void resubscribe(TextConsumer& consumer, Millis limit) {
  consumer.unsubscribe();
  consumer.subscribe({"calls"});
  (void)consumer.poll(limit);
}

void rebalanceAndPoll(TextConsumer& consumer, Millis limit) {
  consumer.enforceRebalance("a test");
  (void)consumer.poll(limit);
}

const std::vector<ConsumerCall>& consumerTable() {
  static const std::vector<ConsumerCall> all{
      {"poll", [](TextConsumer& c, Millis limit) { (void)c.poll(limit); }},
      {"poll all the time", pollContinuously},
      {"commitSync", [](TextConsumer& c, Millis limit) { c.commitSync({{first(), {.offset = 1}}}, limit); }},
      {"commitSync of all", [](TextConsumer& c, Millis limit) { c.commitSync(limit); }},
      {"committed", [](TextConsumer& c, Millis limit) { (void)c.committed(both(), limit); }},
      {"position", [](TextConsumer& c, Millis limit) { (void)c.position(first(), limit); }},
      {"position after seekToEnd", positionAtTheEnd},
      {"seek and poll", seekAndPoll},
      {"beginningOffsets", [](TextConsumer& c, Millis limit) { (void)c.beginningOffsets(both(), limit); }},
      {"endOffsets", [](TextConsumer& c, Millis limit) { (void)c.endOffsets(both(), limit); }},
      {"offsetsForTimes", [](TextConsumer& c, Millis limit) { (void)c.offsetsForTimes({{first(), 0}}, limit); }},
      {"partitionsFor", [](TextConsumer& c, Millis limit) { (void)c.partitionsFor("calls", limit); }},
      {"listTopics", [](TextConsumer& c, Millis limit) { (void)c.listTopics(limit); }},
      {"commitAsync", [](TextConsumer& c, Millis) { c.commitAsync({{first(), {.offset = 1}}}); }},
      {"unsubscribe", [](TextConsumer& c, Millis) { c.unsubscribe(); }},
      {"unsubscribe, subscribe and poll", resubscribe},
      {"enforceRebalance and poll", rebalanceAndPoll},
      {"nothing", [](TextConsumer&, Millis) {}},
  };
  return all;
}

Config configOf(const CallCase& callCase, const CallEnvironment& environment) {
  Config config{{"bootstrap.servers", environment.bootstrap(callCase.condition)},
                {"auto.offset.reset", "earliest"},
                {"request.timeout.ms", std::to_string(callCase.requestTimeout().count())},
                {"session.timeout.ms", "6000"},
                {"heartbeat.interval.ms", "200"},
                {"auto.commit.interval.ms", "100"}};
  return config.set("group.id", formatted("calls-{}", callCase.seed))
      .set("enable.auto.commit", callCase.seed % 2 == 0 ? "true" : "false");
}

/// Polls until the consumer has partitions and records, and therefore a position.
void prepare(TextConsumer& consumer) {
  const TimePoint deadline = systemClock().now() + 60s;
  while (consumer.poll(100ms).empty()) {
    if (systemClock().now() > deadline)
      throw std::runtime_error("the consumer received no records from a healthy broker");
  }
}

/// Runs the call and returns whether it threw WakeupException, which is allowed only after a wakeup().
bool runCall(const CallCase& callCase, TextConsumer& consumer, CaseFindings& findings) {
  const auto onlyInAGroup = [&](const KafkaException& error) {
    if (!callCase.inGroup) findings.failure(formatted("threw {}", error.what()));
  };
  try {
    consumerTable()[callCase.call].run(consumer, callCase.given());
  } catch (const WakeupException&) {
    if (!callCase.interrupted) findings.failure("WakeupException without a wakeup()");
    return true;
  } catch (const TimeoutException&) {
  } catch (const IllegalStateException& error) {  // position() or seek() with no assigned partitions
    onlyInAGroup(error);
  } catch (const CommitFailedException& error) {  // not currently a group member
    onlyInAGroup(error);
  } catch (const RebalanceInProgressException& error) {
    onlyInAGroup(error);
  }
  return false;
}

/// A wakeup() that arrives after the call applies to the next one. Each wakeup() must take effect exactly once.
void checkWakeup(const CallCase& callCase, TextConsumer& consumer, bool woken, CaseFindings& findings) {
  if (consumer.subscription().empty() && consumer.assignment().empty())
    consumer.assign(both());  // the call under test was unsubscribe()
  bool wokenNow = false;
  try {
    (void)consumer.poll(0ms);
  } catch (const WakeupException&) {
    wokenNow = true;
  } catch (const KafkaException&) {  // a group error; a wakeup would have come first
  }
  const bool owed = callCase.interrupted && !woken;
  if (owed && !wokenNow) findings.failure("neither the call nor the next one saw the wakeup()");
  if (!owed && wokenNow) findings.failure("unexpected WakeupException from the next call");
}

void closeConsumer(const CallCase& callCase, TextConsumer& consumer, CaseFindings& findings) {
  std::thread waker;
  if (callCase.wakeupInClose) {
    waker = std::thread([&] {
      std::this_thread::sleep_for(callCase.closeLimit / 2);
      consumer.wakeup();
    });
  }
  try {
    findings.timed(formatted("close({})", callCase.closeLimit.count()), callCase.closeLimit,
                   [&] { consumer.close(callCase.closeLimit); });
  } catch (const WakeupException&) {
    findings.failure("close() threw WakeupException");
  } catch (const KafkaException& error) {  // the final commit failed
    if (!callCase.inGroup || error.error().code() == ErrorCode::RequestTimedOut)
      findings.failure(formatted("close() threw {}", error.what()));
  }
  if (waker.joinable()) waker.join();
}

}  // namespace

const std::vector<std::string>& consumerCalls() {
  static const std::vector<std::string> names = [] {
    std::vector<std::string> all;
    for (const ConsumerCall& call : consumerTable()) all.push_back(call.name);
    return all;
  }();
  return names;
}

void runConsumerCase(const CallCase& callCase, CallEnvironment& environment, CaseFindings& findings) {
  TextConsumer consumer(configOf(callCase, environment));
  if (callCase.inGroup)
    consumer.subscribe({"calls"});
  else
    consumer.assign(both());
  if (callCase.prepared) prepare(consumer);
  environment.setCondition(callCase.condition, /*changed=*/false);
  bool woken = false;
  {
    const Interrupter beside(callCase, environment, [&] {
      if (callCase.mutant != Mutant::LostWakeup) consumer.wakeup();
    });
    if (callCase.interrupted && callCase.interruptAfter == Millis(0)) std::this_thread::sleep_for(5ms);
    findings.timed(consumerTable()[callCase.call].name, callCase.allowed(),
                   [&] { woken = runCall(callCase, consumer, findings); });
  }
  checkWakeup(callCase, consumer, woken, findings);
  closeConsumer(callCase, consumer, findings);
}

}  // namespace klamm::chaos

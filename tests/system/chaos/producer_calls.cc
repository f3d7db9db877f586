// Blocking producer calls, with a concurrent close().

#include <klamm/producer.h>

#include <algorithm>
#include <atomic>
#include <memory>
#include <thread>

#include "base/format.h"
#include "system/chaos/call_case.h"
#include "system/chaos/interrupter.h"

namespace klamm::chaos {
namespace {

using TextProducer = Producer<std::string_view, std::string_view>;
using namespace std::chrono_literals;

/// Counts expected and received callbacks. Threading: any thread.
struct Counts {
  std::atomic<int> owed = 0;
  std::atomic<int> came = 0;
};

void send(TextProducer& producer, Counts& counts, std::string_view topic, std::size_t size) {
  const std::string value(size, 'v');
  ++counts.owed;
  try {
    producer.send({.topic = topic, .value = value}, [&counts](const RecordMetadata&, const Error&) { ++counts.came; });
  } catch (const IllegalStateException&) {  // already closed, so there is no callback
    --counts.owed;
  }
}

struct ProducerCall {
  std::string name;
  void (*run)(const CallCase&, TextProducer&, Counts&, CaseFindings&);
};

void sendToUnknown(const CallCase& callCase, TextProducer& producer, Counts& counts, CaseFindings& findings) {
  findings.timed("send() to a topic that is not known", callCase.allowed(),
                 [&] { send(producer, counts, formatted("unknown-{}", callCase.seed), 10); });
}

/// Sends until one call has to wait, up to a fixed count. Each call must respect max.block.ms.
void fillBuffer(const CallCase& callCase, TextProducer& producer, Counts& counts, CaseFindings& findings) {
  for (int n = 0; n < 40; ++n) {
    const TimePoint before = systemClock().now();
    findings.timed("send() with a full buffer", callCase.allowed(), [&] { send(producer, counts, "calls", 3000); });
    if (systemClock().now() - before > 50ms) return;
  }
}

void flushSome(const CallCase& callCase, TextProducer& producer, Counts& counts, CaseFindings& findings) {
  for (int n = 0; n < 3; ++n)
    findings.timed("send()", callCase.allowed(), [&] { send(producer, counts, "calls", 100); });
  findings.timed("flush()", callCase.interrupted ? callCase.allowed() : callCase.limit + 50ms,
                 [&] { producer.flush(); });  // bounded by delivery.timeout.ms
}

void closeAtOnce(const CallCase& callCase, TextProducer& producer, Counts& counts, CaseFindings& findings) {
  findings.timed("send()", callCase.allowed(), [&] { send(producer, counts, "calls", 100); });
  findings.timed("close() during another close()", callCase.allowed(), [&] { producer.close(callCase.given()); });
}

void lookUpPartitions(const CallCase& callCase, TextProducer& producer, Counts&, CaseFindings& findings) {
  findings.timed("partitionsFor()", callCase.allowed(), [&] {
    try {
      (void)producer.partitionsFor(callCase.seed % 2 == 0 ? "calls" : "nowhere");
    } catch (const TimeoutException&) {
    } catch (const IllegalStateException&) {  // closed
    }
  });
}

void getFuture(const CallCase& callCase, TextProducer& producer, Counts&, CaseFindings& findings) {
  findings.timed("send() and get() of its future",
                 callCase.interrupted ? callCase.allowed() : callCase.limit * 2 + 50ms, [&] {
                   try {
                     (void)producer.send({.topic = "calls", .value = "v"}).get();
                   } catch (const KafkaException&) {
                   }
                 });
}

const std::vector<ProducerCall>& producerTable() {
  static const std::vector<ProducerCall> all{{"send() to an unknown topic", sendToUnknown},
                                             {"send() with a full buffer", fillBuffer},
                                             {"flush()", flushSome},
                                             {"close()", closeAtOnce},
                                             {"partitionsFor()", lookUpPartitions},
                                             {"get() of a future", getFuture}};
  return all;
}

Config producerConfigOf(const CallCase& callCase, const CallEnvironment& environment) {
  const auto number = [](Millis time) { return std::to_string(time.count()); };
  Config config{{"bootstrap.servers", environment.bootstrap(callCase.condition)},
                {"linger.ms", "1"},
                {"buffer.memory", "32768"},
                {"batch.size", "4096"},
                {"max.request.size", "32768"}};
  config.set("max.block.ms", number(callCase.given())).set("delivery.timeout.ms", number(callCase.given() + 50ms));
  return config.set("request.timeout.ms", number(std::max(Millis(50), callCase.given() / 2)));
}

}  // namespace

const std::vector<std::string>& producerCalls() {
  static const std::vector<std::string> names = [] {
    std::vector<std::string> all;
    for (const ProducerCall& call : producerTable()) all.push_back(call.name);
    return all;
  }();
  return names;
}

void runProducerCase(const CallCase& callCase, CallEnvironment& environment, CaseFindings& findings) {
  Counts counts;
  CaseFindings closing(callCase.slack);
  auto producer = std::make_unique<TextProducer>(producerConfigOf(callCase, environment));
  if (callCase.prepared) {
    send(*producer, counts, "calls", 10);
    producer->flush();
  }
  environment.setCondition(callCase.condition, /*changed=*/false);
  {
    const Interrupter beside(callCase, environment, [&] {
      closing.timed(formatted("close({}) by another thread", callCase.closeLimit.count()), callCase.closeLimit, [&] {
        producer->close(callCase.mutant == Mutant::LateClose ? callCase.longTimeout : callCase.closeLimit);
      });
    });
    if (callCase.interrupted && callCase.interruptAfter == Millis(0)) std::this_thread::sleep_for(5ms);
    producerTable()[callCase.call].run(callCase, *producer, counts, findings);
  }
  if (callCase.seed % 3 == 0) {  // otherwise the destructor closes it, within delivery.timeout.ms
    findings.timed("close() afterwards", callCase.closeLimit, [&] { producer->close(callCase.closeLimit); });
    if (counts.owed != counts.came)
      findings.failure(
          formatted("expected {} callbacks by the end of close(), got {}", counts.owed.load(), counts.came.load()));
  }
  findings.timed("the destructor", callCase.interrupted ? Millis(0) : callCase.limit + 50ms, [&] { producer.reset(); });
  if (counts.owed != counts.came)
    findings.failure(formatted("expected {} callbacks, got {}", counts.owed.load(), counts.came.load()));
  findings.add(std::move(closing.report()));
}

}  // namespace klamm::chaos

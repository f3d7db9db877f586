#include "system/chaos/call_case.h"

#include <algorithm>
#include <array>
#include <numeric>
#include <string_view>
#include <utility>

#include "base/format.h"
#include "base/random.h"

namespace klamm::chaos {
namespace {

constexpr std::array<std::string_view, 8> kConditions{"up",        "slow",      "down",        "silent",
                                                      "slow name", "goes down", "goes silent", "comes back"};
constexpr std::array<std::string_view, 3> kClients{"producer", "consumer", "admin"};

const std::vector<std::string>& callsOf(ClientKind client) {
  switch (client) {
    case ClientKind::Producer:
      return producerCalls();
    case ClientKind::Consumer:
      return consumerCalls();
    case ClientKind::Admin:
      break;
  }
  return adminCalls();
}

constexpr std::array kKinds{ClientKind::Producer, ClientKind::Consumer, ClientKind::Admin};

Millis upTo(Random& random, std::uint64_t maximum) {
  return Millis(static_cast<std::int64_t>(random.below(maximum + 1)));
}

}  // namespace

std::size_t pairCount() {
  return (producerCalls().size() + consumerCalls().size() + adminCalls().size()) * kConditions.size();
}

std::size_t pairOf(const CallCase& callCase) {
  std::size_t call = callCase.call;
  for (const ClientKind kind : kKinds) {
    if (kind == callCase.client) break;
    call += callsOf(kind).size();
  }
  return call * kConditions.size() + static_cast<std::size_t>(callCase.condition);
}

CallCase caseOf(std::uint64_t seed) {
  const auto random = seededRandom(seed);
  CallCase callCase;
  callCase.seed = seed;
  // With a step coprime to the count, adjacent seeds get different calls and broker conditions, and a short run covers
  // every call.
  std::uint64_t step = 37;
  while (std::gcd(step, pairCount()) != 1) ++step;
  const auto pair = static_cast<std::size_t>(seed % pairCount() * step % pairCount());
  callCase.condition = static_cast<BrokerCondition>(pair % kConditions.size());
  callCase.call = pair / kConditions.size();
  for (const ClientKind kind : kKinds) {
    callCase.client = kind;
    if (callCase.call < callsOf(kind).size()) break;
    callCase.call -= callsOf(kind).size();
  }
  callCase.prepared = callCase.condition != BrokerCondition::SlowName && random->below(2) == 0;
  callCase.inGroup = random->below(2) == 0;
  callCase.limit = Millis(100) + upTo(*random, 1400);
  callCase.interrupted = random->below(3) != 0;
  callCase.interruptAfter = random->below(5) == 0 ? Millis(0) : upTo(*random, 600);
  callCase.changeAfter = upTo(*random, 400);
  callCase.closeLimit = random->below(4) == 0 ? Millis(0) : upTo(*random, 800);
  callCase.wakeupInClose = random->below(2) == 0;
  callCase.longRequests = random->below(2) == 0;
  return callCase;
}

std::string CallCase::toString() const {
  std::string text =
      formatted("{} {} within {} ms, broker {}{}{}", kClients[static_cast<std::size_t>(client)], callsOf(client)[call],
                given().count(), kConditions[static_cast<std::size_t>(condition)], prepared ? ", connected before" : "",
                client == ClientKind::Consumer && inGroup ? ", in a group" : "");
  if (client != ClientKind::Producer) text += formatted(", request.timeout.ms={}", requestTimeout().count());
  if (interrupted)
    text += formatted(", {} after {} ms", client == ClientKind::Consumer ? "wakeup" : "close", interruptAfter.count());
  if (condition >= BrokerCondition::GoesDown) text += formatted(", change after {} ms", changeAfter.count());
  return text + formatted(", close({}){}", closeLimit.count(),
                          client == ClientKind::Consumer && wakeupInClose ? " with a wakeup" : "");
}

Millis CallCase::allowed() const noexcept {
  if (!interrupted) return limit;
  // A producer's close() waits for pending records before it ends concurrent calls.
  return client == ClientKind::Producer ? interruptAfter + closeLimit : interruptAfter;
}

void CaseFindings::timed(const std::string& what, Millis limit, const std::function<void()>& call) {
  const TimePoint start = systemClock().now();
  call();
  const auto took = std::chrono::duration_cast<Millis>(systemClock().now() - start);
  report_.late = std::max(report_.late, took - limit);
  if (took > limit + slack_) failure(formatted("{} took {} ms; the limit is {} ms", what, took.count(), limit.count()));
}

void CaseFindings::add(CaseReport other) {
  for (std::string& text : other.failures) failure(std::move(text));
  report_.late = std::max(report_.late, other.late);
}

CaseReport runCase(const CallCase& callCase, CallEnvironment& environment) {
  CaseFindings findings(callCase.slack);
  try {
    environment.setCondition(BrokerCondition::Up, /*changed=*/false);
    switch (callCase.client) {
      case ClientKind::Producer:
        runProducerCase(callCase, environment, findings);
        break;
      case ClientKind::Consumer:
        runConsumerCase(callCase, environment, findings);
        break;
      case ClientKind::Admin:
        runAdminCase(callCase, environment, findings);
        break;
    }
  } catch (const std::exception& error) {
    findings.failure(formatted("threw: {}", error.what()));
  }
  return std::move(findings.report());
}

}  // namespace klamm::chaos

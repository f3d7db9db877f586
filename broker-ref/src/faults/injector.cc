#include "faults/injector.h"

#include <algorithm>
#include <thread>
#include <utility>

#include "base/backoff.h"
#include "base/format.h"
#include "base/random.h"
#include "faults/broker_commands.h"
#include "faults/journal.h"
#include "protocol/api_table.h"

namespace klamm::broker::faults {
namespace {

constexpr Millis kMaxBackoff{20};
/// A client's coarse clock must have passed an advance's instant, or its next record would count as old.
constexpr Millis kClientClockLag{20};
constexpr RequestFault::Countdown kEnded{0, 0};

[[nodiscard]] std::unexpected<Error> notYet(std::string reason) {
  return fail(ErrorCode::RequestTimedOut, std::move(reason));
}
[[nodiscard]] std::unexpected<Error> cancelled() { return fail(ErrorCode::Cancelled, "the cluster is shutting down"); }

/// A zero timeout still allows one full attempt.
[[nodiscard]] TimePoint requestDeadline(const Command& command) {
  return command.time == Millis(0) ? TimePoint::max() : systemClock().now() + command.time;
}

[[nodiscard]] bool isFree(const RequestFault& fault) {
  const RequestFault::Countdown countdown = fault.countdown;
  const bool isExhausted =
      countdown.remaining == 0 && fault.action != Action::HoldRequest && fault.action != Action::HoldResponse;
  return (countdown.serial == 0 || isExhausted) &&
         std::all_of(fault.held.begin(), fault.held.end(), [](const auto& count) { return count == 0; });
}

}  // namespace

Result<std::string> Injector::run(std::string_view scenario) {
  static constexpr Output (Injector::* kMethods[])(const Command&) = {
#define KLAMM_COMMAND(method, syntax, summary) &Injector::method,
#include "faults/commands.def"
#undef KLAMM_COMMAND
  };
  KLAMM_TRY_ASSIGN(const auto commands, parseScenario(scenario, faultTable_));
  std::string printed;
  for (const Command& command : commands) {
    if (isCancelled_) return cancelled();
    const std::int64_t time = systemClock().wallMillis();
    const Output output = (this->*kMethods[command.row])(command);
    if (!output) return fail(output.error().code(), command.place + output.error().context());
    if (*output) printed += **output;
    if (listener_ && !*output && kMethods[command.row] != &Injector::sleep) listener_(command.text, time);
  }
  return printed;
}

Injector::Output Injector::printNodeId(const Result<std::int32_t>& id) {
  if (!id) return fail(id.error());
  return formatted("{}\n", *id);
}

Injector::Output Injector::retry(Millis timeout, const std::function<Output()>& attempt) {
  const TimePoint deadline = systemClock().now() + timeout;
  const ExponentialBackoff backoff{Millis(1), kMaxBackoff};
  for (std::int64_t attempts = 1; !isCancelled_; ++attempts) {
    Output output = attempt();
    if (output || !output.error().retriable()) return output;
    if (systemClock().now() >= deadline)
      return fail(ErrorCode::RequestTimedOut,
                  formatted("{} (waited {} ms)", output.error().context(), timeout.count()));
    std::this_thread::sleep_for(backoff.after(attempts));
  }
  return cancelled();
}

Injector::Output Injector::kill(const Command& command) {
  nodes_.kill(command.node);
  forgetHeld(command.node);
  return {};
}

Injector::Output Injector::stop(const Command& command) {
  KLAMM_TRY(nodes_.stop(command.node));
  forgetHeld(command.node);
  return {};
}

/// Resets the node's counts of held requests. A killed process cannot do that itself.
void Injector::forgetHeld(Slot node) {
  for (RequestFault& fault : faultTable_.requests) fault.held[node] = 0;
}

Injector::Output Injector::start(const Command& command) {
  if (nodes_.state(command.node) != NodeState::Stopped) return {};
  KLAMM_TRY(kill(command));  // cleans up after a node that ended by itself
  KLAMM_TRY(nodes_.start(command.node));
  return {};
}

Injector::Output Injector::restart(const Command& command) {
  KLAMM_TRY(stop(command));
  KLAMM_TRY(nodes_.start(command.node));
  const std::int32_t id = faultTable_.ids[command.node];
  return retry(command.time, [&]() -> Output {
    const NodeState state = nodes_.state(command.node);
    if (state == NodeState::Serving) return {};
    if (state == NodeState::Stopped)
      return fail(ErrorCode::IllegalState, formatted("node {} failed to start: see its log", id));
    return notYet(formatted("node {} has not joined the cluster", id));
  });
}

Injector::Output Injector::pause(const Command& command) {
  KLAMM_TRY(nodes_.pause(command.node));
  return {};
}

Injector::Output Injector::resume(const Command& command) {
  nodes_.resume(command.node);
  return {};
}

Injector::Output Injector::cut(const Command& command) {
  faultTable_.links[command.to][command.from].isCut = true;
  return cutOneWay(command);
}

Injector::Output Injector::cutOneWay(const Command& command) {
  faultTable_.links[command.from][command.to].isCut = true;
  return {};
}

Injector::Output Injector::delay(const Command& command) {
  faultTable_.links[command.to][command.from].delayMs = command.time.count();
  return delayOneWay(command);
}

Injector::Output Injector::delayOneWay(const Command& command) {
  faultTable_.links[command.from][command.to].delayMs = command.time.count();
  return {};
}

Injector::Output Injector::healLink(const Command& command) {
  faultTable_.links[command.from][command.to].heal();
  faultTable_.links[command.to][command.from].heal();
  return {};
}

Injector::Output Injector::dropConnections(const Command& command) {
  for (Slot slot = 1; slot <= faultTable_.nodes; ++slot) {
    if (command.node != kAnySlot && command.node != slot) continue;
    const auto attempt = [&] { return noOutput(tryDropConnections(faultTable_, nodes_, slot, command)); };
    KLAMM_TRY(retry(command.time, attempt));
  }
  return {};
}

Injector::Output Injector::slowDisk(const Command& command) {
  faultTable_.disks[command.node].delayMs = command.time.count();
  return {};
}

Injector::Output Injector::fillDisk(const Command& command) {
  faultTable_.disks[command.node].isFull = true;
  return {};
}

Injector::Output Injector::failDisk(const Command& command) {
  faultTable_.disks[command.node].isFailing = true;
  return {};
}

Injector::Output Injector::healDisk(const Command& command) {
  faultTable_.disks[command.node].heal();
  return {};
}

Injector::Output Injector::createTopic(const Command& command) {
  const TimePoint deadline = requestDeadline(command);
  return retry(command.time, [&] { return noOutput(tryCreateTopic(faultTable_, nodes_, command, deadline)); });
}

Injector::Output Injector::leader(const Command& command) {
  const TimePoint deadline = requestDeadline(command);
  return retry(command.time, [&] { return printNodeId(findLeader(faultTable_, nodes_, command, deadline)); });
}

Injector::Output Injector::coordinator(const Command& command) {
  const TimePoint deadline = requestDeadline(command);
  return retry(command.time, [&] { return printNodeId(findCoordinator(faultTable_, nodes_, command, deadline)); });
}

Injector::Output Injector::controller(const Command& command) {
  const TimePoint deadline = requestDeadline(command);
  return retry(command.time, [&] { return printNodeId(findController(faultTable_, nodes_, deadline)); });
}

Injector::Output Injector::moveLeader(const Command& command) {
  const TimePoint deadline = requestDeadline(command);
  return retry(command.time, [&] { return noOutput(tryMoveLeader(faultTable_, nodes_, command, deadline)); });
}

Injector::Output Injector::expireMembers(const Command& command) {
  const TimePoint deadline = requestDeadline(command);
  const auto id = static_cast<std::int64_t>(systemRandom().next());
  return retry(command.time, [&] { return noOutput(tryExpireMembers(faultTable_, nodes_, command, id, deadline)); });
}

Injector::Output Injector::advance(const Command& command) {
  const TimePoint deadline = systemClock().now() + command.time;
  // With real waiting, the work that is due now would be done at the start, and its results would age too.
  KLAMM_TRY(runDueWork(command, deadline, /*runsChecks=*/command.duration > Millis(0)));
  if (command.duration == Millis(0)) return {};
  // The advance must be in the fault table before any later timestamp exists, or that record would keep an old segment
  // alive.
  {
    const MutexLock lock(mutex_);
    const bool isAdded = faultTable_.advances.add(systemClock().wallMillis() + 1, command.duration.count());
    if (!isAdded)
      return fail(ErrorCode::IllegalState,
                  formatted("time can advance only {} times", faultTable_.advances.list.size()));
  }
  std::this_thread::sleep_for(kClientClockLag);
  if (const Status finished = runDueWork(command, deadline, /*runsChecks=*/true); !finished)
    return fail(finished.error().code(), "the time has advanced, but " + finished.error().context());
  return {};
}

Status Injector::runDueWork(const Command& command, TimePoint deadline, bool runsChecks) {
  faultTable_.advanceBegan = systemClock().wallMillis();
  for (const Task task : {Task::EndTransactions, Task::StartChecks, Task::FinishChecks}) {
    const auto attempt = [&] { return noOutput(tryOnAllBrokers(faultTable_, nodes_, task, requestDeadline(command))); };
    KLAMM_TRY(retry(std::max(std::chrono::ceil<Millis>(deadline - systemClock().now()), Millis(0)), attempt));
    if (!runsChecks) break;
  }
  return {};
}

Injector::Output Injector::failRequests(const Command& command) {
  return addRequestFault(Action::FailRequest, command);
}
Injector::Output Injector::failResponses(const Command& command) {
  return addRequestFault(Action::FailResponse, command);
}
Injector::Output Injector::dropRequests(const Command& command) {
  return addRequestFault(Action::DropRequest, command);
}
Injector::Output Injector::dropResponses(const Command& command) {
  return addRequestFault(Action::DropResponse, command);
}
Injector::Output Injector::holdRequests(const Command& command) {
  return addRequestFault(Action::HoldRequest, command);
}
Injector::Output Injector::holdResponses(const Command& command) {
  return addRequestFault(Action::HoldResponse, command);
}

Injector::Output Injector::addRequestFault(Action action, const Command& command) {
  const MutexLock lock(mutex_);
  const auto fault = std::find_if(faultTable_.requests.begin(), faultTable_.requests.end(), isFree);
  if (fault == faultTable_.requests.end())
    return fail(ErrorCode::IllegalState,
                formatted("{} request faults are already active: release some first", faultTable_.requests.size()));
  fault->action = action;
  fault->api = command.api;
  fault->error = command.error;
  fault->node = command.node;
  fault->client = nameHash(command.clientId);
  fault->topic = nameHash(command.topic);
  fault->group = nameHash(command.group);
  fault->count = command.count;
  ++lastSerial_;
  fault->countdown = RequestFault::Countdown{.serial = lastSerial_, .remaining = command.skip + command.count};
  faultTable_.hasRequestFaults = true;
  return {};
}

Injector::Output Injector::awaitHeld(const Command& command) {
  return retry(command.time, [&]() -> Output {
    std::uint32_t held = 0;
    for (const RequestFault& fault : faultTable_.requests) {
      if (fault.api != command.api || fault.countdown.load().serial == 0) continue;
      for (Slot slot = 1; slot <= faultTable_.nodes; ++slot) {
        if (nodes_.state(slot) != NodeState::Stopped) held += fault.held[slot];
        if (held >= command.count) return printNodeId(faultTable_.ids[slot]);
      }
    }
    return notYet(
        formatted("{} of {} {} requests are being held", held, command.count, protocol::apiInfo(command.api).name));
  });
}

Injector::Output Injector::requests(const Command& command) {
  if (journal_ == nullptr) return fail(ErrorCode::IllegalState, "only a cluster with a fault port records requests");
  return journal_->print(command.after, command.hasApi ? std::optional(command.api) : std::nullopt);
}

Injector::Output Injector::dropHeld(const Command& command) {
  return endRequestFaults(command.api, command.time, /*dropsHeld=*/true);
}

Injector::Output Injector::release(const Command& command) { return endRequestFaults(command.api, command.time); }

Injector::Output Injector::endRequestFaults(std::optional<protocol::ApiKey> api, Millis timeout, bool dropsHeld) {
  {
    const MutexLock lock(mutex_);
    for (RequestFault& fault : faultTable_.requests) {
      if ((api && fault.api != *api) || fault.countdown.load().serial == 0) continue;
      fault.dropsHeld = dropsHeld;
      fault.countdown = kEnded;
    }
    if (!api) faultTable_.hasRequestFaults = false;
  }
  return retry(timeout, [&]() -> Output {
    for (const RequestFault& fault : faultTable_.requests) {
      for (Slot slot = 1; slot <= faultTable_.nodes; ++slot) {
        if (fault.held[slot] != 0 && fault.countdown.load().serial == 0 && nodes_.state(slot) == NodeState::Serving)
          return notYet(formatted("node {} still holds requests", faultTable_.ids[slot]));
      }
    }
    return {};
  });
}

Injector::Output Injector::heal(const Command& command) {
  for (auto& links : faultTable_.links)
    for (LinkFault& link : links) link.heal();
  for (DiskFault& disk : faultTable_.disks) disk.heal();
  for (Slot slot = 1; slot <= faultTable_.nodes; ++slot) nodes_.resume(slot);
  return endRequestFaults(std::nullopt, command.time);
}

Injector::Output Injector::sleep(const Command& command) {
  const TimePoint end = systemClock().now() + command.time;
  for (TimePoint now = systemClock().now(); now < end; now = systemClock().now()) {
    if (isCancelled_) return cancelled();
    std::this_thread::sleep_for(std::min<Duration>(end - now, kMaxBackoff));
  }
  return {};
}

}  // namespace klamm::broker::faults

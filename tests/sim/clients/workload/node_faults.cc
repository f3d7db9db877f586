#include "sim/clients/workload/node_faults.h"

#include <klamm/exceptions.h>

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "client/errors/reaction.h"

namespace klamm::sim {
namespace {

/// Knows since when each client has been waiting for the frozen broker. Threading: only the simulation's thread.
class FrozenBrokerMonitor : public std::enable_shared_from_this<FrozenBrokerMonitor> {
 public:
  FrozenBrokerMonitor(Context& context, Broker& frozen) : context_(context), frozen_(frozen) {}

  void look() {
    for (const App& app : context_.plan.apps) {
      // A writer with acks=0 expects no response.
      if (!app.has("acks", "0") && frozen_.owesResponseTo(app.name))
        waitsSince_.try_emplace(app.name, context_.world.now());
    }
    if (context_.world.sinceStart() < context_.healthyAt)
      context_.world.in(kInterval, [self = shared_from_this()] { self->look(); });
  }

  void onMetadataRequest(const App& app) {
    const auto since = waitsSince_.find(app.name);
    if (since == waitsSince_.end() || haveLeft_.contains(app.name)) return;
    haveLeft_.insert(app.name);
    const Millis held = app.kind == AppKind::Reader ? app.time("fetch.max.wait.ms") : Millis(0);
    const Millis limit = app.time("request.timeout.ms") + held + app.time("retry.backoff.max.ms") * 6 / 5;
    const auto waited = std::chrono::duration_cast<Millis>(context_.world.now() - since->second);
    if (waited > limit + Context::kSlack)
      context_.reportViolation("a client waits twice for a frozen broker",
                               formatted("{}: {} ms", app.name, waited.count()));
  }

 private:
  static constexpr Millis kInterval{50};
  Context& context_;
  Broker& frozen_;
  std::map<std::string, TimePoint> waitsSince_;
  std::set<std::string> haveLeft_;
};

}  // namespace

void addNodeFaults(Draw& draw, Plan& plan) {
  using enum FaultKind;
  plan.hasNodeFaults = true;
  std::erase_if(plan.apps, [](const App& app) { return app.kind == AppKind::Member; });
  Fault fault{.kind = draw.oneOf({FailHandshakes, DenyWrites, SwapAddresses, Freeze}), .seed = draw.nextSeed()};
  if (fault.kind == FailHandshakes || fault.kind == DenyWrites) {
    fault.at = draw.onceIn(2) ? draw.time(0, 200) : draw.time(200, 1500);
    fault.lasts = draw.time(100, 3000);
  } else {
    plan.brokers = std::max(plan.brokers, 3);
    fault.at = draw.time(600, 1500);  // the clients have left their bootstrap connections by then
    fault.isForever = fault.kind == Freeze;
  }
  plan.faults = {fault};
}

void watchFrozenBroker(Context& context) {
  const Plan& plan = context.plan;
  if (!plan.hasNodeFaults || !plan.has(FaultKind::Freeze)) return;
  const Fault& freeze = plan.faults.front();
  const auto watch = std::make_shared<FrozenBrokerMonitor>(context, context.cluster.broker(plan.brokerOf(freeze)));
  context.world.in(freeze.at + Millis(1), [watch] { watch->look(); });
  context.cluster.onRequest = [watch, &plan](const Request& request) {
    if (request.api() != protocol::ApiKey::Metadata) return;
    for (const App& app : plan.apps) {
      if (app.name == request.client()) watch->onMetadataRequest(app);
    }
  };
}

void checkRefusedRecords(Context& context) {
  // Until a record has been delivered, a send() may still need the topic's metadata, and then reports the handshake.
  std::map<const App*, TimePoint> deliveredAt;
  for (const SentRecord& sent : context.history.sent) {
    if (!sent.error) deliveredAt.try_emplace(sent.app, sent.resultAt);
    const auto first = deliveredAt.find(sent.app);
    if (client::isAuthenticationFailure(sent.error) && first != deliveredAt.end() && first->second < sent.resultAt) {
      context.reportViolation("a failed handshake drops an accepted record", sent.name());
      return;
    }
  }
}

void toleratingRefusals(const Context& context, const std::function<void()>& call) {
  const bool mayBeRefused =
      context.plan.has(FaultKind::FailHandshakes) && context.world.sinceStart() < context.healthyAt;
  try {
    call();
  } catch (const KafkaException& thrown) {
    if (!mayBeRefused || !client::isAuthenticationFailure(thrown.error())) throw;
  }
}

}  // namespace klamm::sim

#pragma once
// Applies controller_mutation_rate to CreateTopics, DeleteTopics and CreatePartitions (KIP-599).

#include <algorithm>
#include <memory>
#include <utility>

#include "controller/quorum_controller.h"
#include "handlers/handler.h"
#include "server/client_quota_manager.h"

namespace klamm::broker::handlers {

/// One request's use of its client's quota. A topic may overdraw the quota, so that even a large one can be created.
/// Threading: the loop.
class MutationCharge {
 public:
  /// A strict quota rejects topics while the client is in debt. Older clients do not know that error, so a permissive
  /// quota admits everything and only throttles.
  MutationCharge(const Context& context, bool isStrict) : context_(context), isStrict_(isStrict) {}

  [[nodiscard]] bool admit(std::size_t partitions) {
    constexpr auto kType = server::QuotaType::ControllerMutation;
    server::ClientQuotaManager& quotas = *context_.broker.quotas;
    const TimePoint now = context_.broker.loop.now();
    const bool isRejected = isStrict_ && quotas.throttleTime(kType, context_.request, now) > Millis(0);
    const Millis throttle =
        quotas.record(kType, context_.request, isRejected ? 0 : static_cast<double>(partitions), now);
    if (isRejected || !isStrict_) throttledUntil_ = now + throttle;
    return !isRejected;
  }
  /// The time that the commit has taken counts towards it.
  [[nodiscard]] Millis throttleTime() const {
    const TimePoint now = context_.broker.loop.now();
    return std::chrono::ceil<Millis>(std::max(throttledUntil_, now) - now);
  }

 private:
  Context context_;
  bool isStrict_;
  TimePoint throttledUntil_ = TimePoint::min();
};

/// Passes the request to the controller method, within the client's quota. `done` must hold the request's Reply.
template <auto kMethod, class Request>
void mutateTopics(const Context& context, Request request, std::int16_t strictSinceVersion,
                  controller::Done<typename Request::Response> done) {
  using Response = typename Request::Response;
  if (context.broker.quorum == nullptr || !context.broker.quotas->isEnabled(server::QuotaType::ControllerMutation)) {
    (context.broker.controller.*kMethod)(std::move(request), std::move(done));
    return;
  }
  const auto charge = std::make_shared<MutationCharge>(context, context.version() >= strictSinceVersion);
  context.broker.quorum->mutate(
      std::move(request), [charge](std::size_t partitions) { return charge->admit(partitions); },
      [charge, done = std::make_unique<controller::Done<Response>>(std::move(done))](Response response) {
        response.throttleTimeMs = static_cast<std::int32_t>(charge->throttleTime().count());
        (*done)(std::move(response));
      });
}

}  // namespace klamm::broker::handlers

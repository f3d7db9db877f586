#pragma once
// Routing and retries for admin calls.

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <functional>
#include <limits>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/backoff.h"
#include "base/clock.h"
#include "base/mutex.h"
#include "base/random.h"
#include "base/result.h"
#include "base/time_limit.h"
#include "client/client.h"
#include "client/errors/cause.h"
#include "client/errors/reaction.h"
#include "client/logging/stall_log.h"

namespace klamm::admin {

using client::NodeId;

/// Which broker a call goes to. Threading: value type.
struct Route {
  enum class Kind { AnyNode, Controller, Coordinator, Node, Address };
  Kind kind = Kind::AnyNode;
  std::string key = {};  ///< for Coordinator: the group or transactional id; for Address: "HOST:PORT"
  NodeId node = -1;      ///< for Node
  /// True if the call is allowed with bootstrap.controllers, where AnyNode means the active controller.
  bool isServedByControllers = false;
  client::CoordinatorType coordinatorType = client::CoordinatorType::Group;

  [[nodiscard]] static Route anyNode() { return {}; }
  [[nodiscard]] static Route controller() { return {.kind = Kind::Controller}; }
  [[nodiscard]] static Route coordinatorOf(std::string group) {
    return {.kind = Kind::Coordinator, .key = std::move(group)};
  }
  [[nodiscard]] static Route transactionCoordinatorOf(std::string id) {
    return {.kind = Kind::Coordinator, .key = std::move(id), .coordinatorType = client::CoordinatorType::Transaction};
  }
  [[nodiscard]] static Route to(NodeId node) { return {.kind = Kind::Node, .node = node}; }
  /// Replaces the route with the option `address`, if that is set.
  [[nodiscard]] Route orAddress(const std::string& address) && {
    return address.empty()
               ? std::move(*this)
               : Route{
                     .kind = Kind::Address, .key = address, .node = -1, .isServedByControllers = isServedByControllers};
  }
  /// Marks the call as one that controllers also serve.
  [[nodiscard]] Route orActiveController() && {
    isServedByControllers = true;
    return std::move(*this);
  }
};

/// Decides whether to retry a failed attempt. Threading: one thread at a time.
class RetryPolicy {
 public:
  RetryPolicy(TimePoint deadline, ExponentialBackoff backoff,
              std::int32_t retries = std::numeric_limits<std::int32_t>::max()) noexcept
      : deadline_(deadline), backoff_(backoff), retries_(retries) {}

  /// Returns when to retry, or nullopt to give up. Retries transient errors until the deadline, up to `retries` times.
  /// As in Java, an attempt does not count if it was throttled or never sent.
  [[nodiscard]] std::optional<TimePoint> nextAttempt(const Error& error, TimePoint now, Random& random,
                                                     bool wasSent = true) noexcept {
    const bool counts = wasSent && error.code() != ErrorCode::ThrottlingQuotaExceeded;
    if (!error.retriable() || (counts && retries_ == 0)) return std::nullopt;
    if (counts) --retries_;
    ++failures_;
    const TimePoint next = now + backoff_.after(static_cast<std::uint32_t>(failures_), random);
    return next < deadline_ ? std::optional(next) : std::nullopt;
  }
  /// Returns the error to report after the last attempt. A transient error becomes a timeout.
  [[nodiscard]] Error finalError(const std::string& call, const Error& error) const {
    if (!error.retriable() || error.code() == ErrorCode::ThrottlingQuotaExceeded)
      return error;  // as in Kafka, quota errors are not turned into timeouts
    return client::timeoutAfter(error, call + ": timed out");
  }

 private:
  TimePoint deadline_;
  ExponentialBackoff backoff_;
  std::int32_t retries_;  ///< that are left
  std::int32_t failures_ = 0;
};

/// A helper for `retriableError`: returns the code as an error if the whole call should be retried.
[[nodiscard]] inline Error errorIfRetriable(protocol::ApiKey api, ErrorCode code) {
  return client::isRetriableFailure(api, code) ? Error(code) : Error();
}

/// Like errorIfRetriable(), for a change of a group's offsets, which Java retries while the group rebalances.
[[nodiscard]] inline Error errorIfRebalancing(ErrorCode code) {
  return code == ErrorCode::RebalanceInProgress ? Error(ErrorCode::RetriableCommitFailed, "the group is rebalancing")
                                                : Error();
}

/// A call that is waiting to retry. Threading: the I/O thread.
class PendingRetry {
 public:
  virtual ~PendingRetry() = default;
  virtual void retry() = 0;
  virtual void giveUp(const Error& error) = 0;
};

/// Resolves routes to brokers, invalidates wrong ones and tracks calls that are waiting to retry.
/// Threading: any thread may call resolve(). Everything else, including callbacks, runs on the I/O thread.
class Router {
 public:
  Router(client::Client& client, Duration defaultTimeout)
      : client_(client),
        defaultTimeout_(defaultTimeout),
        calls_(client.log(),
               {.activity = "finish", .advice = "the call fails after its timeout or default.api.timeout.ms"}) {}

  /// Calls retry() at `until`, or giveUp() with Closed if the client closes first.
  void scheduleRetry(TimePoint until, std::shared_ptr<PendingRetry> call);
  /// Fails all current and future retries.
  void shutDown(const Error& reason = ErrorCode::Closed);

  void resolve(const Route& route, TimePoint deadline, std::function<void(Result<NodeId>)> found);
  /// Reports a failure. If the error suggests a stale route, the next resolve() looks it up again.
  void invalidate(const Route& route, const Error& error);

  /// Returns the deadline of a call that starts now.
  [[nodiscard]] TimePoint deadlineOf(const auto& options) const {
    const TimePoint now = client_.loop().now();
    return options.timeout ? after(now, *options.timeout) : now + defaultTimeout_;
  }
  /// Returns the options for one request of a call that ends at `deadline`.
  [[nodiscard]] client::CallOptions callOptions(TimePoint deadline) const {
    return {.timeout = client_.settings().requestTimeout, .deadline = deadline};
  }
  /// Returns the timeout to put in a request. It ends before request.timeout.ms does, because a broker that uses all of
  /// it must not look stalled.
  [[nodiscard]] Millis brokerTimeout(TimePoint deadline) const;

  [[nodiscard]] client::Client& client() noexcept { return client_; }
  /// Logs a failed attempt of the call `name`, or its success if there is no error. `since` belongs to the call.
  void report(const std::string& name, NodeId node, const Error& error, std::optional<TimePoint>& since);

 private:
  Result<NodeId> nodeAt(const std::string& address);

  client::Client& client_;
  const Duration defaultTimeout_;
  client::StallLog calls_;
  Mutex mutex_;
  std::map<std::string, NodeId> directNodes_ KLAMM_GUARDED_BY(mutex_);
  /// The metadata version that named a wrong controller. The next call waits for a newer version.
  std::atomic<std::uint64_t> staleVersion_ = 0;
  std::set<std::shared_ptr<PendingRetry>> pendingRetries_;
  Error closed_;
};

/// A request that tells the broker how long it may take.
template <class Request>
concept HasBrokerTimeout = requires(Request request) { request.timeoutMs; };

/// Returns true if the response reports nothing but a timeout.
template <class Response>
[[nodiscard]] bool hasTimedOut(const Response& response) {
  const auto timedOut = [](const auto& part) { return part.errorCode == ErrorCode::RequestTimedOut; };
  if constexpr (requires { response.errorCode; })
    return timedOut(response);
  else if constexpr (requires { response.topics; })
    return std::all_of(response.topics.begin(), response.topics.end(), timedOut);
  else if constexpr (requires { response.responses; })
    return std::all_of(response.responses.begin(), response.responses.end(), timedOut);
  else
    return std::all_of(response.results.begin(), response.results.end(), timedOut);
}

/// How a call builds its request and checks the response.
template <class Request>
struct CallSpec {
  using Response = typename Request::Response;
  std::string name = {};  ///< for messages, such as "listing topics"
  Route route = {};
  TimePoint deadline = {};  ///< the same for all steps of an admin call
  /// Builds the request, except for its timeoutMs.
  std::function<Result<Request>(std::int16_t version)> build = {};
  /// Returns a transient error from the response that affects the whole call, such as NotController, if any.
  std::function<Error(const Response&)> retriableError = [](const Response&) { return Error(); };
  std::function<void(Result<Response>)> done = {};
  std::int16_t minVersion = 0;
  std::int16_t maxVersion = std::numeric_limits<std::int16_t>::max();
  client::Channel channel = client::Channel::General;
};

/// Creates the first step of a call and starts its time limit. Later steps must reuse the deadline.
template <class Request>
[[nodiscard]] CallSpec<Request> specOf(const Router& router, std::string name, Route route, const auto& options) {
  CallSpec<Request> spec;
  spec.name = std::move(name);
  spec.route = std::move(route);
  spec.deadline = router.deadlineOf(options);
  return spec;
}

/// Attempts a call until it succeeds, fails permanently, or runs out of time. Keeps itself alive until it is done.
/// Threading: start() from any thread, then the I/O thread.
template <class Request>
class RoutedCall final : public PendingRetry, public std::enable_shared_from_this<RoutedCall<Request>> {
 public:
  using Response = typename Request::Response;

  static void start(Router& router, CallSpec<Request> spec) {
    std::make_shared<RoutedCall>(router, std::move(spec))->attempt();
  }
  RoutedCall(Router& router, CallSpec<Request> spec)
      : router_(router),
        spec_(std::move(spec)),
        policy_(spec_.deadline, {router.client().settings().retryBackoff, router.client().settings().retryBackoffMax},
                router.client().settings().retries) {}

  void retry() override { attempt(); }
  void giveUp(const Error& error) override { spec_.done(fail(error)); }

 private:
  void attempt() {
    router_.resolve(spec_.route, spec_.deadline, [self = this->shared_from_this()](Result<NodeId> node) {
      if (node)
        self->send(*node);
      else
        self->onFailed(client::kAnyNode, node.error());
    });
  }
  void send(NodeId node) {
    client::CallOptions options = router_.callOptions(spec_.deadline);
    options.minVersion = spec_.minVersion;
    options.maxVersion = spec_.maxVersion;
    brokerTimeout_ = router_.brokerTimeout(spec_.deadline);
    sentAt_ = router_.client().loop().now();
    router_.client().network().template sendBuilt<Request>(
        node, spec_.channel, [self = this->shared_from_this()](std::int16_t version) { return self->build(version); },
        options,
        [self = this->shared_from_this(), node](Result<Response> response) {
          self->onResponse(node, std::move(response));
        });
  }
  Result<Request> build(std::int16_t version) {
    wasSent_ = true;
    Result<Request> request = spec_.build(version);
    if constexpr (HasBrokerTimeout<Request>) {
      if (request) request->timeoutMs = static_cast<std::int32_t>(brokerTimeout_.count());
    }
    return request;
  }
  void onResponse(NodeId node, Result<Response> response) {
    if (!response) return onFailed(node, response.error());
    if constexpr (HasBrokerTimeout<Request>) {  // the broker had only a part of the call's time
      if (router_.client().loop().now() - sentAt_ >= brokerTimeout_ && hasTimedOut(*response))
        return onFailed(node, Error(ErrorCode::RequestTimedOut, "the broker did not finish in time"));
    }
    if (const Error error = spec_.retriableError(*response)) return onFailed(node, error);
    router_.report(spec_.name, node, {}, failingSince_);
    spec_.done(std::move(response));
  }
  void onFailed(NodeId node, const Error& error) {
    if (spec_.route.kind == Route::Kind::Address) return giveUp(error);
    client::Client& client = router_.client();
    // A health check of one broker must be able to fail quickly.
    const bool counts = wasSent_ || spec_.route.kind == Route::Kind::Node;
    wasSent_ = false;
    const auto next = policy_.nextAttempt(error, client.loop().now(), systemRandom(), counts);
    router_.invalidate(spec_.route, error);
    if (!next) return spec_.done(fail(policy_.finalError(spec_.name, error)));
    router_.report(spec_.name, node, error, failingSince_);
    router_.scheduleRetry(*next, this->shared_from_this());
  }

  Router& router_;
  CallSpec<Request> spec_;
  RetryPolicy policy_;
  std::optional<TimePoint> failingSince_;
  bool wasSent_ = false;  ///< a connection has taken the current attempt
  TimePoint sentAt_ = {};
  Millis brokerTimeout_ = {};
};

/// Asks a broker for the current brokers, as one step of the call `name`. The shared metadata may be minutes old.
void fetchBrokers(Router& router, std::string name, Route route, TimePoint deadline,
                  std::function<void(Result<std::vector<Node>>)> done);

/// Finds a route to each broker, by id. With an `address`, the only route leads there, under the id -1.
void routeToAll(Router& router, std::string name, const std::string& address, TimePoint deadline,
                std::function<void(Result<std::map<NodeId, Route>>)> done);

}  // namespace klamm::admin

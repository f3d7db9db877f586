#include "node/broker_lifecycle.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/format.h"
#include "image/features.h"

namespace klamm::broker {
namespace {

constexpr Millis kShortInterval{20};
constexpr Millis kShortestInterval{5};
constexpr auto kLongestRetryDelay = std::chrono::seconds(2);
constexpr auto kShortestTimeout = std::chrono::seconds(2);
constexpr auto kWarnAfter = std::chrono::seconds(3);
constexpr auto kWarnInterval = std::chrono::minutes(1);

/// A broker reads the metadata log before it has registered, so its image soon shows the feature.
[[nodiscard]] std::string whyUnsupported(const image::ClusterImage& image) {
  for (const auto& [name, level] : image.features()) {
    const std::int16_t highest = image::supportedLevels(name).max;
    if (level <= highest) continue;
    return formatted(
        "the cluster uses {0}={1}, but this broker supports only levels up to {2}. Lower it with "
        "'klamm features --bootstrap-controller HOST:PORT downgrade --feature {0}={2}'",
        name, level, highest);
  }
  return "the cluster uses a feature level that this broker does not support (see 'klamm features describe')";
}

[[nodiscard]] std::string whyRejected(ErrorCode error, const image::ClusterImage& image) {
  switch (error) {
    case ErrorCode::DuplicateBrokerRegistration:
      return "another process is running with this node.id";
    case ErrorCode::UnsupportedVersion:
      return whyUnsupported(image);
    case ErrorCode::InvalidRegistration:
      return "the registration is invalid; a log directory may be a copy of another one, with the same directory.id";
    default:
      return std::string(errorName(error));
  }
}

[[nodiscard]] std::string whyLost(std::int32_t id, const image::BrokerImage* successor) {
  if (successor == nullptr) return formatted("broker {} was unregistered, or replaced by another process", id);
  const auto& endpoints = successor->endpoints;
  const std::string addressSuffix =
      endpoints.empty() ? "" : formatted(" at {}:{}", endpoints[0].host, endpoints[0].port);
  return formatted("another process{} has replaced this one as broker {}; this one's log directories are out of date",
                   addressSuffix, id);
}

}  // namespace

BrokerLifecycle::BrokerLifecycle(Options options, std::int64_t& epoch, controller::QuorumController& local,
                                 ControllerChannel& channel)
    : options_(std::move(options)), epoch_(epoch), local_(local), channel_(channel) {}

void BrokerLifecycle::start() {
  isFenced_ = epoch_ < 0;
  timer_.setAfter(isFenced_ ? Duration() : options_.interval);
}

void BrokerLifecycle::wake() {
  isDue_ = true;
  timer_.setAfter({});
}

void BrokerLifecycle::onDirectoryFailed() {
  if (!directoryTimer_.isSet()) directoryTimer_.setAfter(options_.directoryFailureTimeout);
  wake();
}

void BrokerLifecycle::onDirectoryTimeout() {
  fail(ErrorCode::RequestTimedOut,
       formatted("cannot report a failed log directory to the controller (tried for log.dir.failure.timeout.ms={})",
                 std::chrono::duration_cast<Millis>(options_.directoryFailureTimeout).count()));
}

void BrokerLifecycle::onLeaderChanged() {
  inFlight_.reset();
  wake();
}

bool BrokerLifecycle::holdsId(const image::ClusterImage& image) {
  const std::int32_t id = options_.registration.brokerId;
  const image::BrokerImage* self = image.broker(id);
  if (self != nullptr && (self->incarnation == incarnation() || self->incarnation == firstIncarnation_))
    hasSeenRegistration_ = true;
  else if (hasSeenRegistration_ || (epoch_ >= 0 && image.offset() >= epoch_))
    fail(ErrorCode::StaleBrokerEpoch, whyLost(id, self));
  return !isStopped_;
}

void BrokerLifecycle::onImageApplied(const image::ClusterImage& image) {
  std::vector<std::int32_t> live = image.liveBrokers();
  const bool haveBrokersChanged = live != liveBrokers_;
  liveBrokers_ = std::move(live);
  if (epoch_ >= 0 && options_.metadataOffset() >= epoch_ && (isFenced_ || haveBrokersChanged)) wake();
}

void BrokerLifecycle::retractCleanStop(Random& random) {
  if (options_.registration.previousBrokerEpoch == -1) return;
  options_.registration.previousBrokerEpoch = -1;
  options_.registration.incarnationId = Uuid::random(random);
  epoch_ = -1;
  inFlight_.reset();
  wake();
}

void BrokerLifecycle::onNoResponse() {
  const TimePoint now = options_.loop->now();
  if (!warnAt_) warnAt_ = now + kWarnAfter;
  if (now >= *warnAt_) {
    warnAt_ = now + kWarnInterval;
    options_.log.warn("this broker is waiting for a controller; electing one requires a majority of the voters. {}",
                      channel_.failures());
  }
  timer_.setAfter(kShortInterval);
}

template <class Request, class Local, class OnResponse>
void BrokerLifecycle::send(Request request, Local local, OnResponse onResponse) {
  const std::int32_t leader = local_.quorum().leaderId();
  if (leader < 0) {
    onNoResponse();
    return;
  }
  isDue_ = false;
  KLAMM_CHECK(!inFlight_);
  inFlight_.emplace();
  const auto onResult = inFlight_->guard([this, onResponse](Result<typename Request::Response> response) {
    inFlight_.reset();
    if (!response) {
      onNoResponse();
      return;
    }
    warnAt_.reset();
    (this->*onResponse)(*response);
  });
  if (local_.isActive()) {
    (local_.*local)(std::move(request), onResult);
    return;
  }
  // Half of the remaining session leaves time for another heartbeat on a new connection.
  const auto timeout = std::max<Duration>((options_.sessionTimeout - options_.interval) / 2, kShortestTimeout);
  channel_.send(leader, client::Channel::Coordinator, std::move(request), {.timeout = timeout}, onResult);
}

void BrokerLifecycle::contactController() {
  if (inFlight_ || isStopped_) return;
  if (epoch_ < 0) {
    send(options_.registration, &controller::QuorumController::registerBroker, &BrokerLifecycle::onRegistration);
    return;
  }
  protocol::BrokerHeartbeatRequest request;
  request.brokerId = options_.registration.brokerId;
  request.brokerEpoch = epoch_;
  request.currentMetadataOffset = options_.metadataOffset();
  request.offlineLogDirs = options_.offlineDirectories();
  sentOfflineDirectories_ = request.offlineLogDirs.size();
  request.wantShutDown = onLeft_ != nullptr;
  send(std::move(request), &controller::QuorumController::heartbeat, &BrokerLifecycle::onHeartbeat);
}

void BrokerLifecycle::onRegistration(const protocol::BrokerRegistrationResponse& response) {
  const ErrorCode error = response.errorCode;
  if (error == ErrorCode::NotController || error == ErrorCode::RequestTimedOut) {
    timer_.setAfter(kShortInterval);
    return;
  }
  if (error != ErrorCode::None) {
    onRejected(error);
    return;
  }
  if (response.brokerEpoch < 0) {
    onRejected(ErrorCode::UnknownServerError);
    return;
  }
  KLAMM_CHECK(epoch_ == -1);
  epoch_ = response.brokerEpoch;
  isFenced_ = true;
  rejectedSince_.reset();
  timer_.setAfter(options_.metadataOffset() >= epoch_ ? Duration() : Duration(kShortInterval));
}

/// A restarted broker is rejected until its previous process has been fenced, which usually takes milliseconds.
void BrokerLifecycle::onRejected(ErrorCode error) {
  const TimePoint now = options_.loop->now();
  if (!rejectedSince_) rejectedSince_ = now;
  const Duration waited = now - *rejectedSince_;
  const std::string message = "the controller rejects this broker: " + whyRejected(error, *local_.image());
  if (waited >= options_.registrationTimeout) {
    fail(error, message);
    return;
  }
  const bool isExpected = error == ErrorCode::DuplicateBrokerRegistration && waited < kWarnAfter;
  if (!isExpected && loggedRejection_ != message) {
    loggedRejection_ = message;
    options_.log.warn("{}", message);
  }
  timer_.setAfter(std::clamp<Duration>(waited / 4, kShortestInterval, kLongestRetryDelay));
}

void BrokerLifecycle::onHeartbeat(const protocol::BrokerHeartbeatResponse& response) {
  const ErrorCode error = response.errorCode;
  if (error == ErrorCode::BrokerIdNotRegistered || error == ErrorCode::StaleBrokerEpoch) {
    fail(ErrorCode::StaleBrokerEpoch, whyLost(options_.registration.brokerId, nullptr));
    return;
  }
  if (error != ErrorCode::None) {
    timer_.setAfter(kShortInterval);
    return;
  }
  if (sentOfflineDirectories_ == options_.offlineDirectories().size()) directoryTimer_.cancel();
  isFenced_ = response.isFenced;
  if (onLeft_ && response.shouldShutDown) {
    finishLeaving();
    return;
  }
  timer_.setAfter(heartbeatDelay());
}

Duration BrokerLifecycle::heartbeatDelay() const {
  if (isDue_) return {};
  if (onLeft_) return kShortestInterval;
  if (isFenced_) return kShortInterval;
  return options_.interval;
}

void BrokerLifecycle::fail(ErrorCode code, std::string reason) {
  if (!std::exchange(isStopped_, true)) options_.failed(Error(code, std::move(reason)));
}

void BrokerLifecycle::leave(Duration limit, std::function<void()> done) {
  if (epoch_ < 0 || isStopped_) {
    done();
    return;
  }
  onLeft_ = std::move(done);
  leaveTimer_.setAfter(limit);
  wake();
}

/// Sends no more heartbeats, since the next one would unfence the broker.
void BrokerLifecycle::finishLeaving() {
  isStopped_ = true;
  leaveTimer_.cancel();
  inFlight_.reset();
  std::exchange(onLeft_, nullptr)();
}

}  // namespace klamm::broker

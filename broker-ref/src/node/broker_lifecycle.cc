#include "node/broker_lifecycle.h"

#include <utility>

namespace klamm::broker {
namespace {

constexpr auto kSoon = std::chrono::milliseconds(20);
constexpr auto kTimeout = std::chrono::seconds(2);
constexpr auto kWarnAfter = std::chrono::seconds(3);
constexpr auto kWarnInterval = std::chrono::minutes(1);

}  // namespace

void BrokerLifecycle::contactControllerAfter(Duration time) {
  options_.loop->cancel(timer_);
  timer_ = options_.loop->schedule(options_.loop->now() + time, [this] {
    timer_ = 0;
    contactController();
  });
}

void BrokerLifecycle::imageChanged() {
  if (epoch_ >= 0 && isFenced_ && !isAsking_ && options_.metadataOffset() >= epoch_) contactControllerAfter({});
}

void BrokerLifecycle::retractCleanStop(Random& random) {
  if (std::exchange(options_.registration.previousBrokerEpoch, -1) == -1) return;
  options_.registration.incarnationId = Uuid::random(random);
  epoch_ = -1;
  contactControllerAfter({});
}

void BrokerLifecycle::noteSilence() {
  const TimePoint now = options_.loop->now();
  if (!warnAt_) warnAt_ = now + kWarnAfter;
  if (now >= *warnAt_) {
    warnAt_ = now + kWarnInterval;
    options_.log.warn("this broker is waiting for a controller; electing one requires a majority of the voters. {}",
                      channel_.failures());
  }
  contactControllerAfter(kSoon);
}

template <class Request, class Local, class OnResponse>
void BrokerLifecycle::ask(Request request, Local local, OnResponse onResponse) {
  const std::int32_t leader = raft_.core().leaderId();
  if (leader < 0) return noteSilence();
  isAsking_ = true;
  const auto onResult =
      lifetime_.guard([this, onResponse, sentBy = incarnation()](Result<typename Request::Response> response) {
        isAsking_ = false;
        if (!response) return noteSilence();
        warnAt_.reset();
        if (sentBy != incarnation()) return contactControllerAfter({});
        (this->*onResponse)(*response);
      });
  if (local_.isActive()) return (local_.*local)(std::move(request), onResult);
  channel_.ask(leader, client::Channel::Coordinator, std::move(request), {.timeout = kTimeout}, onResult);
}

void BrokerLifecycle::contactController() {
  if (isAsking_) return;
  if (epoch_ < 0) {
    return ask(options_.registration, &controller::QuorumController::registerBroker, &BrokerLifecycle::registered);
  }
  protocol::BrokerHeartbeatRequest request;
  request.brokerId = options_.registration.brokerId;
  request.brokerEpoch = epoch_;
  request.currentMetadataOffset = options_.metadataOffset();
  request.offlineLogDirs = options_.offlineDirectories();
  request.wantShutDown = left_ != nullptr;
  ask(std::move(request), &controller::QuorumController::heartbeat, &BrokerLifecycle::answered);
}

void BrokerLifecycle::registered(const protocol::BrokerRegistrationResponse& response) {
  if (response.errorCode == ErrorCode::None) {
    epoch_ = response.brokerEpoch;
    isFenced_ = true;
    return contactControllerAfter(options_.metadataOffset() >= epoch_ ? Duration() : Duration(kSoon));
  }
  const bool isWorthLogging = response.errorCode != ErrorCode::NotController;
  if (isWorthLogging) {
    const bool lacksFeature = response.errorCode == ErrorCode::UnsupportedVersion;
    options_.log.warn(
        "the controller refuses to register this broker: {}",
        lacksFeature
            ? "the cluster uses a feature level that this broker does not support (see 'klamm features describe')"
            : errorName(response.errorCode));
  }
  contactControllerAfter(isWorthLogging ? Duration(kTimeout) : Duration(kSoon));
}

void BrokerLifecycle::answered(const protocol::BrokerHeartbeatResponse& response) {
  const ErrorCode error = response.errorCode;
  if (error == ErrorCode::BrokerIdNotRegistered || error == ErrorCode::StaleBrokerEpoch) {
    epoch_ = -1;
    return contactControllerAfter({});
  }
  if (error != ErrorCode::None) return contactControllerAfter(kSoon);
  isFenced_ = response.isFenced;
  if (left_ && response.shouldShutDown) return left_();
  contactControllerAfter(isFenced_ || left_ ? Duration(kSoon) : options_.interval);
}

void BrokerLifecycle::leave(Duration limit, std::function<void()> done) {
  const auto once = std::make_shared<std::function<void()>>(std::move(done));
  const auto finish = [once] {
    if (const auto call = std::exchange(*once, nullptr)) call();
  };
  if (epoch_ < 0 || isFenced_) return finish();
  left_ = finish;
  contactControllerAfter({});
  (void)options_.loop->schedule(options_.loop->now() + limit, finish);
}

}  // namespace klamm::broker

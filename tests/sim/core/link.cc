#include "sim/core/link.h"

#include <algorithm>
#include <utility>

#include "sim/core/connection.h"

namespace klamm::sim {

Duration Link::delay() {
  const auto range = static_cast<std::uint64_t>((maximum_ - minimum_).count()) + 1;
  return minimum_ + Duration(static_cast<std::int64_t>(random_.below(range)));
}

void Link::pass(TimePoint when, std::function<void()> arrive) {
  scheduler_.at(when, [this, arrive = std::move(arrive)]() mutable {
    if (isCut_)
      held_.push_back(std::move(arrive));
    else
      arrive();
  });
}

void Link::setDelay(Duration minimum, Duration maximum) {
  logEvent(formatted("is {} ms away", std::chrono::duration_cast<Millis>(maximum).count()));
  minimum_ = minimum;
  maximum_ = maximum;
}

void Link::setBandwidth(std::size_t bytesPerSecond) {
  logEvent(bytesPerSecond == kUnlimited ? "is fast again" : formatted("carries {} bytes a second", bytesPerSecond));
  bandwidth_ = bytesPerSecond;
}

void Link::limitConnections(std::size_t count, Excess excess) {
  logEvent(count == kUnlimited ? "accepts all connections again" : formatted("accepts {} connections", count));
  maxConnections_ = count;
  excess_ = excess;
}

std::size_t Link::connections() const {
  return static_cast<std::size_t>(std::ranges::count_if(connections_, [](const auto& weak) {
    const auto connection = weak.lock();
    return connection != nullptr && connection->isAdmitted();
  }));
}

void Link::cut() {
  logEvent("cannot be reached");
  isCut_ = true;
}

void Link::heal() {
  if (isCut_) logEvent("can be reached again");
  isCut_ = false;
  for (const auto& arrive : std::exchange(held_, {})) arrive();
}

void Link::refuse() {
  refuses_ = true;
  resetAll("Connection reset by peer");
}

void Link::failHandshakes(ErrorCode code) {
  handshakeError_ = code;
  if (code == ErrorCode::None) {
    logEvent("accepts handshakes again");
    return;
  }
  logEvent(formatted("fails handshakes with {}", errorName(code)));
  resetAll("Connection reset by peer");
}

void Link::resetAll(const std::string& why) {
  logEvent("resets its connections");
  for (const auto& weak : std::exchange(connections_, {})) {
    if (const auto connection = weak.lock()) connection->reset(why);
  }
}

void Link::forgetAll(bool staysSilent) {
  for (const auto& weak : std::exchange(connections_, {})) {
    if (const auto connection = weak.lock()) connection->forget(staysSilent);
  }
}

}  // namespace klamm::sim

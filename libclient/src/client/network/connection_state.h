#pragma once
// The state machine of a broker connection.

#include <algorithm>
#include <cstdint>

#include "base/backoff.h"
#include "base/clock.h"
#include "base/random.h"
#include "base/state_table.h"

namespace klamm::client {

/// A connection cycles through these states:
///
///     Disconnected                   -> Connecting     startConnecting()
///     Connecting                     -> Negotiating    onOpened()
///     Negotiating                    -> Ready          onReady()
///     Connecting, Negotiating, Ready -> Disconnected   onDisconnected() or onRetired()
///
/// TLS is part of Connecting; the SASL login is part of Negotiating. Every disconnect starts a backoff. A failure
/// before Ready increases both the backoff and the next setup timeout. Reaching Ready resets them.
///
/// Threading: one thread at a time.
class ConnectionState {
 public:
  enum class State : std::uint8_t { Disconnected, Connecting, Negotiating, Ready };
  static constexpr StateTable<State, 4> kStates = {
      "ConnectionState",
      {
          {State::Disconnected, "Disconnected", {State::Connecting}},
          {State::Connecting, "Connecting", {State::Disconnected, State::Negotiating}},
          {State::Negotiating, "Negotiating", {State::Disconnected, State::Ready}},
          {State::Ready, "Ready", {State::Disconnected}},
      },
  };
  struct Timing {
    ExponentialBackoff reconnect = {};
    ExponentialBackoff setup = {};
  };

  explicit ConnectionState(Timing timing) noexcept : timing_(timing) {}

  [[nodiscard]] State state() const noexcept { return state_; }
  [[nodiscard]] bool isReady() const noexcept { return state_ == State::Ready; }
  [[nodiscard]] bool mayConnect(TimePoint now) const noexcept {
    return state_ == State::Disconnected && now >= retryAt_;
  }
  /// Returns the earliest time for the next attempt.
  [[nodiscard]] TimePoint retryAt() const noexcept { return retryAt_; }
  /// Returns the number of consecutive attempts that did not reach Ready.
  [[nodiscard]] std::uint32_t failures() const noexcept { return failures_; }

  /// Starts an attempt and returns its setup timeout. Requires mayConnect().
  [[nodiscard]] Duration startConnecting(Random& random) noexcept {
    kStates.move(state_, State::Connecting);
    return timing_.setup.after(failures_ + 1, random);
  }
  void onOpened() noexcept { kStates.move(state_, State::Negotiating); }
  void onReady() noexcept {
    kStates.move(state_, State::Ready);
    failures_ = 0;
  }
  void onDisconnected(TimePoint now, Random& random) noexcept {
    if (state_ != State::Ready) ++failures_;
    kStates.move(state_, State::Disconnected);
    retryAt_ = now + timing_.reconnect.after(failures_, random);
  }
  /// Follows onDisconnected(). Logins cost the broker more than connections do, so their backoff has a minimum.
  void onLoginFailed(TimePoint now) noexcept {
    constexpr ExponentialBackoff kMinimum{Millis(100), Millis(800)};
    if (failures_ > 0) retryAt_ = std::max(retryAt_, now + kMinimum.after(failures_));
  }
  /// Records an idle close, which does not count as a failure and needs no backoff.
  void onRetired() noexcept { kStates.move(state_, State::Disconnected); }

 private:
  Timing timing_;
  State state_ = State::Disconnected;
  std::uint32_t failures_ = 0;
  TimePoint retryAt_ = {};
};

}  // namespace klamm::client

#pragma once
// The broker's side of a connection's logins.

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/buffer_chain.h"
#include "base/clock.h"
#include "base/state_table.h"
#include "protocol/frame.h"
#include "security/sasl.h"

namespace klamm::broker::authentication {

/// A mechanism that a listener offers.
struct EnabledMechanism {
  std::string name = {};
  std::shared_ptr<security::ServerMechanism> server = {};
  Millis maxSession = {};  ///< connections.max.reauth.ms; zero or less: no limit
};

/// Sees every frame of a connection to a SASL listener, and lets through only those that may be served: one ApiVersions
/// before the login, and everything during a session. A handshake renews a session that has a limit (KIP-368).
///
/// Threading: the loop.
class SaslServerAuthenticator {
 public:
  enum class State : std::uint8_t { New, AwaitingHandshake, Exchanging, LoggedIn, Failed };
  static constexpr StateTable<State, 5> kStates = {
      "SaslServerAuthenticator",
      {
          {State::New, "New", {State::AwaitingHandshake, State::Exchanging, State::Failed}},
          {State::AwaitingHandshake, "AwaitingHandshake", {State::Exchanging, State::Failed}},
          {State::Exchanging, "Exchanging", {State::LoggedIn, State::Failed}},
          {State::LoggedIn, "LoggedIn", {State::Exchanging, State::Failed}},
          {State::Failed, "Failed", {}},
      },
  };

  /// What the connection must do with a frame. A default value means "serve it".
  struct Verdict {
    bool isHandled = false;
    BufferChain response = {};  ///< may be empty
    Error failure = {};         ///< if set, close after connection.failed.authentication.delay.ms and the response
  };

  /// `mechanisms` must outlive every call.
  explicit SaslServerAuthenticator(const std::vector<EnabledMechanism>& mechanisms) : mechanisms_(mechanisms) {}

  [[nodiscard]] Verdict onFrame(const Buffer& frame, TimePoint now, const Clock& clock);

  [[nodiscard]] bool isLoggedIn() const noexcept { return state_ == State::LoggedIn; }
  [[nodiscard]] bool hasBegun() const noexcept { return mechanism_ != nullptr; }
  [[nodiscard]] bool hasExpired(TimePoint now) const noexcept { return now > sessionEnd_; }
  /// Returns nullopt until the first login.
  [[nodiscard]] const std::optional<std::string>& user() const noexcept { return user_; }

 private:
  [[nodiscard]] Verdict beforeHandshake(const Buffer& frame);
  [[nodiscard]] Verdict duringSession(const Buffer& frame, TimePoint now);
  [[nodiscard]] Verdict handshake(const protocol::RequestFrame& request);
  [[nodiscard]] Verdict exchangeFramed(const Buffer& frame, const Clock& clock);
  [[nodiscard]] Verdict exchangeBare(const Buffer& frame, const Clock& clock);
  [[nodiscard]] Result<std::string> evaluate(std::string_view message, const Clock& clock);
  [[nodiscard]] Verdict refuse(Error failure, BufferChain response = {});
  template <class Response>
  [[nodiscard]] Verdict respond(const protocol::RequestFrame& request, const Response& response, Error failure = {});

  const std::vector<EnabledMechanism>& mechanisms_;
  State state_ = State::New;
  const EnabledMechanism* mechanism_ = nullptr;
  std::unique_ptr<security::SaslServer> login_;
  bool isFramed_ = true;  ///< false after SaslHandshake v0, whose messages have no Kafka headers
  Error pendingFailure_;  ///< reported in response to the next message
  std::optional<std::string> user_;
  Millis lifetime_ = {};
  TimePoint sessionEnd_ = TimePoint::max();
  TimePoint nextRenewal_ = {};
};

}  // namespace klamm::broker::authentication

// Tests logins and their renewal on a connection, in virtual time.

#include <gmock/gmock.h>

#include "client/config/client_config.h"
#include "protocol/17_sasl_handshake.h"
#include "protocol/36_sasl_authenticate.h"
#include "unit/client/network_client_fixture.h"

namespace klamm::client {
namespace {

using namespace std::chrono_literals;
using protocol::ApiKey;
using protocol::SaslAuthenticateResponse;
using ::testing::HasSubstr;

class Login : public NetworkClientTest {
 protected:
  Login() {
    const Config config{{"bootstrap.servers", "a:1"},
                        {"security.protocol", "sasl_plaintext"},
                        {"sasl.mechanism", "PLAIN"},
                        {"sasl.jaas.config", "M required username=a password=b;"}};
    settings_.sasl = clientSettings(config, ClientKind::Admin, "").value().sasl;
    client_.emplace(settings_, transport_, *random_, Log());
    client_->learn({{.id = 1, .host = "one", .port = 1}});
  }

  static protocol::RequestFrame onlyRequest(FakeConnection& connection, ApiKey api) {
    EXPECT_EQ(connection.unread(), 1U);
    const auto request = connection.takeRequest();
    EXPECT_EQ(request.header.requestApiKey, static_cast<std::int16_t>(api));
    return request;
  }
  static void finishLogin(FakeConnection& connection, const SaslAuthenticateResponse& response) {
    connection.respond(onlyRequest(connection, ApiKey::SaslHandshake), protocol::SaslHandshakeResponse());
    connection.respond(onlyRequest(connection, ApiKey::SaslAuthenticate), response);
  }
  FakeConnection& logIn(const SaslAuthenticateResponse& response = {.sessionLifetimeMs = 10'000}) {
    FakeConnection& connection = negotiate(versionsOf({{3, 0, 13}, {17, 0, 1}, {18, 0, 5}, {36, 0, 2}}));
    finishLogin(connection, response);
    return connection;
  }
  FakeConnection& idleConnection(const SaslAuthenticateResponse& response = {.sessionLifetimeMs = 10'000}) {
    client_->connect(1, Channel::General);
    loop_.runPosted();
    return logIn(response);
  }

  const SaslAuthenticateResponse refusal_{ErrorCode::SaslAuthenticationFailed, "no\x1b[2J"};
};

TEST_F(Login, ReauthenticateUnderLoad) {
  FakeConnection& connection = idleConnection();
  loop_.advance(8s);
  sendWith(1, "held", {.timeout = 60s});
  const auto held = onlyRequest(connection, ApiKey::Metadata);
  loop_.advance(1600ms);
  send(1, "next", 5s);
  loop_.advance(30s);
  EXPECT_EQ(connection.unread(), 0U);
  connection.respond(held, MetadataResponse());
  finishLogin(connection, {.sessionLifetimeMs = 10'000});
  connection.respond(onlyRequest(connection, ApiKey::Metadata), MetadataResponse());
  EXPECT_EQ(ended_, (Ended{"held ok", "next ok"}));
}

TEST_F(Login, ExpiredSessionIsRenewedByTheNextRequest) {
  FakeConnection& connection = idleConnection();
  loop_.advance(60s);
  EXPECT_EQ(connection.unread(), 0U);
  send(1, "a");
  finishLogin(connection, {});
  onlyRequest(connection, ApiKey::Metadata);
}

TEST_F(Login, ShortSessionStillCarriesARequest) {
  loop_.setTick(1ms);
  send(1, "a");
  loop_.advance(1ms);
  onlyRequest(logIn({.sessionLifetimeMs = 1}), ApiKey::Metadata);
}

TEST_F(Login, ShortSessionThatCannotBeRenewedGetsOneNewConnection) {
  FakeConnection& connection = idleConnection();
  loop_.advance(10s);
  send(1, "a");
  finishLogin(connection, refusal_);
  EXPECT_EQ(ended_, Ended());
  loop_.advance(100ms);
  logIn(refusal_);
  EXPECT_EQ(ended_, Ended{"a SASL_AUTHENTICATION_FAILED"});
  EXPECT_EQ(last_.context(), "cannot log in to one:1: the broker refused the PLAIN login: no [2J");
}

TEST_F(Login, IsNotRetriedInATightLoop) {
  const TimePoint began = loop_.now();
  for (std::size_t attempt = 1; attempt <= 5; ++attempt) {
    send(1, "a");
    while (transport_.connections.size() < attempt) loop_.advance(10ms);
    logIn(refusal_);
  }
  EXPECT_GE(loop_.now() - began, 1500ms);
}

TEST_F(Login, TimesOutIfTheBrokerFallsSilent) {
  send(1, "a", 60s);
  FakeConnection& connection = negotiate(versionsOf({{3, 0, 13}, {17, 0, 1}, {36, 0, 2}}));
  EXPECT_EQ(connection.maxFrame(), 0U) << "the frame limit must not rise before the login";
  loop_.advance(30s);
  EXPECT_EQ(ended_, Ended{"a NETWORK_EXCEPTION"});
  EXPECT_THAT(last_.message(), HasSubstr("no response in time"));
}

TEST_F(Login, MayTakeLongerThanOneRequest) {
  settings_.requestTimeout = 2s;
  send(1, "a");
  FakeConnection& connection = negotiate(versionsOf({{3, 0, 13}, {17, 0, 1}, {36, 0, 2}}));
  loop_.advance(3s);
  ASSERT_FALSE(connection.isClosed());
  finishLogin(connection, {});
  onlyRequest(connection, ApiKey::Metadata);
}

TEST_F(Login, IsRenewedAfterTheMachineHasSlept) {
  FakeConnection& connection = idleConnection();
  loop_.wakeAfter(60s);
  send(1, "a");
  onlyRequest(connection, ApiKey::SaslHandshake);
}

TEST_F(Login, TheBrokerConfirmsItsIdentityAfterwards) {
  client_->setClusterId("c");
  send(1, "a");
  FakeConnection& connection = logIn();
  const auto check = onlyRequest(connection, ApiKey::ApiVersions);
  ASSERT_FALSE(HasFailure());
  EXPECT_EQ(identityIn(check), "c 1");
  connection.respond(check, versionsOf({{3, 0, 13}, {17, 0, 1}, {36, 0, 2}}));
  connection.respond(onlyRequest(connection, ApiKey::Metadata), MetadataResponse());
  loop_.advance(10s);
  send(1, "b");
  finishLogin(connection, {});
  onlyRequest(connection, ApiKey::Metadata);
}

TEST_F(Login, TheSetupTimeoutCoversTheVersions) {
  send(1, "a");
  transport_.last().open();
  loop_.advance(13s);
  EXPECT_EQ(ended_, Ended{"a NETWORK_EXCEPTION"});
}

}  // namespace
}  // namespace klamm::client

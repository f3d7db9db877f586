#include "net/proxy_handshake.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "loopback.h"
#include "support/net/socket.h"

namespace klamm::net {
namespace {

using std::string_literals::operator""s;

Proxy socksProxy(std::string user = "") {
  return {.protocol = Proxy::Protocol::Socks5, .address = {"proxy", 1}, .user = std::move(user), .password = "pw"};
}
Proxy httpProxy(std::string user = "") {
  return {.protocol = Proxy::Protocol::Http, .address = {"proxy", 1}, .user = std::move(user), .password = "pw"};
}

/// Returns all requests if the handshake ends exactly with `responses`, and otherwise what went wrong.
std::string handshakeWith(const Proxy& proxy, const std::string& host, const std::string& responses) {
  auto handshake = ProxyHandshake::start(proxy, {host, 9092});
  if (!handshake) return handshake.error().context();
  for (const char byte : responses) {
    if (handshake->isDone()) return "done early";
    if (const Status taken = handshake->onReceived(byte); !taken) {
      EXPECT_TRUE(taken.error().retriable());
      return taken.error().context();
    }
  }
  return handshake->isDone() ? std::string(handshake->toSend()) : "not done";
}

TEST(ProxyHandshake, SpeaksSocks5WithEachTypeOfAddress) {
  const std::string port = "\x23\x84";
  EXPECT_EQ(handshakeWith(socksProxy(), "10.0.0.1", "\5\0\5\0\0\1abcdpp"s), "\5\1\0\5\1\0\1\12\0\0\1"s + port);
  EXPECT_EQ(handshakeWith(socksProxy(), "::1", "\5\0\5\0\0\4"s + std::string(18, 'x')),
            "\5\1\0\5\1\0\4"s + std::string(15, '\0') + "\1" + port);
  EXPECT_EQ(handshakeWith(socksProxy("ann"), "kafka", "\5\2\1\0\5\0\0\3\2hhpp"s),
            "\5\2\0\2\1\3ann\2pw\5\1\0\3\5kafka"s + port);
}

TEST(ProxyHandshake, SpeaksHttpAndSkipsInterimResponses) {
  EXPECT_EQ(handshakeWith(httpProxy("ann"), "::1", "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.0 200 OK\r\nVia: x\r\n\r\n"),
            "CONNECT [::1]:9092 HTTP/1.1\r\nHost: [::1]:9092\r\nProxy-Authorization: Basic YW5uOnB3\r\n\r\n");
}

TEST(ProxyHandshake, ExplainsEachFailure) {
  using testing::HasSubstr;
  EXPECT_THAT(handshakeWith(socksProxy(), "k", "\5\2"), HasSubstr("requires a login"));
  EXPECT_THAT(handshakeWith(socksProxy("ann"), "k", "\5\2\1\1"), HasSubstr("refused the login"));
  EXPECT_THAT(handshakeWith(socksProxy("ann"), "k", "\5\1"), HasSubstr("other than a password"));
  EXPECT_THAT(handshakeWith(socksProxy(), "k", "\5\0\5\5"s), HasSubstr("k:9092: connection refused"));
  EXPECT_THAT(handshakeWith(socksProxy(), "k", "\5\0\5\0\0\7x"s), HasSubstr("not valid SOCKS5"));
  EXPECT_THAT(handshakeWith(httpProxy(), "k", "HTTP/1.1 403 No\r\n\r\n"), HasSubstr("does not allow CONNECT"));
  EXPECT_THAT(handshakeWith(httpProxy(), "k", "HTTP/1.1 2000 OK\r\n\r\n"), HasSubstr("not valid HTTP"));
  EXPECT_THAT(handshakeWith(httpProxy(), "k", "HTTP/1.\n\n"), HasSubstr("not valid HTTP"));
  EXPECT_THAT(handshakeWith(httpProxy(), "k", "HTTP/1.1 200 " + std::string(20'000, 'x')), HasSubstr("longer than"));
  EXPECT_THAT(handshakeWith(httpProxy(), "k\r\nX: y", ""), HasSubstr("host name is not valid"));
}

TEST(ProxyTunnel, HoldsFramesUntilItIsOpenAndKeepsBytesAfterTheResponse) {
  const test::Socket listener = test::Socket::listen();
  Loopback net;
  const auto client = std::make_shared<Recorder>();
  const Proxy proxy{Proxy::Protocol::Http, {"127.0.0.1", listener.port()}};
  const auto connection =
      net.connect({"kafka.invalid", 1}, client, {.route = std::make_shared<Route>(Route::AddressMap(), proxy)});
  ASSERT_TRUE(connection->send(BufferChain(framed("early"))));
  test::Socket tunnel = listener.accept().value_or(test::Socket());
  EXPECT_EQ(tunnel.read(), "CONNECT kafka.invalid:1 HTTP/1.1\r\nHost: kafka.invalid:1\r\n\r\n");
  ASSERT_TRUE(tunnel.send("HTTP/1.1 200 OK\r\n"));
  net.run([] { return 0; });
  EXPECT_EQ(connection->queuedBytes(), framed("early").size());
  ASSERT_TRUE(tunnel.send("\r\n" + std::string(framed("greeting").text())));
  EXPECT_EQ(tunnel.receive().frame.text(), "early");
  ASSERT_TRUE(client->waitFrames(1));
  EXPECT_EQ(client->frames().front(), "greeting");
}

}  // namespace
}  // namespace klamm::net

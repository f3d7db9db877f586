#include "support/net/fault_proxy/fault_proxy.h"

#include <gtest/gtest.h>
#include <poll.h>

#include <functional>
#include <string>

#include "base/bytes.h"

namespace klamm::test {
namespace {

using namespace std::chrono_literals;

/// A client socket and a server socket, with the proxy between them.
class FaultProxyTest : public testing::Test {
 protected:
  /// Unlike Socket::connect(), tolerates a reset that arrives immediately.
  Socket connect() {
    Socket client = Socket::startConnecting(proxy_.port());
    EXPECT_TRUE(client.waitFor(POLLOUT, Socket::kDefaultTimeout));
    return client;
  }
  Socket accept() { return server_.accept().value(); }
  static void send(const Socket& socket, std::string_view bytes) { EXPECT_TRUE(socket.send(bytes)); }
  /// Returns the next bytes, "" after an orderly close, or "reset".
  static std::string receive(const Socket& socket) { return socket.read().value_or("reset"); }

  Socket server_ = Socket::listen();
  FaultProxy proxy_{{.upstreamPort = server_.port()}};
};

TEST_F(FaultProxyTest, ForwardsBytesAndEofInBothDirections) {
  const Socket client = connect();
  Socket server = accept();
  send(client, "hello");
  EXPECT_EQ(receive(server), "hello");
  send(server, "and back");
  EXPECT_EQ(receive(client), "and back");
  server.close();
  EXPECT_EQ(receive(client), "");
  EXPECT_EQ(proxy_.counts().bytes, 13U);
}

TEST_F(FaultProxyTest, ForwardsNothingWhileSilentAndResetsAfterwards) {
  const Socket before = connect();
  const Socket server = accept();
  proxy_.setMode(FaultProxy::Mode::Silent);
  const Socket during = connect();
  send(before, "anybody");
  send(during, "there?");
  EXPECT_TRUE(before.isSilentFor(50ms));
  EXPECT_TRUE(during.isSilentFor(50ms));
  proxy_.setMode(FaultProxy::Mode::Passing);
  EXPECT_EQ(receive(before), "reset");
  EXPECT_EQ(receive(during), "reset");
  const Socket after = connect();
  send(after, "hello");
}

TEST_F(FaultProxyTest, RefusesAndComesBackOnTheSamePort) {
  const Socket before = connect();
  const Socket server = accept();
  proxy_.setMode(FaultProxy::Mode::Refusing);
  EXPECT_EQ(receive(before), "reset");
  const Socket refused = Socket::startConnecting(proxy_.port());
  if (refused.get() >= 0) {
    EXPECT_TRUE(refused.waitFor(POLLOUT, Socket::kDefaultTimeout));
    EXPECT_EQ(refused.connectError(), ECONNREFUSED);
  }
  proxy_.setMode(FaultProxy::Mode::Passing);
  const Socket again = connect();
  const Socket accepted = accept();
  send(again, "hello");
  EXPECT_EQ(receive(accepted), "hello");
}

TEST_F(FaultProxyTest, ResetsAClientWhoseUpstreamIsNotThere) {
  server_.close();
  const Socket client = connect();
  EXPECT_EQ(receive(client), "reset");
  EXPECT_EQ(proxy_.counts().refusals, 1U);
}

TEST_F(FaultProxyTest, CutsInsideAFrameAndCountsIt) {
  proxy_.setProfile({.cut = 1});
  const Socket client = connect();
  const Socket server = accept();
  std::string frame(104, 'x');
  storeBigEndian<std::int32_t>(reinterpret_cast<std::byte*>(frame.data()), 100);
  send(client, frame);
  std::string got;
  for (std::string part = receive(server); !part.empty(); part = receive(server)) got += part;
  EXPECT_LT(got.size(), frame.size());
  EXPECT_EQ(got, frame.substr(0, got.size()));
  EXPECT_EQ(proxy_.counts().cuts, 1U);
}

TEST_F(FaultProxyTest, ResetsAllConnectionsOnDemand) {
  const Socket client = connect();
  const Socket server = accept();
  proxy_.resetAll();
  EXPECT_EQ(receive(client), "reset");
  EXPECT_EQ(receive(server), "reset");
}

}  // namespace
}  // namespace klamm::test

#include "client/config/routing.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "network_client_fixture.h"

namespace klamm::client {
namespace {

std::shared_ptr<const net::Route> routeWith(const char* key, const char* value) {
  return routeOf(Config{{key, value}}).value_or(nullptr);
}

TEST(Routing, MapsEachAddressOnce) {
  const auto route = routeWith("klamm.address.map", "Kafka:1 = [::1]:2, [::1]:2=b:3");
  ASSERT_TRUE(route);
  EXPECT_EQ(route->destination({"kafka", 1}).toString(), "[::1]:2");
  EXPECT_EQ(route->destination({"kafka", 2}).toString(), "kafka:2");
  for (const char* bad : {"a:1", "a=b:1", "a:1=b", "a:1=b:0", "a:1=b=c:2", "a:1=b:1,A:1=c:1"})
    EXPECT_FALSE(routeOf(Config{{"klamm.address.map", bad}})) << bad;
}

TEST(Routing, DecodesProxyLoginAndNeverQuotesIt) {
  const auto route = routeWith("klamm.proxy", "socks5://a%40b:p%3A%25:@x@[::1]:1080/");
  ASSERT_TRUE(route && route->proxy() != nullptr);
  EXPECT_EQ(route->proxy()->user, "a@b");
  EXPECT_EQ(route->proxy()->password, "p:%:@x");
  EXPECT_EQ(route->firstHop({"kafka", 1}).toString(), "[::1]:1080");
  EXPECT_EQ(routeWith("klamm.proxy", "http://u:a/b?c#d@h:1")->proxy()->password, "a/b?c#d");
  for (const char* bad :
       {"u:secret@h:1", "https://u:secret@h:1", "http://u:secret", "http://:secret@h:1", "http:u:secret@h:1",
        "http://u:secret@h:1/path", "http://u:secret@h:1?", "http://u:secret@h:1#"}) {
    const auto result = routeOf(Config{{"klamm.proxy", bad}});
    ASSERT_FALSE(result) << bad;
    EXPECT_THAT(result.error().message(), testing::Not(testing::HasSubstr("secret")));
  }
}

TEST(Routing, ReplacesBootstrapAliasWithCanonicalNames) {
  const net::LookUp lookUp = [](const std::string& host, std::uint16_t) -> Result<std::vector<net::SocketAddress>> {
    if (host != "alias") return fail(ErrorCode::ResolveFailed, host);
    return std::vector{net::numericAddress("10.0.0.1", 1).front(), net::numericAddress("10.0.0.2", 1).front()};
  };
  const auto nameOf = [](const net::SocketAddress& address) { return "host" + address.toEndpoint().host.substr(7); };
  ClientSettings settings{.bootstrap = {{"alias", 1}, {"gone", 1}, {"mapped", 1}},
                          .route = routeWith("klamm.address.map", "mapped:1=b:1"),
                          .canonicalBootstrap = true};
  ASSERT_TRUE(applyCanonicalNames(settings, {}, lookUp, nameOf));
  EXPECT_EQ(settings.bootstrap, (std::vector<net::Endpoint>{{"host1", 1}, {"host2", 1}, {"mapped", 1}}));
  settings.bootstrap = {{"gone", 1}};
  EXPECT_FALSE(applyCanonicalNames(settings, {}, lookUp, nameOf));
}

TEST(Routing, WarnsOfTwoNodesAtOneAddress) {
  const ClientSettings settings{.route = routeWith("klamm.address.map", "boot:1=a:1,one:1=a:1,two:1=a:1")};
  EXPECT_EQ(sharedAddressWarning(settings, {{1, "one", 1}, {2, "other", 1}}), "");
  EXPECT_THAT(sharedAddressWarning(settings, {{1, "one", 1}, {2, "two", 1}}), testing::HasSubstr("nodes 1 and 2"));
}

TEST_F(NetworkClientTest, BlamesAdvertisedAddressOnlyIfItHasNeverResponded) {
  client_->explainAdvertisedAddresses();
  const Error unresolved(ErrorCode::ResolveFailed, "no such host");
  const auto failureAt = [&](NodeId node) {
    loop_.advance(std::chrono::seconds(2));
    send(node, "request");
    transport_.last().drop(unresolved);
    return last_.context();
  };
  EXPECT_EQ(failureAt(1), "cannot resolve " + unresolved.context());  // nothing has responded yet
  send(-1, "bootstrap");
  negotiate();
  const std::string explanation =
      "boot:9092 responds, but advertises one:1, which does not resolve: fix advertised.listeners or set "
      "klamm.address.map";
  EXPECT_EQ(failureAt(1), explanation);
  EXPECT_EQ(client_->status(kAnyNode, Channel::General).unreachedBroker.context(), explanation);
  loop_.advance(std::chrono::seconds(2));
  send(1, "request");
  negotiate().drop(unresolved);
  EXPECT_EQ(failureAt(1), "cannot resolve " + unresolved.context());
  EXPECT_FALSE(client_->status(kAnyNode, Channel::General).unreachedBroker);
}

}  // namespace
}  // namespace klamm::client

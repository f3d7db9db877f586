#include "program/metrics_endpoint.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <string>

#include "support/net/socket.h"

namespace klamm::broker {
namespace {

using testing::HasSubstr;

std::string scrape(const std::string& url) {
  const auto socket = test::Socket::connect(static_cast<std::uint16_t>(std::stoi(url.substr(url.rfind(':') + 1))));
  socket.send("GET /metrics HTTP/1.1\r\nHost: localhost\r\n\r\n");
  std::string page;
  while (true) {
    const std::string part = socket.read().value_or("");
    if (part.empty()) return page;
    page += part;
  }
}

TEST(MetricsEndpoint, ReportsAStuckLoopInsteadOfWaitingForIt) {
  std::string data = testing::TempDir() + "klamm-metrics-XXXXXX";
  ASSERT_NE(::mkdtemp(data.data()), nullptr);
  BrokerOptions options{.durable = false};
  options.config.set("listeners", "PLAINTEXT://127.0.0.1:0");
  options.config.set("log.dirs", data);
  server::RequestMetrics requests;
  requests.add("L", protocol::ApiKey::Produce, {});
  {
    const auto broker = Broker::start(options).value();
    const auto endpoint = serveMetrics({}, *broker, requests).value();
    ASSERT_TRUE(broker->pause(test::Socket::kDefaultTimeout));
    EXPECT_THAT(scrape(endpoint->url()), AllOf(HasSubstr("\nklamm_broker_responsive 0"), HasSubstr("requests_total{"),
                                               Not(HasSubstr("klamm_broker_leaders"))));
    broker->resume();
    const TimePoint deadline = systemClock().now() + test::Socket::kDefaultTimeout;
    while (scrape(endpoint->url()).find("\nklamm_broker_leaders 0") == std::string::npos)
      ASSERT_LT(systemClock().now(), deadline);
  }
  std::filesystem::remove_all(data);
}

}  // namespace
}  // namespace klamm::broker

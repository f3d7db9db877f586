// Tests of Shop against a broker inside this process.

#include "shop.h"

#include <gtest/gtest.h>
#include <klamm/broker/embedded.h>
#include <klamm/consumer.h>

#include <chrono>
#include <string>

namespace {

/// Each test gets its own broker, with its own port and temporary directory.
class ShopTest : public testing::Test {
 protected:
  klamm::broker::Embedded kafka = klamm::broker::Embedded::start();
  /// The first send connects and creates the topic. These timeouts are long enough for a slow machine.
  klamm::Config config{{"bootstrap.servers", kafka.bootstrapServers()},
                       {"delivery.timeout.ms", "10000"},
                       {"request.timeout.ms", "5000"},
                       {"max.block.ms", "5000"},
                       {"linger.ms", "0"}};
};

TEST_F(ShopTest, StoresAnOrderUnderItsCustomer) {
  Shop shop(config);
  EXPECT_EQ(shop.sell("ann", "tea"), 0);
  EXPECT_EQ(shop.sell("ann", "milk"), 1);

  klamm::Consumer<std::string, std::string> consumer({{"bootstrap.servers", kafka.bootstrapServers()}});
  consumer.assign({{"orders", 0}});
  consumer.seekToBeginning();
  std::string orders;
  while (consumer.position({"orders", 0}) < 2) {
    for (const auto& record : consumer.poll(std::chrono::seconds(1))) orders += *record.key + ":" + *record.value + " ";
  }
  EXPECT_EQ(orders, "ann:tea ann:milk ");
}

TEST_F(ShopTest, ReportsWhenTheBrokerIsGone) {
  Shop(config).sell("ann", "tea");
  kafka.kill();
  Shop shop(config.set("max.block.ms", "500"));  // the broker will not respond, so fail quickly
  EXPECT_THROW(shop.sell("ann", "milk"), klamm::KafkaException);
}

}  // namespace

// Tests of Shop against a broker that stores an order and then loses its response.

#include "shop.h"

#include <gtest/gtest.h>
#include <klamm/broker/embedded.h>

using klamm::broker::Embedded;
using klamm::broker::Values;

class LostResponse : public testing::Test {
 protected:
  LostResponse() {
    kafka.createTopic("orders");
    kafka.dropResponses("Produce");  // affects only the next request
  }

  Embedded kafka = Embedded::start({.faultPort = 0});  // requests() needs a fault port
  std::map<std::string, std::string> settings = {
      {"bootstrap.servers", kafka.bootstrapServers()},
      {"message.timeout.ms", "20000"},  // otherwise a broken test takes five minutes to fail
  };
};

TEST_F(LostResponse, DuplicatesTheOrderByDefault) {
  Shop(settings).sell("tea");
  EXPECT_EQ(kafka.values("orders"), (Values{"tea", "tea"}));
}

TEST_F(LostResponse, IsHarmlessWithIdempotence) {
  settings["enable.idempotence"] = "true";
  Shop(settings).sell("tea");
  EXPECT_EQ(kafka.requests("Produce").size(), 2U);  // the producer still sends it twice
  EXPECT_EQ(kafka.values("orders"), Values{"tea"});
}

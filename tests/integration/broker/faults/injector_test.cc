// Tests the injector with a node that hangs or dies on its own.
#include "faults/injector.h"

#include <gtest/gtest.h>

namespace klamm::broker::faults {
namespace {

/// The node listens, but its loop never runs.
class HungNode : public testing::Test, public Nodes {
 protected:
  NodeState state(Slot) override { return nodeState; }
  std::optional<net::Endpoint> address(Slot) override { return listener->local(); }
  Result<config::BrokerConfig> settings(Slot) override { return config::BrokerConfig(); }
  Status start(Slot) override { return {}; }
  Status stop(Slot) override { return {}; }
  void kill(Slot) override {}
  Status pause(Slot) override { return {}; }
  void resume(Slot) override {}

  NodeState nodeState = NodeState::Serving;
  std::unique_ptr<net::Loop> loop = net::makeLoop();
  std::unique_ptr<net::Transport> transport = net::makeTransport(*loop);
  std::unique_ptr<net::Listener> listener = transport->listen({"127.0.0.1", 0}, {}, {}).value();
  FaultTable faultTable{{1}};
  std::atomic<bool> isCancelled = false;
  Injector injector{faultTable, *this, isCancelled};
};

TEST_F(HungNode, LeaderCommandsRespectAShortTimeout) {
  for (const char* command : {"leader t 0 timeout=50ms", "move-leader t 0 1 timeout=50ms"}) {
    const TimePoint begin = systemClock().now();
    const auto output = injector.run(command);
    ASSERT_FALSE(output);
    EXPECT_EQ(output.error().code(), ErrorCode::RequestTimedOut);
    EXPECT_LT(systemClock().now() - begin, Millis(1900));
  }
}

TEST_F(HungNode, RequestsOfADeadNodeDoNotCountAsHeld) {
  ASSERT_TRUE(injector.run("hold-requests Produce"));
  faultTable.requests[0].held[1] = 1;
  EXPECT_TRUE(injector.run("await-held Produce timeout=0ms"));
  nodeState = NodeState::Stopped;
  EXPECT_FALSE(injector.run("await-held Produce timeout=0ms"));
}

}  // namespace
}  // namespace klamm::broker::faults

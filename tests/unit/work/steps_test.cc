#include "work/steps.h"

#include <gtest/gtest.h>

#include <memory>
#include <stdexcept>
#include <string>

#include "support/fakes/inline_executor.h"
#include "support/fakes/virtual_loop.h"
#include "work/time_slicer.h"

namespace klamm::broker {
namespace {

class StepsTest : public testing::Test {
 protected:
  StepsTest() {
    loop_.setTick(Duration(TimeSlicer::kSlice) / 10);
    worker_.hold = true;
  }
  /// Writes a dot in each step, and "!" at the end. Holds two references to `token` while it runs.
  Steps count(int steps, std::shared_ptr<int> token, bool isForced = false) {
    const std::shared_ptr<int> local = token;
    for (int i = 0; i < steps; ++i) {
      done_ += '.';
      co_yield {};
    }
    co_yield Steps::finishOn(worker_, isForced);
    co_yield {};
    done_ += '!';
  }
  static Steps throwLater(std::shared_ptr<int> token) {
    co_yield {};
    throw std::runtime_error(std::to_string(*token));
  }

  test::VirtualLoop loop_;
  test::InlineExecutor worker_;
  TimeSlicer slicer_{loop_};
  std::string done_;
  std::shared_ptr<int> token_ = std::make_shared<int>(0);
};

TEST_F(StepsTest, RunsOneStepPerCallAndFreesEverythingAtTheEnd) {
  Steps steps = count(2, token_);
  EXPECT_EQ(done_, "");
  EXPECT_TRUE(steps());
  EXPECT_EQ(done_, ".");
  EXPECT_TRUE(steps());
  EXPECT_FALSE(steps());
  EXPECT_EQ(done_, "..!") << "small work should not go to the worker";
  EXPECT_EQ(token_.use_count(), 1);
  EXPECT_FALSE(steps());
}

TEST_F(StepsTest, DestructionFreesParametersAndVariablesWithoutRunningTheRest) {
  (void)count(2, token_);
  EXPECT_EQ(token_.use_count(), 1);
  slicer_.run(count(1000, token_));
  EXPECT_EQ(token_.use_count(), 3);
  slicer_.close();
  EXPECT_EQ(token_.use_count(), 1);
  EXPECT_FALSE(done_.ends_with('!'));
}

TEST_F(StepsTest, AnExceptionReachesTheCallerAndEndsTheWork) {
  Steps steps = throwLater(token_);
  EXPECT_TRUE(steps());
  EXPECT_THROW(steps(), std::runtime_error);
  EXPECT_EQ(token_.use_count(), 1);
  EXPECT_FALSE(steps());
}

TEST_F(StepsTest, TheWorkerFinishesAndFreesLongOrHeavyWork) {
  slicer_.run(count(100, token_));
  while (slicer_.waiting() > 0) loop_.runPosted();
  slicer_.run(count(0, token_, /*isForced=*/true));
  EXPECT_EQ(done_, std::string(100, '.'));
  EXPECT_EQ(token_.use_count(), 5);
  worker_.release();
  EXPECT_TRUE(done_.ends_with(".!!"));
  EXPECT_EQ(token_.use_count(), 1);
}

}  // namespace
}  // namespace klamm::broker

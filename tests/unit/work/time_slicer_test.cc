#include "work/time_slicer.h"

#include <gmock/gmock.h>

#include <algorithm>
#include <functional>
#include <string>
#include <vector>

#include "support/fakes/virtual_loop.h"

namespace klamm::broker {
namespace {

using klamm::test::VirtualLoop;
using testing::Each;
using testing::Le;

class SlicesTest : public testing::Test {
 protected:
  SlicesTest() { loop_.setTick(Duration(TimeSlicer::kSlice) / 10); }
  /// Returns work that appends `name` to done_ in each of its steps.
  auto work(char name, int steps) {
    return [this, name, steps]() mutable {
      done_ += name;
      --steps;
      return steps > 0;
    };
  }
  VirtualLoop loop_;
  TimeSlicer slicer_{loop_};
  std::string done_;
};

TEST_F(SlicesTest, SmallWorkIsDoneBeforeRunReturns) {
  slicer_.run(work('a', 1));
  slicer_.run(work('b', 5));
  EXPECT_EQ(done_, "abbbbb");
  EXPECT_EQ(slicer_.waiting(), 0U);
}

TEST_F(SlicesTest, LargeWorkLetsOthersRunInBetween) {
  std::vector<std::size_t> between;  // steps between two runs of the other task
  std::size_t seen = 0;
  std::function<void()> other = [&] {
    between.push_back(done_.size() - seen);
    seen = done_.size();
    if (done_.size() < 100) (void)loop_.post([&] { other(); });
  };
  (void)loop_.post([&] { other(); });
  slicer_.run(work('a', 100));
  EXPECT_LT(done_.size(), 20U);
  loop_.runPosted();
  EXPECT_EQ(done_.size(), 100U);
  EXPECT_THAT(between, Each(Le(15U)));
}

TEST_F(SlicesTest, QueuedJobsTakeTurns) {
  slicer_.run(work('a', 60));
  slicer_.run(work('b', 60));
  const std::size_t begun = done_.size();
  loop_.runPosted();
  ASSERT_EQ(done_.size(), 120U);
  const std::string next = done_.substr(begun, 20);
  EXPECT_NE(next.find('a'), std::string::npos);
  EXPECT_NE(next.find('b'), std::string::npos) << "neither job should wait for the other to finish";
}

TEST_F(SlicesTest, ManyJobsBlockTheLoopNoLongerThanOne) {
  for (int i = 0; i < 50; ++i) slicer_.run(work('a', 1000));
  std::size_t before = 0;
  std::size_t maximum = 0;
  for (int round = 0; round < 20; ++round) {
    (void)loop_.post([&] {
      maximum = std::max(maximum, done_.size() - before);
      before = done_.size();
    });
    before = done_.size();
    loop_.runOne();
    loop_.runOne();
  }
  EXPECT_LE(maximum, 15U);
}

TEST_F(SlicesTest, CloseDropsWaitingRequests) {
  slicer_.run(work('a', 100));
  const std::size_t begun = done_.size();
  slicer_.close();
  loop_.runPosted();
  EXPECT_EQ(done_.size(), begun);
}

}  // namespace
}  // namespace klamm::broker

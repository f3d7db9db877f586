#include "replica/purgatory.h"

#include <gmock/gmock.h>

#include <functional>
#include <string>

namespace klamm::broker {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

/// Records its events in a shared list. Threading: one thread.
struct FakeOperation final : DelayedOperation {
  FakeOperation(std::vector<std::string>& notes, std::string label, bool& readyFlag)
      : events(notes), name(std::move(label)), ready(readyFlag) {}
  bool tryComplete() override {
    if (onTry) onTry();
    if (!ready) return false;
    events.push_back(name + " done");
    return true;
  }
  void expire() override { events.push_back(name + " expired"); }
  std::vector<std::string>& events;
  std::string name;
  bool& ready;
  std::function<void()> onTry;
};

class PurgatoryTest : public testing::Test {
 protected:
  FakeOperation* add(const std::string& name, bool& ready, std::vector<Purgatory::Key> keys, int deadlineMs,
                     std::int64_t rank = 0) {
    auto waiter = std::make_unique<FakeOperation>(events_, name, ready);
    FakeOperation* raw = waiter.get();
    purgatory_.add(purgatory_.newId(), std::move(waiter), std::move(keys), TimePoint(Millis(deadlineMs)), rank);
    return raw;
  }
  void wake(Purgatory::Key key) {
    for (const Purgatory::Id id : purgatory_.watching(key)) purgatory_.tryOne(id, 0);
  }
  void expire(int nowMs) {
    while (purgatory_.expireNext(TimePoint(Millis(nowMs)))) {
    }
  }
  Purgatory purgatory_;
  std::vector<std::string> events_;
  bool yes_ = true;
  bool no_ = false;
  int one_ = 1;
  int two_ = 2;
};

TEST_F(PurgatoryTest, WakesTheWatchersOfAKeyInArrivalOrder) {
  add("a", yes_, {&one_}, 100);
  add("b", yes_, {&two_}, 100);
  add("c", yes_, {&one_, &two_}, 100);
  wake(&one_);
  EXPECT_THAT(events_, ElementsAre("a done", "c done"));
  EXPECT_EQ(purgatory_.size(), 1U);
  wake(&two_);
  EXPECT_THAT(events_, ElementsAre("a done", "c done", "b done"));
  EXPECT_FALSE(purgatory_.nextDeadline());
}

TEST_F(PurgatoryTest, AnOperationThatIsNotReadyKeepsWaiting) {
  bool ready = false;
  add("a", ready, {&one_}, 100);
  wake(&one_);
  EXPECT_THAT(events_, IsEmpty());
  ready = true;
  wake(&one_);
  EXPECT_THAT(events_, ElementsAre("a done"));
}

TEST_F(PurgatoryTest, TriesRankedOperationsOnlyUntilOneIsNotReady) {
  add("last", yes_, {&one_}, 100, 30);
  add("not ready", no_, {&one_}, 100, 20);
  FakeOperation* first = add("first", yes_, {&one_}, 100, 10);
  add("second", yes_, {&one_}, 100, 10);
  first->onTry = [&] {
    EXPECT_FALSE(purgatory_.tryFirst(&one_)) << "a nested call should leave the rest to its caller";
  };
  while (purgatory_.tryFirst(&one_)) continue;
  EXPECT_THAT(events_, ElementsAre("first done", "second done"));
}

TEST_F(PurgatoryTest, ExpiresOperationsAtTheirDeadline) {
  add("late", no_, {&one_}, 200);
  add("early", no_, {&one_}, 100);
  EXPECT_EQ(purgatory_.nextDeadline(), TimePoint(Millis(100)));
  expire(99);
  EXPECT_THAT(events_, IsEmpty());
  expire(100);
  EXPECT_THAT(events_, ElementsAre("early expired"));
  EXPECT_EQ(purgatory_.nextDeadline(), TimePoint(Millis(200)));
  purgatory_.expireAll();
  EXPECT_THAT(events_, ElementsAre("early expired", "late expired"));
}

TEST_F(PurgatoryTest, AWakeUpDuringTryCompleteIsNotLost) {
  bool ready = false;
  FakeOperation* waiter = add("a", ready, {&one_}, 100);
  int tries = 0;
  waiter->onTry = [&] {
    ++tries;
    if (tries > 1) return;
    // The first attempt fails, and the awaited event arrives while that attempt is still running.
    ready = false;
    wake(&one_);
  };
  wake(&one_);
  EXPECT_EQ(tries, 2) << "should be retried exactly once";
}

TEST_F(PurgatoryTest, TryCompleteMayAddAndWakeOtherOperations) {
  FakeOperation* first = add("first", yes_, {&one_}, 100);
  first->onTry = [&] {
    add("second", yes_, {&two_}, 100);
    wake(&two_);
  };
  wake(&one_);
  EXPECT_THAT(events_, ElementsAre("second done", "first done"));
  EXPECT_EQ(purgatory_.size(), 0U);
}

}  // namespace
}  // namespace klamm::broker

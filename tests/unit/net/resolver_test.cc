#include "net/resolver.h"

#include <gtest/gtest.h>

#include <atomic>
#include <future>
#include <new>

namespace klamm::net {
namespace {

/// Accepts one task, but throws bad_alloc on the first attempt. Threading: post() from any thread.
class OutOfMemoryLoop final : public Loop {
 public:
  void run() override { task_.get_future().get()(); }
  void stop() override {}
  bool post(Task task) override {
    if (isShort_.exchange(false)) throw std::bad_alloc();
    task_.set_value(std::move(task));
    return true;
  }
  TimerId schedule(TimePoint, Task) override { return 0; }
  void cancel(TimerId) override {}
  [[nodiscard]] bool runsHere() const noexcept override { return true; }
  [[nodiscard]] const Clock& clock() const noexcept override { return systemClock(); }

 private:
  std::atomic<bool> isShort_ = true;
  std::promise<Task> task_;
};

TEST(Resolver, DeliversResultAfterPostRunsOutOfMemory) {
  OutOfMemoryLoop loop;
  Resolver resolver(loop, [](const std::string&, std::uint16_t port) { return numericAddress("127.0.0.1", port); });
  std::size_t found = 0;
  resolver.resolve("somebody.example", 9092, [&found](const auto& addresses) { found = addresses->size(); });
  loop.run();
  EXPECT_EQ(found, 1U);
}

}  // namespace
}  // namespace klamm::net

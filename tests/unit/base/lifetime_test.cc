#include "base/lifetime.h"

#include <gtest/gtest.h>

#include <functional>
#include <memory>

#include "base/inline_function.h"

namespace klamm {
namespace {

TEST(LifetimeTest, ACallbackDoesNothingAfterItsOwnerIsDestroyed) {
  int sum = 0;
  auto lifetime = std::make_unique<Lifetime>();
  detail::InlineFunction<void(std::unique_ptr<int>)> add =
      lifetime->guard([&sum, factor = std::make_unique<int>(2)](auto value) { sum += *factor * *value; });
  add(std::make_unique<int>(3));
  lifetime.reset();
  add(std::make_unique<int>(4));
  EXPECT_EQ(sum, 6);
}

TEST(LifetimeTest, ACallbackReturnsFalseAfterTheEnd) {
  Lifetime lifetime;
  const std::function<bool()> step = lifetime.guard([steps = 0]() mutable {
    ++steps;
    return steps < 10;
  });
  EXPECT_TRUE(step());
  lifetime.end();
  EXPECT_TRUE(lifetime.hasEnded());
  EXPECT_FALSE(step());
  EXPECT_FALSE(lifetime.guard([] { return true; })());
}

}  // namespace
}  // namespace klamm

#include "base/inline_function.h"

#include <gtest/gtest.h>

#include <memory>

namespace klamm {
namespace {

TEST(InlineFunction, MovesItsCallableAndDestroysItOnce) {
  auto counter = std::make_shared<int>(0);
  {
    InlineFunction<int(int)> add = [counter](int by) {
      *counter += by;
      return *counter;
    };
    InlineFunction<int(int)> moved = std::move(add);
    EXPECT_FALSE(add);
    EXPECT_EQ(moved(3), 3);
    EXPECT_EQ(counter.use_count(), 2);
  }
  EXPECT_EQ(counter.use_count(), 1);
}

}  // namespace
}  // namespace klamm

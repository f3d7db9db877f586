#pragma once
// Lets commands share a part of their options.

#include <algorithm>
#include <array>

#include "common/arguments.h"

namespace klamm::tools {

template <std::size_t N, std::size_t M>
[[nodiscard]] constexpr std::array<Option, N + M> joinOptions(const Option (&first)[N], const Option (&second)[M]) {
  std::array<Option, N + M> all = {};
  std::copy_n(first, N, all.begin());
  std::copy_n(second, M, all.begin() + N);
  return all;
}

}  // namespace klamm::tools

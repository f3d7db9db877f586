#include "base/state_table.h"

#include <format>

#include "base/check.h"

namespace klamm {

void reportIllegalTransition(std::string_view machine, std::string_view from, std::string_view to) noexcept {
  char text[200];
  const auto written =
      std::format_to_n(text, sizeof(text), "illegal transition of {} from {} to {}", machine, from, to);
  reportBug({text, written.out});
}

}  // namespace klamm

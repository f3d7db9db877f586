#include "base/check.h"

#include <klamm/detail/cancellation.h>

#include <atomic>
#include <cstdint>
#include <cstdio>
#include <cstdlib>

namespace klamm {

void reportBug(std::string_view description) noexcept {
  constexpr std::uint64_t kMaxLines = 20;
  static std::atomic<std::uint64_t> reports = 0;
  const detail::CancellationGuard noCancel;
  if (reports.fetch_add(1, std::memory_order_relaxed) < kMaxLines)
    std::fprintf(stderr, "klamm: %.*s; please report this bug\n", static_cast<int>(description.size()),
                 description.data());
  if (std::getenv("KLAMM_ABORT_ON_BUG") != nullptr) std::abort();
}

}  // namespace klamm

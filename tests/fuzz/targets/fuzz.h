#pragma once
// Helpers for fuzz targets. A target is one function over bytes. libFuzzer drives it in build/fuzz; other
// builds only replay files.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <string>
#include <string_view>

#include "base/buffer.h"
#include "base/result.h"

namespace klamm::fuzz {

/// Runs the target. It must return normally for any input and leave no state behind.
void run(BytesView input);

/// Aborts unless `holds`, so that the fuzzer reports the input.
inline void demand(bool holds, std::string_view what, std::string_view detail = "") {
  if (holds) return;
  std::fprintf(stderr, "fuzz: %.*s %.*s\n", static_cast<int>(what.size()), what.data(), static_cast<int>(detail.size()),
               detail.data());
  std::abort();
}

/// Requires an error to have a code and a message.
inline void demandTyped(const Error& error) {
  demand(error.code() != ErrorCode::None && !error.message().empty(), "an error has no code or no message");
}

/// Splits an input into fields. Past its end, every field is zero or empty. Threading: one thread.
class Input {
 public:
  explicit Input(BytesView bytes) noexcept : rest_(bytes) {}
  [[nodiscard]] std::uint8_t byte() {
    const BytesView first = take(1);
    return first.empty() ? std::uint8_t{0} : std::to_integer<std::uint8_t>(first[0]);
  }
  [[nodiscard]] std::uint16_t uint16() {
    const std::uint8_t high = byte();
    return static_cast<std::uint16_t>(high << 8U | byte());
  }
  [[nodiscard]] BytesView take(std::size_t size) {
    const BytesView taken = rest_.first(std::min(size, rest_.size()));
    rest_ = rest_.subspan(taken.size());
    return taken;
  }
  [[nodiscard]] BytesView rest() { return take(rest_.size()); }
  [[nodiscard]] bool empty() const noexcept { return rest_.empty(); }

 private:
  BytesView rest_;
};

}  // namespace klamm::fuzz

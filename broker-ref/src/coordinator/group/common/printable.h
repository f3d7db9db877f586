#pragma once
// Prepares group ids, member ids and reasons for the log.

#include <cstddef>
#include <string>
#include <string_view>

#include "base/peer_text.h"

namespace klamm::broker::coordinator {

/// Makes client-supplied text safe to log: no control characters and at most `maxBytes`.
[[nodiscard]] inline std::string printable(std::string_view text, std::size_t maxBytes) {
  std::string shown = shortened(text, maxBytes);
  for (char& c : shown)
    if (static_cast<unsigned char>(c) < 0x20 || c == 0x7F) c = '?';
  return shown;
}

}  // namespace klamm::broker::coordinator

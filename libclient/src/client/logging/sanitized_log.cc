#include "client/logging/sanitized_log.h"

#include <cstddef>
#include <string>
#include <string_view>
#include <utility>

namespace klamm::client {

Log sanitizedLog(LogSink sink, LogLevel threshold) {
  if (!sink) return {};
  const auto write = [sink = std::move(sink)](LogLevel level, std::string_view line) {
    std::string blanked;
    for (std::size_t at = 0; at < line.size(); ++at) {
      const auto byte = static_cast<unsigned char>(line[at]);
      // Terminals also obey U+0080 to U+009F.
      const bool isWide = byte == 0xC2 && at + 1 < line.size() && static_cast<unsigned char>(line[at + 1]) < 0xA0;
      if (byte >= 0x20 && byte != 0x7F && !isWide) continue;
      if (blanked.empty()) blanked = line;
      blanked[at] = ' ';
      if (isWide) blanked[at + 1] = ' ';
    }
    sink(level, blanked.empty() ? line : std::string_view(blanked));
  };
  return Log(write, threshold);
}

}  // namespace klamm::client

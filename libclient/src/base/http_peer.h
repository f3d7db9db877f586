#pragma once
// Recognizes a web server in place of a broker, such as the port of a REST proxy or a schema registry.

#include <klamm/bytes.h>

#include <string>
#include <string_view>

#include "base/text.h"

namespace klamm {

inline constexpr std::string_view kPortSpeaksHttp =
    "this port speaks HTTP, not the Kafka protocol: use a broker's port";

/// Returns true if a stream's first four bytes begin an HTTP response. Some servers take a request that they cannot
/// parse for HTTP/0.9, and send their error page without a status line.
[[nodiscard]] inline bool beginsHttpResponse(BytesView stream) {
  const std::string start = lowerCase(asText(stream).substr(0, 4));
  return start == "http" || start == "<!do" || start == "<htm";
}

}  // namespace klamm

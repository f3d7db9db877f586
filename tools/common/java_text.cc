#include "common/java_text.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/float_text.h"
#include "base/text.h"

namespace klamm::tools {

std::string javaNumber(float value) { return floatText(value); }
std::string javaNumber(double value) { return floatText(value); }

std::string escapedBytes(std::string_view bytes) {
  std::string text;
  for (const char c : bytes) {
    if (c >= ' ' && c <= '~' && c != '\\')
      text += c;
    else
      text += fmt::format("\\x{:02X}", static_cast<unsigned char>(c));
  }
  return text;
}

std::optional<std::string> javaUuid(std::string_view text) {
  if (std::count(text.begin(), text.end(), '-') != 4) return std::nullopt;
  std::string uuid;
  for (const std::size_t width : {8U, 4U, 4U, 4U, 12U}) {
    const std::string group = lowerCase(text.substr(0, text.find('-')));
    if (group.empty() || group.size() > width || group.find_first_not_of("0123456789abcdef") != std::string::npos)
      return std::nullopt;
    uuid.append(uuid.empty() ? "" : "-").append(width - group.size(), '0').append(group);
    text.remove_prefix(std::min(group.size() + 1, text.size()));
  }
  return uuid;
}

}  // namespace klamm::tools
